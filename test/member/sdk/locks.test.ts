// Tests a program's locks and leadership over time: failed renewals, lost locks, and cleanup.

import { once } from 'node:events'
import { expect, test } from 'vitest'
import type { Held, LockOptions } from '../../../member/src/sdk/locks.ts'
import { LEASES_NEED_LEVEL, NO_LEADER } from '../../../member/src/etcd-api/error-map.ts'
import { LOST, outcomeOf, Program } from './program.ts'

/** Runs work until its signal aborts or `finish` is called. `terms` has an entry for each start. */
async function holding(program: Program, call: 'lock' | 'lead', options: LockOptions = {}) {
  const terms: Held[] = []
  const finished = Promise.withResolvers<void>()
  const work = async (held: Held): Promise<string> => {
    terms.push(held)
    await Promise.race([finished.promise, once(held.signal, 'abort')])
    return 'done'
  }
  const outcome = outcomeOf(program.cluster[call]('a', work, { ttlSeconds: 3, ...options }))
  await program.pass(0)
  return { terms, outcome, finish: finished.resolve }
}

function revokeNewest({ member }: Program): void {
  member.apply({ type: 'leaseRevoke', id: member.leases.list().at(-1)! })
}

function leftBy({ member }: Program): number[] {
  return [member.leases.list().length, member.watching.count, member.timers.count]
}

test('a lock outlasts its TTL many times despite lost renewals and connections, and leaves nothing behind', async () => {
  const program = new Program()
  const { terms, outcome, finish } = await holding(program, 'lock')
  for (let round = 0; round < 5; round++) {
    program.once('LeaseKeepAlive', async () => LOST)
    program.disconnect()
    await program.pass(3000)
  }
  expect(terms.map(({ signal }) => signal.aborted)).toEqual([false])
  finish()
  await program.pass(0)
  expect([outcome, leftBy(program)]).toEqual([{ value: 'done' }, [0, 0, 0]])
})

test.each([
  ['LeaseGrant', 3000],
  ['LeaseKeepAlive', 4000],
])('the TTL of a lock counts from when %s was sent, not from its response', async (slow, endMs) => {
  const program = new Program()
  program.intercept = (method, send) =>
    method === 'LeaseKeepAlive' ? new Promise(() => {}) : send()
  program.once(slow, (send) => send().then((reply) => program.caller.pause(1500).then(() => reply)))
  const { outcome } = await holding(program, 'lock')
  await program.pass(endMs - 100)
  expect(outcome).toEqual({})
  await program.pass(100)
  expect(outcome).toEqual({ error: 'LOCK_LOST' })
})

test('a lock whose lease is gone is lost at the next renewal, even if its watch is silent', async () => {
  const program = new Program()
  const { terms, outcome } = await holding(program, 'lock')
  program.messagesLeft = 0
  revokeNewest(program)
  await program.pass(1000)
  expect([outcome, terms.length]).toEqual([{ error: 'LOCK_LOST' }, 1])
})

test('a lock is lost if its key is deleted before its watch begins, or among compacted changes', async () => {
  for (const compacts of [false, true]) {
    const program = new Program()
    const { member } = program
    program.once('Campaign', async (send) => {
      const reply = await send()
      member.apply({ type: 'deleteRange', key: Buffer.from('lock/'), rangeEnd: Buffer.from('m') })
      member.put('other')
      if (compacts) member.compact()
      return reply
    })
    const { outcome } = await holding(program, 'lock')
    expect([outcome, leftBy(program)]).toEqual([{ error: 'LOCK_LOST' }, [0, 0, 0]])
  }
})

test('a leader leads again after each loss, and nothing is written under an earlier term', async () => {
  const program = new Program()
  const { terms, outcome, finish } = await holding(program, 'lead')
  for (let round = 0; round < 3; round++) {
    revokeNewest(program)
    await program.pass(500)
  }
  expect([outcome, new Set(terms.map(({ token }) => token)).size]).toEqual([{}, 4])
  const [{ kv: old }, { kv }] = terms.slice(-2) as [Held, Held]
  const { revision } = await kv.put('k', '')
  let attempts = 0
  const writes = [
    old.put('k', ''),
    old.put('k', '', { ifRevision: revision }),
    old.put('k', '', { ifRevision: 0 }),
    old.delete('k'),
    old.delete({ prefix: 'k' }),
    old.transaction((transaction) => transaction.put('k', ++attempts)),
    kv.put('k', '', { ifRevision: 0 }),
  ].map(outcomeOf)
  await program.pass(0)
  const codes = writes.map(({ error }) => error)
  expect(codes).toEqual([...Array.from({ length: 6 }, () => 'LOCK_LOST'), 'CONDITION_FAILED'])
  await kv.put('k2', '')
  expect([await kv.delete({ prefix: 'k' }), attempts]).toMatchObject([{ count: 2 }, 1])
  finish()
  await program.pass(0)
  expect([outcome, leftBy(program)]).toEqual([{ value: 'done' }, [0, 0, 0]])
})

test('a program that waits gets its turn after a long time, a lost lease and a time without a leader', async () => {
  const first = new Program()
  const second = new Program(first.member)
  const holder = await holding(first, 'lock')
  const { terms, outcome } = await holding(second, 'lock')
  await first.pass(11_000)
  second.intercept = async () => ({ status: NO_LEADER })
  revokeNewest(second)
  await first.pass(15_000)
  second.intercept = (_method, send) => send()
  await first.pass(1000)
  expect([terms.length, outcome, first.member.leases.list().length]).toEqual([0, {}, 2])
  holder.finish()
  await first.pass(0)
  expect(terms.map(({ signal }) => signal.aborted)).toEqual([false])
})

test.each(['lock', 'lead'] as const)(
  '%s releases everything when it is cancelled, and when its work throws',
  async (call) => {
    const program = new Program()
    const [working, waiting] = [new AbortController(), new AbortController()]
    const first = await holding(program, call, { signal: working.signal })
    const second = await holding(program, call, { signal: waiting.signal })
    for (const aborter of [waiting, working]) {
      aborter.abort('given up')
      await program.pass(0)
    }
    expect([first.outcome, second.outcome]).toEqual([{ value: 'done' }, { error: 'given up' }])
    const bug = new Error('a bug')
    await expect(program.cluster[call]('a', () => Promise.reject(bug))).rejects.toBe(bug)
    await program.pass(0)
    expect(leftBy(program)).toEqual([0, 0, 0])
  },
)

test('a lock waits a minute for the members of a new cluster, and no longer', async () => {
  const program = new Program()
  program.intercept = async () => ({ status: LEASES_NEED_LEVEL })
  const { outcome } = await holding(program, 'lock')
  await program.pass(59_000)
  expect(outcome).toEqual({})
  await program.pass(2000)
  expect(outcome).toEqual({ error: 'LEVEL_UNSUPPORTED' })
})

test('a compaction during the wait for a lock does not cost the lock', async () => {
  const program = new Program()
  const [first, second] = [await holding(program, 'lock'), await holding(program, 'lock')]
  for (const key of ['x', 'y']) program.member.put(key)
  program.member.compact()
  first.finish()
  await program.pass(500)
  expect(second.terms.map(({ signal }) => signal.aborted)).toEqual([false])
  revokeNewest(program)
  await program.pass(0)
  expect(second.outcome).toEqual({ error: 'LOCK_LOST' })
})

test('the timeout of a lock limits the wait and not the work', async () => {
  const program = new Program()
  const first = await holding(program, 'lock', { timeoutMs: 500 })
  const second = await holding(program, 'lock', { timeoutMs: 1000 })
  await program.pass(900)
  expect(second.outcome).toEqual({})
  await program.pass(100)
  expect([first.outcome, second.outcome, second.terms]).toEqual([{}, { error: 'TIMEOUT' }, []])
  first.finish()
  await program.pass(0)
  expect([first.outcome, leftBy(program)]).toEqual([{ value: 'done' }, [0, 0, 0]])
})

test.each([
  ['lock', 'LOCK_LOST'],
  ['lead', 'SHUTTING_DOWN'],
] as const)('close releases a %s to the next program immediately', async (call, error) => {
  const program = new Program()
  const [held, queued] = [await holding(program, call), await holding(program, call)]
  const other = await holding(new Program(program.member), call)
  await program.cluster.close()
  await program.pass(0)
  expect([held.outcome, queued.outcome]).toEqual([{ error }, { error: 'SHUTTING_DOWN' }])
  expect([queued.terms.length, other.terms.length]).toEqual([0, 1])
  other.finish()
  await program.pass(0)
  expect(leftBy(program)).toEqual([0, 0, 0])
})
