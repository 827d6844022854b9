// Tests a program's locks and leadership over time: failed renewals, lost locks, and cleanup.

import { getEventListeners, once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import type { RaftbaseError } from '../../../lib/errors.ts'
import { MEMBER_REMOVED } from '../../../member/src/client/etcd-messages.ts'
import type { Held } from '../../../member/src/sdk/held-lock.ts'
import type { LockOptions, Work } from '../../../member/src/sdk/locks.ts'
import { LEASES_NEED_LEVEL, NO_LEADER } from '../../../member/src/server/etcd-api/error-map.ts'
import { status } from '../../../member/src/net/grpc/status.ts'
import { LOST, outcomeOf, Program } from './program.ts'

/** Each call by its name. The semaphore has two permits, and the schedule ticks every second. */
function callsOf({ cluster }: Program) {
  return {
    lock: (name: string, work: Work<unknown>, options?: LockOptions) =>
      cluster.lock(name, work, options),
    tryLock: (name: string, work: Work<unknown>, options?: LockOptions) =>
      cluster.tryLock(name, work, options),
    lead: (name: string, work: Work<unknown>, options?: LockOptions) =>
      cluster.lead(name, work, options),
    semaphore: (name: string, work: Work<unknown>, options?: LockOptions) =>
      cluster.semaphore(name, 2, work, options),
    schedule: (name: string, work: Work<unknown>, options?: LockOptions) =>
      cluster.schedule(name, '* * * * * *', work, options),
  }
}

type Call = keyof ReturnType<typeof callsOf>

/** Runs work until its signal aborts or `finish` is called. `terms` has an entry for each start. */
async function holding(
  program: Program,
  call: Call,
  { name = 'a', ...options }: LockOptions & { readonly name?: string } = {},
) {
  const terms: Held[] = []
  const finished = Promise.withResolvers<void>()
  const work = async (held: Held): Promise<string> => {
    terms.push(held)
    await Promise.race([finished.promise, once(held.signal, 'abort')])
    return 'done'
  }
  const settled = callsOf(program)[call](name, work, { ttlSeconds: 3, ...options })
  const outcome = outcomeOf(settled)
  await program.pass(0)
  return { terms, settled, outcome, finish: finished.resolve }
}

function revokeNewest({ member }: Program): void {
  member.apply({ type: 'leaseRevoke', id: member.leases.list().at(-1)! })
}

function addListener({ signal }: Held): void {
  signal.addEventListener('abort', () => undefined)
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
  program.once(slow, (send) => send().then((reply) => program.rpc.pause(900).then(() => reply)))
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
    program.once('Txn', async (send) => {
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
  await expect(old.put('k', '')).rejects.toThrow(/not applied, because its lock is no longer held/)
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

test('a campaign on a removed member keeps waiting until the program closes', async () => {
  const program = new Program()
  program.intercept = async () => ({ status: status('failedPrecondition', MEMBER_REMOVED) })
  const { outcome } = await holding(program, 'lead')
  await program.pass(20_000)
  expect(outcome).toEqual({})
  await program.cluster.close()
  await program.pass(0)
  expect(outcome).toEqual({ error: 'SHUTTING_DOWN' })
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

test.each(['lock', 'tryLock', 'semaphore'] as const)(
  '%s rejects if its work blocked the event loop for the whole TTL',
  async (call) => {
    const program = new Program()
    const blocking = (ms: number) => callsOf(program)[call]('a', () => (program.blockedMs += ms))
    await blocking(9900)
    await expect(blocking(10_000)).rejects.toMatchObject({
      code: 'LOCK_LOST',
      message: expect.stringMatching(
        /"a" may have been lost: this program's event loop was blocked/,
      ),
    })
    await program.pass(0)
    expect(leftBy(program)).toEqual([0, 0, 0])
  },
)

test('a leader whose write times out in an outage leads again, however long its TTL', async () => {
  const program = new Program()
  let terms = 0
  const work = async ({ kv }: Held): Promise<number> => {
    if (++terms === 1) program.intercept = async () => ({ status: NO_LEADER })
    await kv.put('k', '')
    return terms
  }
  const outcome = outcomeOf(program.cluster.lead('a', work, { ttlSeconds: 60 }))
  await program.pass(25_000)
  program.intercept = (_method, send) => send()
  await program.pass(10_000)
  expect(outcome).toEqual({ value: 2 })
})

test('a leader that blocked the event loop for the whole TTL leads again', async () => {
  const program = new Program()
  const blocks = [10_000, 0]
  await program.cluster.lead('a', () => (program.blockedMs += blocks.shift()!))
  expect(blocks).toEqual([])
})

test('a tick does not start if the event loop was blocked for the whole TTL since it was recorded', async () => {
  const program = new Program()
  const { terms } = await holding(program, 'schedule')
  program.once('Txn', async (send) => {
    const reply = await send()
    program.blockedMs += 3000
    return reply
  })
  await program.pass(2000)
  expect(terms.map(({ signal }) => signal.aborted)).toEqual([false])
  expect(terms).toMatchObject([{ scheduledAt: new Date(2000) }])
})

test.each<[string, (program: Program) => unknown]>([
  ['deleted', revokeNewest],
  ['expired', (program) => (program.intercept = async () => ({ status: NO_LEADER }))],
  ['released', (program) => program.cluster.close()],
])(
  'a lock whose work ends before any news of its loss rejects with the reason %s',
  async (reason, lose) => {
    const program = new Program()
    const { settled, finish } = await holding(program, 'lock')
    program.messagesLeft = 0
    lose(program)
    finish()
    await program.pass(3000)
    await expect(settled).rejects.toMatchObject({ code: 'LOCK_LOST', details: { reason } })
  },
)

test.each(['lock', 'lead'] as const)(
  '%s resolves if its work finished just before close',
  async (call) => {
    const program = new Program()
    const { outcome, finish } = await holding(program, call)
    program.once('Range', (send) => program.rpc.pause(100).then(send))
    finish()
    await program.pass(0)
    void program.cluster.close()
    await program.pass(100)
    expect([outcome, leftBy(program)]).toEqual([{ value: 'done' }, [0, 0, 0]])
  },
)

test("a leader's work that fails with the loss of another lock is not run again", async () => {
  const program = new Program()
  let terms = 0
  const leading = program.cluster.lead('a', async () => {
    if (++terms === 1) await program.cluster.lock('b', () => revokeNewest(program))
  })
  await expect(leading).rejects.toThrow(/the lock "b" was lost/)
})

test.each(['lock', 'tryLock', 'lead', 'semaphore', 'schedule'] as const)(
  '%s lasts if it is granted or renewed at the end of an outage',
  async (call) => {
    for (const outageMs of [2100, 2900, 5000]) {
      const program = new Program()
      const outage = async (ms: number): Promise<void> => {
        await program.pass(ms)
        program.intercept = (_method, send) => send()
      }
      program.intercept = async () => ({ status: NO_LEADER })
      const { terms, outcome } = await holding(program, call)
      await outage(outageMs)
      await program.pass(5000)
      // Renewals get through only once in 1.7 seconds.
      for (let round = 0; round < 10; round++) {
        program.intercept = async () => ({ status: NO_LEADER })
        await outage(1500)
        await program.pass(200)
      }
      expect([outcome, terms.map(({ signal }) => signal.aborted)]).toEqual([{}, [false]])
    }
  },
)

test('work does not start on the remainder of a TTL', async () => {
  const first = new Program()
  const second = new Program(first.member)
  const [holder, waiter] = [await holding(first, 'lock'), await holding(second, 'lock')]
  second.intercept = async (method, send) => (method === 'LeaseKeepAlive' ? LOST : send())
  await first.pass(2800)
  holder.finish()
  await first.pass(300)
  second.intercept = (_method, send) => send()
  await first.pass(5000)
  expect(waiter.terms.map(({ signal }) => signal.aborted)).toEqual([false])
})

test.each(['lock', 'tryLock', 'lead', 'semaphore'] as const)(
  '%s does not wait for longer names, and finds its own holders among them',
  async (call) => {
    const program = new Program()
    await holding(program, call, { name: 'a/' })
    const first = await holding(program, call)
    if (call === 'semaphore') await holding(program, call)
    for (let i = 0; i < 50; i++) await holding(program, call, { name: `a/seat/${i}` })
    const second = await holding(program, call)
    expect([first.terms.length, second.terms.length]).toEqual([1, 0])
    first.finish()
    await program.pass(0)
    expect(second.terms.length).toBe(call === 'tryLock' ? 0 : 1)
  },
)

test('a contender keeps its place if the response to its entry is lost, and queues again if its key is deleted', async () => {
  const program = new Program()
  const first = await holding(program, 'lock')
  program.once('Txn', (send) => send().then(() => LOST))
  const [second, third] = [await holding(program, 'lock'), await holding(program, 'lock')]
  await program.pass(100)
  const fourth = await holding(program, 'lock')
  const entries = await Array.fromAsync(program.cluster.kv.list())
  await program.cluster.kv.delete(entries.toSorted((a, b) => a.revision - b.revision)[2]!.key)
  const starts = []
  for (const { finish } of [first, second, fourth]) {
    finish()
    await program.pass(500)
    starts.push([second, third, fourth].map(({ terms }) => terms.length).join(''))
  }
  expect(starts).toEqual(['100', '101', '111'])
})

test('tryLock writes nothing if the lock is held, and one of two simultaneous tries wins', async () => {
  const program = new Program()
  const { finish } = await holding(program, 'lock')
  const { revision } = program.member.store
  expect(await program.cluster.tryLock('a', () => 1)).toEqual({ acquired: false })
  expect(program.member.store.revision).toBe(revision)
  finish()
  await program.pass(0)
  const tries = [1, 2].map((n) => program.cluster.tryLock('a', () => program.pass(0).then(() => n)))
  expect(await Promise.all(tries)).toEqual([{ acquired: true, value: 1 }, { acquired: false }])
})

test('a semaphore admits in order whenever any holder leaves, and fences a lost holder', async () => {
  const program = new Program()
  const calls = []
  for (let i = 0; i < 6; i++) calls.push(await holding(program, 'semaphore'))
  const starts = []
  for (const leaving of [[], [0], [2], [1, 3]]) {
    for (const i of leaving) calls[i]!.finish()
    await program.pass(0)
    starts.push(calls.map(({ terms }) => terms.length).join(''))
  }
  expect(starts).toEqual(['110000', '111000', '111100', '111111'])
  const [kept, lost] = calls.slice(-2).map(({ terms }) => terms[0]!) as [Held, Held]
  const entries = await Array.fromAsync(program.cluster.kv.list())
  await program.cluster.kv.delete(entries.toSorted((a, b) => a.revision - b.revision)[1]!.key)
  await expect(lost.kv.put('k', '')).rejects.toMatchObject({ code: 'LOCK_LOST' })
  await kept.kv.put('k', '')
  expect([kept.signal.aborted, lost.signal.aborted]).toEqual([false, true])
  expect(lost.token).toBeGreaterThan(kept.token)
})

test.each(['lock', 'lead', 'schedule'] as const)(
  '%s inside itself warns, even through another client, and proceeds when the outer work ends',
  async (call) => {
    const warnings: string[] = []
    const onWarning = ({ name, message }: Error): void => {
      if (name === 'RaftbaseWarning') warnings.push(message)
    }
    process.on('warning', onWarning)
    onTestFinished(() => void process.off('warning', onWarning))
    const program = new Program()
    const [outer, stop] = [new AbortController(), new AbortController()]
    let starts = 0
    const inner = (): void => {
      starts++
      stop.abort()
    }
    const work = async ({ signal }: Held): Promise<void> => {
      outcomeOf(callsOf(new Program(program.member))[call]('a', inner, { signal: stop.signal }))
      await once(signal, 'abort')
    }
    outcomeOf(callsOf(program)[call]('a', work, { signal: outer.signal }))
    await program.pass(1000)
    const unrelated = await holding(program, call, { signal: stop.signal })
    await program.pass(3000)
    expect(warnings).toEqual([expect.stringMatching(/"a" inside the callback that holds it/)])
    outer.abort()
    await program.pass(1000)
    expect([starts, unrelated.terms.length]).toEqual([1, 0])
  },
)

function reasonOf(call: Promise<unknown>): Promise<unknown> {
  return call.catch(({ code, details }: RaftbaseError) => `${code} ${String(details['reason'])}`)
}

test('a timeout says whether the lock is held, nested in itself, or out of reach', async () => {
  const program = new Program()
  const { cluster } = program
  const impatient = () => reasonOf(cluster.lock('a', () => 0, { timeoutMs: 500 }))
  const reasons = [cluster.lock('a', impatient)]
  reasons.unshift(reasonOf(cluster.lock('a', () => 0, { timeoutMs: 100 })))
  await program.pass(1000)
  program.intercept = async () => ({ status: NO_LEADER })
  reasons.push(impatient(), reasonOf(cluster.tryLock('a', () => 0)))
  await program.pass(10_000)
  expect(await Promise.all(reasons)).toEqual(
    ['held', 'nested', 'unavailable', 'unavailable'].map((reason) => `TIMEOUT ${reason}`),
  )
})

test.each(['lock', 'tryLock', 'semaphore'] as const)(
  '%s on every request leaves no lease, key, watch, timer or listener, whenever it is cancelled',
  async (call) => {
    const program = new Program()
    const { signal } = new AbortController()
    const acquire = callsOf(program)[call]
    await Promise.all(Array.from({ length: 30 }, () => acquire('a', addListener, { signal })))
    for (const method of ['LeaseGrant', 'Txn', 'Range']) {
      const request = new AbortController()
      program.once(method, (send) => {
        const reply = send()
        request.abort()
        return reply
      })
      outcomeOf(acquire('a', addListener, { signal: request.signal }))
      await program.pass(0)
      expect(request.signal.aborted).toBe(true)
    }
    expect(leftBy(program)).toEqual([0, 0, 0])
    expect(await Array.fromAsync(program.cluster.kv.list())).toEqual([])
    expect(getEventListeners(signal, 'abort')).toEqual([])
  },
)
