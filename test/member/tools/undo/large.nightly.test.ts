// Undoes the deletion of 100,000 keys on three members: against the clock, and under faults.

import { expect, onTestFinished, test } from 'vitest'
import { below } from '../../../system/etcd-api/support/operations.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { eventually } from '../../../support/eventually.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { expectAtMostNightly } from '../../../support/nightly.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { raftbase } from '../cli/support.ts'
import { runOffered, startSite } from './support.ts'

const KEY_COUNT = 100_000
const TEST_MS = 180_000

async function loseKeys() {
  const site = await startSite(3)
  onTestFinished(site.close)
  const to = await site.lose('k/', KEY_COUNT, { value: 'v'.repeat(256), perTxn: 125 })
  const count = async () => (await site.client.range({ ...below('k/'), countOnly: true })).count
  const endpoints = site.cluster.members.map(({ api }) => api).join()
  const argv = ['undo', '--endpoints', endpoints, '--prefix=k/', `--to=${to}`, '--yes']
  /** Resolves once the command has written something. */
  const begin = async (...flags: string[]) => {
    const before = await count()
    const undo = killAfterTest(TestProcess.node([BUNDLED_MEMBER, ...argv, ...flags]))
    await eventually('a write', async () => (await count()) > before || undefined, { everyMs: 5 })
    return { child: undo.child, ended: undo.result() }
  }
  return { cluster: site.cluster, argv, count, begin }
}

test('100,000 deleted keys are back within five seconds', { timeout: TEST_MS }, async () => {
  const { argv, count } = await loseKeys()
  const begunMs = performance.now()
  expect(await raftbase(...argv)).toMatchObject({ code: 0 })
  const tookMs = Math.round(performance.now() - begunMs)
  console.log(`undo of ${KEY_COUNT} deleted keys of 256 bytes on three members: ${tookMs} ms`)
  expect(await count()).toBe(KEY_COUNT)
  expectAtMostNightly('milliseconds for the undo', tookMs, 5000)
})

test('a signal stops an undo with an exact count, and a failover does not stop it', {
  timeout: TEST_MS,
}, async () => {
  const { cluster, count, begin } = await loseKeys()
  const first = await begin()
  first.child.kill('SIGINT')
  const stopped = await first.ended
  expect(stopped).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`Put back ${await count()} of`),
  })
  const leader = await cluster.agreedLeader()
  const second = await begin()
  await cluster.kill(leader)
  expect(await second.ended).toMatchObject({ code: 0 })
  expect((await runOffered(stopped.stderr)).stdout).toContain(`${KEY_COUNT} keys already put back`)
})

test('an outage leaves batches unknown, and resuming settles them', {
  timeout: TEST_MS,
}, async () => {
  const { cluster, begin } = await loseKeys()
  const { ended } = await begin('--timeout=3s')
  await Promise.all(cluster.members.map((member) => cluster.kill(member)))
  const stopped = await ended
  expect(stopped).toMatchObject({ code: 1, stdout: expect.stringContaining('may or may not') })
  cluster.startAll()
  await cluster.agreedLeader()
  expect(await runOffered(stopped.stderr, '--timeout=30s')).toMatchObject({ code: 0 })
  expect((await runOffered(stopped.stderr)).stdout).toContain(`${KEY_COUNT} keys already put back`)
})
