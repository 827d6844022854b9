// Real members under a membership file, with real archivers and a real restore by a second cluster.
// The test passes the archiver's verdict to the members, as the operator does.

import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { TestArchive } from '../../../support/archive.ts'
import { eventually } from '../../../support/eventually.ts'
import { OperatedCluster } from '../../../support/operated-cluster.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'

const CONTINUABLE = ['--continuable=true']

function put({ api }: MemberProcess): Promise<Response> {
  return fetch(`${api}/v1/kv/key`, { method: 'PUT', body: 'value' })
}

async function untilReady(operated: OperatedCluster): Promise<void> {
  for (const one of operated.cluster.members) await operated.until(one, 'ready', (s) => s.ready)
}

async function started(count: number): Promise<OperatedCluster> {
  const operated = await OperatedCluster.create(count)
  onTestFinished(() => operated.cluster.destroy())
  await operated.publish(operated.document())
  operated.start(...operated.cluster.members)
  await untilReady(operated)
  return operated
}

/** A second cluster restores the archive while its archiver is down, and begins to archive. */
async function restoredElsewhere(count: number) {
  const operated = await started(count)
  const { cluster } = operated
  const archive = new TestArchive(join(cluster.directory, 'archive'))
  const first = await archive.follow(cluster, CONTINUABLE)
  const { timeline } = await first.reaches(1)
  await first.kill()
  const copy = await archive.restore(1, ['--to=latest', '--take-over'])
  const second = await archive.follow(copy, CONTINUABLE)
  await second.reaches(1)
  await second.kill()
  const verdict = async (): Promise<boolean | undefined> => {
    const archiver = await archive.follow(cluster, CONTINUABLE)
    const { isReplaced } = await archiver.reports('a verdict', (one) => 'isReplaced' in one)
    await archiver.kill()
    return isReplaced
  }
  return { operated, archive, timeline: timeline!, verdict }
}

test('a cluster that starts beside its successor refuses writes until it is chosen', async () => {
  const { operated, archive, timeline, verdict } = await restoredElsewhere(1)
  const [member] = operated.cluster.members as [MemberProcess]
  await operated.cluster.kill(member)
  operated.start(member)
  await untilReady(operated)
  expect(await verdict()).toBe(true)
  const client = `http://127.0.0.1:${member.clientPort}`
  const lease = async (action: string): Promise<string> => {
    const body = JSON.stringify({ ID: 7, ...(action === 'grant' && { TTL: 600 }) })
    return (await fetch(`${client}/v3/lease/${action}`, { method: 'POST', body })).text()
  }
  await lease('grant')
  expect(await lease('keepalive')).toContain('"TTL":"600"')
  await operated.publish(operated.document({ replaced: true }))
  await operated.until(member, 'replaced', (status) => status.notReadyReason === 'replaced')
  expect(await operated.probes(member)).toEqual([200, 200, 503])
  for (const path of ['readyz', 'health'])
    expect((await fetch(`${client}/${path}`)).status).toBe(503)
  expect(await lease('keepalive')).not.toContain('"TTL"')
  expect(await (await put(member)).text()).toContain('another cluster has replaced this one')
  expect(await verdict()).toBe(true)
  const mistyped = `${timeline.startsWith('1') ? 2 : 1}${timeline.slice(1)}`
  const mistake = await archive.command('hand-over', [`--timeline=${mistyped}`])
  expect(mistake.stdout).toContain(`The archive does not have ${mistyped} yet.`)
  expect((await archive.command('hand-over', [`--timeline=${timeline}`])).code).toBe(0)
  const archiver = await archive.follow(operated.cluster, CONTINUABLE)
  await archiver.reports('the choice', ({ isReplaced }) => isReplaced === false)
  await operated.publish(operated.document())
  await eventually('a write', async () => (await put(member)).ok)
  await archiver.reaches(2)
})

test('a member of a replaced cluster starts closed, and lets a user log in', async () => {
  const operated = await started(1)
  const [member] = operated.cluster.members as [MemberProcess]
  const admin = new UserAdmin(`http://127.0.0.1:${member.clientPort}`)
  await admin.addRoot()
  await admin.turn('on')
  await operated.cluster.kill(member)
  await operated.publish(operated.document({ replaced: true }))
  operated.start(member)
  await eventually('the order', async () => {
    const probes = await fetch(`http://127.0.0.1:${operated.probePorts[0]}/readyz`).catch(() => {})
    return (await probes?.text())?.includes('"reason":"replaced"')
  })
  expect(await admin.tokenOf(ROOT_LOGIN)).toMatch(/^\w+\.\d+$/)
})

test('a rolling restart does not let a copy stop a cluster [nightly]', async () => {
  const { operated, verdict } = await restoredElsewhere(3)
  for (const member of operated.cluster.members) {
    await operated.cluster.kill(member, 'SIGTERM')
    operated.start(member)
    await untilReady(operated)
  }
  expect(await verdict()).toBe(false)
})
