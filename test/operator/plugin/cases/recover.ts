// Tests `recover`. It only displays a plan unless the data loss is accepted, and then real members
// recover from a survivor.

import { expect, test } from 'vitest'
import type { RaftCluster } from '../../../../operator/src/api/raft-cluster.ts'
import { VERSION } from '../../../../operator/src/version.ts'
import { eventually } from '../../../support/eventually.ts'
import { pathOf, type Scene, WAIT } from '../support/scene.ts'
import { succeeds } from './status.ts'

async function recoveryOf(scene: Scene, namespace: string) {
  return (await scene.must<RaftCluster>('GET', `${pathOf(namespace, 'raftclusters')}/demo`)).spec
    .recovery
}

export function recoverCases(scene: Scene): void {
  test.for([
    ['Completed', 0, 'demo is recovered from demo-1'],
    ['Refused', 1, 'the recovery is refused: why'],
  ] as const)('waits until its own request is %s', async ([phase, code, words], context) => {
    const namespace = phase.toLowerCase()
    const now = new Date().toISOString()
    const earlier = {
      requestId: 'earlier',
      phase: 'Completed',
      message: 'why',
      startedAt: now,
      survivor: 'demo-0',
    }
    const survivors = [{ name: 'demo-1', term: 2, index: 9 }]
    const status = {
      phase: 'NoQuorum',
      checkedAt: now,
      observedGeneration: 1,
      survivors,
      recovery: earlier,
    }
    await scene.namespace(namespace)
    await scene.create(namespace, 'raftclusters', 'demo', { spec: { version: VERSION }, status })
    const running = scene.plugin.start(
      `recover -n ${namespace} --survivor demo-1 --accept-data-loss`,
    )
    context.onTestFinished(() => running.kill())
    await eventually(
      'it waits',
      () => running.stderr.includes('waiting for the operator') || undefined,
      { ...WAIT, explain: () => running.stderr },
    )
    const asked = await recoveryOf(scene, namespace)
    expect(asked).toMatchObject({ acceptDataLoss: true, survivor: 'demo-1' })
    const recovery = { requestId: asked!.requestId, phase, survivor: 'demo-1' }
    await scene.must('PATCH', `${pathOf(namespace, 'raftclusters')}/demo/status`, {
      status: { recovery },
    })
    expect([await running.ended, running.stdout + running.stderr]).toEqual([
      code,
      expect.stringContaining(words),
    ])
  })

  test('requests nothing while the cluster has a majority', async () => {
    await scene.isReady('secure')
    const { code, stderr } = await scene.plugin.run('recover -n secure --accept-data-loss')
    expect([code, stderr]).toEqual([1, 'error: demo has a majority: there is nothing to recover\n'])
    expect(await recoveryOf(scene, 'secure')).toBeUndefined()
  })
}

export function lossCases(scene: Scene): void {
  test('status says what to do, recover shows the survivor, and acts only with its flag', async () => {
    const { plugin } = scene
    await plugin.must(['shell', '-n', 'plain', '-c', 'put kept yes'])
    await plugin.must(['shell', '-n', 'plain', '--member', 'demo-0', '-c', 'get kept'])
    for (const ordinal of [1, 2]) scene.pods.get('plain')!.loseDisk(ordinal)
    await scene.shows(
      'plain',
      ({ problem, survivors }) => problem === 'MajorityLost' && survivors?.length === 1,
    )
    const status = await plugin.run('status -n plain')
    expect(status.code).toBe(3)
    expect(status.stdout).toMatch(/^demo in namespace plain does not serve.*\n\nMajorityLost: /)
    expect(status.stdout).toMatch(
      /operator\.md#majoritylost.*kubectl raftbase recover demo -n plain/s,
    )
    expect(status.stdout).not.toContain('Nothing is lost')
    const shown = await plugin.must('recover -n plain')
    expect(shown).toMatch(/^demo-0 +\d+ +\d+ .*The data of demo-1, demo-2.*Nothing was changed/ms)
    expect(await recoveryOf(scene, 'plain')).toBeUndefined()
    // To grow back, claims would have to be deleted, which needs a controller that does not run here.
    await plugin.must('recover -n plain --accept-data-loss --wait=false')
    await scene.shows(
      'plain',
      ({ recovery, leader }) => recovery?.phase === 'Growing' && leader !== undefined,
    )
    expect(await succeeds(scene, ['shell', '-n', 'plain', '-c', 'get kept'])).toBe('yes\n')
  })
}
