// Tests transactions that conflict: how often they run, whom they wait for, and how they give up.

import { expect, test } from 'vitest'
import type { Transaction } from '../../../member/src/sdk/transaction.ts'
import { outcomeOf, pass, Program } from './program.ts'

async function increment(transaction: Transaction): Promise<void> {
  transaction.put('hits', Number((await transaction.get('hits')).value ?? 0) + 1)
}

/** Starts a transaction that conflicts once on `hits`, and then calls `inTurn` in its function. */
function withTurn({ cluster, member }: Program, inTurn: () => Promise<unknown>): Promise<void> {
  let attempts = 0
  return cluster.kv.transaction(async (transaction) => {
    await transaction.get('hits')
    if (++attempts === 1) member.put('hits', '0')
    if (attempts === 2) await inTurn()
    transaction.put('other', '')
  })
}

/** Returns a function that increments `hits`, and conflicts in its first attempt. */
function overtakenOnce({ member }: Program): (transaction: Transaction) => Promise<void> {
  let attempts = 0
  return async (transaction) => {
    await increment(transaction)
    if (++attempts === 1) member.put('hits', '0')
  }
}

test('200 transactions of three programs on one key all commit, in a few attempts each', async () => {
  const first = new Program()
  const programs = [first, new Program(first.member), new Program(first.member)]
  let attempts = 0
  await Promise.all(
    Array.from({ length: 200 }, (_, n) =>
      programs[n % 3]!.cluster.kv.transaction(async (transaction) => {
        attempts++
        await transaction.get(`user/${n}`)
        await increment(transaction)
      }),
    ),
  )
  expect((await first.cluster.kv.get('hits')).value).toBe('200')
  expect(attempts).toBeLessThanOrEqual(4 * 200)
})

test('a function may wait for a transaction that is queued behind its own', async () => {
  const program = new Program()
  const { kv } = program.cluster
  const outer = outcomeOf(withTurn(program, () => kv.transaction(overtakenOnce(program))))
  await pass(program.member.timers, 1000, 10)
  expect(outer).toStrictEqual({ value: undefined })
  expect((await kv.get('hits')).value).toBe('1')
})

test('a queued transaction ends at its timeout or its signal, and the next one commits', async () => {
  const program = new Program()
  const { kv } = program.cluster
  void withTurn(program, () => new Promise(() => undefined))
  await pass(program.member.timers, 20, 1)
  const stop = new AbortController()
  const late = kv.transaction(overtakenOnce(program), { timeoutMs: 50 }).catch((error) => error)
  const aborted = outcomeOf(kv.transaction(overtakenOnce(program), { signal: stop.signal }))
  const patient = outcomeOf(kv.transaction(overtakenOnce(program)))
  await pass(program.member.timers, 100, 5)
  stop.abort('stopped')
  await program.pass(0)
  expect(await late).toMatchObject({ code: 'CONDITION_FAILED', details: { reason: 'conflicts' } })
  expect([aborted, patient]).toStrictEqual([{ error: 'stopped' }, {}])
  await pass(program.member.timers, 300, 10)
  expect(patient).toStrictEqual({ value: undefined })
  expect((await kv.get('hits')).value).toBe('1')
})

test.each([
  { attemptMs: 50, attempts: 200 },
  { attemptMs: 1000, attempts: 100 },
])(
  'a transaction that always conflicts and takes $attemptMs ms names the cause after $attempts attempts',
  async ({ attemptMs, attempts }) => {
    const { cluster, member } = new Program()
    const overtaken = cluster.kv.transaction(async (transaction) => {
      await increment(transaction)
      member.put('hits', '0')
      member.timers.advance(attemptMs)
    })
    await expect(overtaken).rejects.toMatchObject({
      code: 'CONDITION_FAILED',
      message: expect.stringContaining('because of conflicts'),
      details: { reason: 'conflicts', attempts },
    })
  },
)

test('a transaction runs again if its revision is compacted between two reads', async () => {
  const { cluster, member } = new Program()
  let attempts = 0
  const seen = await cluster.kv.transaction(async (transaction) => {
    await transaction.get('a')
    if (++attempts === 1) {
      member.put('b', 'new')
      member.compact()
    }
    return (await transaction.get('b')).value
  })
  expect([seen, attempts]).toEqual(['new', 2])
})

test('the attempt after a conflict takes its values from the failed commit', async () => {
  const program = new Program()
  const methods: string[] = []
  program.intercept = (method, send) => (methods.push(method), send())
  await program.cluster.kv.transaction(overtakenOnce(program))
  expect(methods).toEqual(['Range', 'Batch', 'Txn', 'Txn'])
  expect((await program.cluster.kv.get('hits')).value).toBe('1')
})
