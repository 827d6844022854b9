// `status`, `transfer-leader` and `compact`, with real members.

import { expect, test } from 'vitest'
import type { Overview } from '../../../../operator/plugin/status/overview.ts'
import { VERSION } from '../../../../operator/src/version.ts'
import { eventually } from '../../../support/eventually.ts'
import { CLIENT_LABELS, type Scene, WAIT } from '../support/scene.ts'

export const READS_CLUSTERS = {
  apiGroups: ['raftbase.io'],
  resources: ['raftclusters'],
  verbs: ['get', 'list'],
}
export const READS_PODS = { apiGroups: [''], resources: ['pods'], verbs: ['list'] }
export const FORWARDS = {
  apiGroups: [''],
  resources: ['pods/portforward'],
  verbs: ['get', 'create'],
}

/**
 * Retries the command until it succeeds, because on a busy machine a member may be unhealthy for a
 * moment.
 */
export function succeeds(scene: Scene, args: string | readonly string[]): Promise<string> {
  let said = ''
  const probe = async () => {
    const { code, stdout, stderr } = await scene.plugin.run(args)
    said = stdout + stderr
    return code === 0 ? stdout : undefined
  }
  return eventually(String(args), probe, { ...WAIT, explain: () => said })
}

export function statusCases(scene: Scene): void {
  test('of a healthy cluster says so first, and fits a screen', async () => {
    const screen = await succeeds(scene, 'status -n plain')
    const lines = screen.split('\n')
    expect(lines[0]).toBe(
      'demo in namespace plain is healthy: it serves, and survives the loss of 1 member, but not of a node',
    )
    expect(screen).toMatch(/^Data: +\d+ keys?, revision \d+/m)
    expect(screen.match(/^demo-\d +(Leader|Follower) +Healthy +\d+ /gm)).toHaveLength(3)
    expect(lines.length).toBeLessThanOrEqual(24)
  })

  test('as JSON includes the status of a member that requires a client certificate', async () => {
    const picture = JSON.parse(
      await succeeds(scene, 'status raftcluster/demo -nsecure -ojson'),
    ) as Overview
    expect(picture).toMatchObject({
      verdict: 'Well',
      notes: [],
      members: [{ answer: { name: 'demo-0', role: 'leader' } }],
    })
  })

  test('reports the health to a user who may only read RaftClusters', async () => {
    await scene.allow('reader', 'plain', [READS_CLUSTERS])
    const screen = await succeeds(scene, 'status -n plain --as reader')
    expect(screen).toMatch(/is healthy.*demo-2 .*not asked directly: pods is forbidden/s)
  })

  test('and logs show the client pods, a failing one first, and only so many [nightly]', async () => {
    await scene.namespace('tiers')
    const clients = { ready: '31/32', replicas: 32, readyReplicas: 31, updatedReplicas: 1 }
    const now = new Date().toISOString()
    const failing = {
      type: 'MembersHealthy',
      status: 'False',
      reason: 'ApplicationFailing',
      message: 'demo-clients-5d8f-x41: a crash',
      lastTransitionTime: now,
    }
    await scene.create('tiers', 'raftclusters', 'demo', {
      spec: { version: VERSION, application: { image: 'app:2', clients: {} } },
      status: {
        application: { clients },
        phase: 'Degraded',
        checkedAt: now,
        conditions: [failing],
      },
    })
    for (let i = 10; i < 42; i++) {
      const name = `demo-clients-5d8f-x${i}`
      scene.kubelet.pods.set(`tiers/${name}`, { log: () => ['2026-03-01T10:00:00Z hello'] })
      await scene.create('tiers', 'pods', name, {
        metadata: { labels: CLIENT_LABELS },
        spec: { nodeName: 'node-1', containers: [{ name: 'member', image: 'app:2' }] },
        status: { conditions: [{ type: 'Ready', status: i === 41 ? 'False' : 'True' }] },
      })
    }
    const { stdout } = await scene.plugin.run('status -n tiers')
    expect(stdout).toMatch(/^Client pods: +31\/32 ready, 1 up to date, Deployment demo-clients$/m)
    expect(stdout).toMatch(/^CLIENT .*\n\S+-x41 +NotReady +app:2 .*\n(.*\n){4}and 27 more/m)
    expect(stdout).toMatch(/^Next:\n +kubectl describe pod demo-clients-5d8f-x41 /m)
    const logs = await scene.plugin.run('logs -n tiers')
    expect([logs.stdout.match(/hello/g)?.length, logs.stdout, logs.stderr]).toEqual([
      30,
      expect.stringContaining('-x41 '),
      expect.stringContaining('only 30 of 32 client pods'),
    ])
    const one = await scene.plugin.run('logs -n tiers --member x40')
    expect(one.stdout).toMatch(/^\S+ demo-clients-5d8f-x40 .*hello\n$/)
    expect((await scene.plugin.run('logs -n tiers --tier members')).stdout).toBe('')
  })

  test('does not trust a status that no operator has confirmed', async () => {
    await scene.namespace('forsaken')
    const status = {
      phase: 'Healthy',
      checkedAt: new Date(Date.now() - 3 * 3_600_000 - 60_000).toISOString(),
    }
    await scene.create('forsaken', 'raftclusters', 'demo', { spec: { version: VERSION }, status })
    const { code, stdout } = await scene.plugin.run('status -n forsaken')
    expect([code, stdout]).toEqual([
      3,
      expect.stringMatching(/unknown state.*confirmed the status for 3h/s),
    ])
  })
}

export function leaderCases(scene: Scene): void {
  test('makes the named member the leader', async () => {
    const before = await scene.isReady('plain')
    const { name } = before.members!.find(({ role }) => role === 'Follower')!
    const result: unknown = JSON.parse(
      await succeeds(scene, `transfer-leader -n plain --to ${name} -o json`),
    )
    expect(result).toMatchObject({ leader: name })
    await scene.shows('plain', ({ leader }) => (leader?.term ?? 0) > before.leader!.term)
  })

  test('lists the members when the name is unknown', async () => {
    const { code, stderr } = await scene.plugin.run('transfer-leader -n plain --to demo-7')
    expect([code, stderr]).toEqual([2, expect.stringContaining('demo-0, demo-1, demo-2')])
  })
}

export function compactCases(scene: Scene): void {
  test('drops the history and keeps the values, with TLS and users', async () => {
    const shell = (input: string) => scene.plugin.run('shell -n secure', { input })
    const { stdout } = await shell('put aged 1\nput aged 2\nput aged 3')
    const first = /revision (\d+)/.exec(stdout)![1]
    expect(await scene.plugin.must('compact demo -n secure --keep 1000000')).toContain('no history')
    // The member that answers may not have applied the writes yet.
    const compacts = async () => {
      await scene.plugin.must('compact demo -n secure')
      const read = await shell(`get aged\nget aged ${first}`)
      return read.stdout === '3\n' && read.stderr.includes('REVISION_COMPACTED')
    }
    await eventually('the history is gone', compacts, WAIT)
  })
}
