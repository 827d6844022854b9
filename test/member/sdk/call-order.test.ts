// Tests that calls keep their order without being awaited, with batches and without.

import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { KeyOrder } from '../../../member/src/client/key-order.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, Program } from './program.ts'

/** Returns a program whose requests overtake each other. */
function shuffled(level: number, seed = 1) {
  const program = new Program(new ApplyingMember({ level }))
  const prng = new SeededPrng(seed)
  program.intercept = async (_method, send) => {
    for (let turns = prng.next(6); turns > 0; turns--) await setImmediate()
    return send()
  }
  return { program, prng, kv: program.cluster.kv }
}

describe.each([2, 3, 4])('at feature level %i', (level) => {
  test.each([1, 2, 3])('random calls have the results of awaited ones (seed %i)', async (seed) => {
    const run = async (isAwaited: boolean): Promise<unknown[]> => {
      const { kv } = shuffled(level, seed)
      const prng = new SeededPrng(seed)
      const results: Promise<unknown>[] = []
      for (let i = 0; i < 400; i++) {
        const key = `${prng.next(2)}/${prng.next(2)}`
        const prefix = key.slice(0, 1 + prng.next(3))
        const calls = [
          () => kv.put(key, i).then(() => 'put'),
          () => kv.put(key, i, { ttlSeconds: 9 }).then(() => 'put'),
          () => kv.get(key).then(({ value }) => value),
          () => kv.increment(key, { by: i }).then(({ value }) => value),
          () => kv.touch(key, { ttlSeconds: 9 + i }).then(Boolean),
          () => kv.delete(key).then(({ count }) => count),
          () => kv.expiry(key).then((expiry) => expiry?.remainingMs),
          () => kv.delete({ prefix }).then(({ count }) => count),
          () => Array.fromAsync(kv.list({ prefix }), ({ value }) => value),
        ]
        results.push(calls[prng.next(i % 3 === 0 ? 9 : 6)]!())
        if (isAwaited) await results.at(-1)
        else if (i % 50 === 0) await setImmediate()
      }
      return Promise.all(results)
    }
    expect(await run(false)).toEqual(await run(true))
  })

  test.each(['returns', 'throws'])(
    'a transaction that %s sees earlier writes of all its keys',
    async (ending) => {
      const { program, kv } = shuffled(level)
      const slow = Promise.withResolvers<void>()
      program.once('Batch', (send) => slow.promise.then(send))
      void kv.put('b', 'new')
      const read = kv.transaction(async (t) => {
        await t.get('a')
        slow.resolve()
        const { value } = await t.get('b')
        if (value === undefined && ending === 'throws') throw new Error('missing')
        await Promise.all(Array.from({ length: 200 }, (_, i) => t.get(`${i}`)))
        return value
      })
      expect(await read).toBe('new')
    },
  )

  test('a lock outlasts the writes under it that were not awaited', async () => {
    const { program, kv } = shuffled(level)
    await program.cluster.lock('l', (held) => {
      for (let i = 1; i <= 20; i++) outcomeOf(held.kv.put('a', i))
    })
    expect((await kv.get('a')).value).toBe('20')
  })

  test('a waiting call keeps its timeout and signal, and holds up no other key', async () => {
    const program = new Program(new ApplyingMember({ level }))
    const { kv } = program.cluster
    const [slow, aborter] = [Promise.withResolvers<void>(), new AbortController()]
    program.once('Batch', (send) => slow.promise.then(send))
    void kv.put('a', 'first')
    await setImmediate()
    const late = outcomeOf(kv.put('a', 'late', { timeoutMs: 100 }))
    const aborted = outcomeOf(kv.delete('a', { signal: aborter.signal }))
    const read = kv.get('a')
    await kv.put('b', '')
    aborter.abort('enough')
    await program.pass(100)
    expect([late.error, aborted.error]).toEqual(['TIMEOUT', 'enough'])
    slow.resolve()
    expect((await read).value).toBe('first')
  })

  test('a read follows a write that waits for a watch to start', async () => {
    const { program, kv } = shuffled(level)
    const hold = program.rpc.holdWrites()
    void kv.put('a', 'new')
    const read = kv.get('a')
    await program.pass(1000)
    expect(program.member.store.revision).toBe(1)
    hold.release()
    expect((await read).value).toBe('new')
  })

  test('close completes the earlier writes, and does not wait for later ones', async () => {
    const { program, kv } = shuffled(level)
    const writes = [
      ...[1, 2, 3].map((i) => kv.put('a', i)),
      kv.transaction(async (t) => t.put('b', (await t.get('a')).value!)),
      program.cluster.publish('topic', ''),
    ]
    const again = (): Promise<unknown> => kv.put('loop', '').then(again)
    outcomeOf(again())
    await Promise.all([program.cluster.close(), ...writes])
    expect((await new Program(program.member).cluster.kv.get('b')).value).toBe('3')
  })

  test('close reports the writes that it gives up', async () => {
    const { program, kv } = shuffled(level)
    const warnings: string[] = []
    program.rpc.warn = (_key, message) => void warnings.push(message)
    program.intercept = async () => ({ ...LOST, isUnsent: true })
    const outcomes = [1, 2, 3].map((i) => outcomeOf(kv.put('a', i)))
    await Promise.all([program.cluster.close(), program.pass(3500)])
    expect(outcomes).toEqual([1, 2, 3].map(() => ({ error: 'SHUTTING_DOWN' })))
    expect(warnings).toEqual([expect.stringMatching(/gave up on writes .*at most 3/)])
  })
})

test('without batches, equal increments of a key share a round trip', async () => {
  const program = new Program(new ApplyingMember({ level: 3 }))
  let sentCount = 0
  program.intercept = (method, send) =>
    method === 'Increment'
      ? new Promise(() => {
          sentCount++
        })
      : send()
  for (let i = 0; i < 50; i++) void program.cluster.kv.increment('a')
  await setImmediate()
  expect(sentCount).toBe(50)
})

test('with any number of prefixes in use, a call is blocked exactly if an earlier one conflicts', () => {
  const order = new KeyOrder<number>(() => undefined)
  const prng = new SeededPrng(1)
  const open: ReturnType<typeof order.add>[] = []
  for (let i = 0; i < 3000; i++) {
    const key = Buffer.from(String(prng.next(prng.next(50) === 0 ? 100 : 3000)))
    const ranges = [prng.next(2) === 0 ? { key } : { key, rangeEnd: key }]
    const place = order.add(i, prng.next(2) === 0 ? { reads: ranges } : { writes: ranges })
    const a = place.spans[0]!
    const covers = (x: typeof a, y: typeof a) =>
      x.isPrefix ? y.name.startsWith(x.name) : x.name === y.name
    const conflicts = open.some(
      ({ spans: [b] }) => (a.isWrite || b!.isWrite) && (covers(a, b!) || covers(b!, a)),
    )
    expect(place.blockedCount > 0).toBe(conflicts)
    if (open.push(place) > 300) order.remove(open.shift()!)
  }
})
