// Tests what a program sees of its locks and expiring keys when the cluster cannot end them on time.

import { once } from 'node:events'
import { expect, test } from 'vitest'
import { RANGE, TXN } from '../../../member/src/client/methods.ts'
import { refusalStatus } from '../../../member/src/server/etcd-api/error-map.ts'
import { exists } from '../../../member/src/sdk/compares.ts'
import { newRangeRequest, newTxnRequest } from '../../../member/src/wire/kv.gen.ts'
import { isCheckpointedLease } from '../../../member/src/wire/lease-id.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, Program } from './program.ts'

test.each([LOST, { status: refusalStatus('noSpace') }])(
  'a release that fails with "$status.message" is retried in the background',
  async (reply) => {
    const program = new Program()
    const { member } = program
    program.intercept = async (method, send) => (method === 'LeaseRevoke' ? reply : send())
    const outcome = outcomeOf(program.cluster.lock('a', () => 1, { ttlSeconds: 300 }))
    await program.pass(20_000)
    expect([outcome, member.leases.list().map(isCheckpointedLease)]).toEqual([{ value: 1 }, [true]])
    program.intercept = (_method, send) => send()
    await program.pass(1000)
    expect([member.leases.list(), member.timers.count]).toEqual([[], 0])
  },
)

test('a lock is acquired although the response to its grant is lost', async () => {
  const program = new Program()
  program.once('LeaseGrant', (send) => send().then(() => LOST))
  const outcome = outcomeOf(program.cluster.lock('a', () => 1))
  await program.pass(1000)
  expect(outcome).toEqual({ value: 1 })
})

test("a holder and a waiter are told that their member's disk is the cause", async () => {
  const program = new Program()
  const holder = program.cluster.lock('a', ({ signal }) => once(signal, 'abort')).catch(String)
  await program.pass(0)
  const full = { message: 'the disk is full', details: { reason: 'diskFull' } }
  program.intercept = async () => ({ status: { ...LOST.status, ...full, isUndone: true } })
  const waiter = program.cluster.lock('a', () => 1, { timeoutMs: 3000 }).catch(String)
  await program.pass(11_000)
  for (const call of [holder, waiter]) expect(await call).toContain(full.message)
})

test('every read of an overdue key rejects with the cause, and other keys stay readable', async () => {
  const program = new Program(new ApplyingMember({ level: 3 }))
  const {
    rpc,
    cluster: { kv },
  } = program
  await kv.put('code', 1, { ttlSeconds: 1 })
  await kv.put('later', 2, { ttlSeconds: 60 })
  await program.pass(4000)
  const key = Buffer.from('code')
  const range = { request: { type: 'requestRange', value: newRangeRequest({ key }) } } as const
  const reads = Promise.allSettled([
    kv.get('code', { timeoutMs: 500 }),
    kv.expiry('code'),
    Array.fromAsync(kv.list()),
    rpc.call(RANGE, newRangeRequest({ key, countOnly: true, serializable: true })),
    rpc.call(TXN, newTxnRequest({ compare: [exists(key)] })),
    rpc.call(TXN, newTxnRequest({ success: [range] })),
  ])
  await program.pass(11_000)
  for (const read of await reads) {
    expect(read).toMatchObject({ reason: { code: 'TIMEOUT', details: { reason: 'overdue' } } })
    expect(read).toHaveProperty('reason.message', expect.stringContaining('free disk space'))
  }
  expect((await kv.get('later')).value).toBe('2')
})
