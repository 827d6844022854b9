// Tests that the loads of `make bench ONLY=app` notice wrong results, and that durable Redis is
// never credited with a write before its fsync.

import { describe, expect, test } from 'vitest'
import { closedLoop } from '../compare/application/closed-loop.ts'
import { DurableWrites } from '../compare/application/program/durable-writes.ts'
import { LOADS } from '../compare/application/program/loads.ts'
import type { Store } from '../compare/application/program/store.ts'
import type { LoadName } from '../compare/application/protocol.ts'
import { SpoiledRun, WrongResult } from '../compare/errors.ts'

function memoryStore(): Store {
  const values = new Map<string, string>()
  const subscribers: ((message: string) => void)[] = []
  return {
    put: async (key, value) => values.set(key, value),
    get: async (key) => values.get(key),
    async increment(key) {
      const count = Number(values.get(key) ?? 0) + 1
      values.set(key, String(count))
      return count
    },
    remainingMs: async () => 1000,
    publish: async (_topic, message) => subscribers.map((deliver) => deliver(message)),
    async subscribe(_topic, onMessage) {
      subscribers.push(onMessage)
      return async () => {}
    },
    localCopy: async () => ({ get: (key) => values.get(key), close() {} }),
    useForJobs: () => Promise.reject(new Error('jobs need a server')),
    expressStores: () => Promise.reject(new Error('the loads need no stores for Express')),
  }
}

async function run(name: LoadName, store: Store): Promise<number> {
  const load = await LOADS[name](store, 100)
  const { calls } = await closedLoop(load.call, { steps: 3 })
  await load.check()
  return calls
}

describe('a load', () => {
  test.each<[LoadName, string, (store: Store) => Partial<Store>]>([
    ['writes', 'a lost write', () => ({ put: async () => {} })],
    ['writes', 'a key that does not expire', () => ({ remainingMs: async () => undefined })],
    ['reads', 'the value of another key', (store) => ({ get: () => store.get('key/0') })],
    ['mirror', 'a stale copy', () => ({ localCopy: async () => ({ get: () => '', close() {} }) })],
    ['counter', 'a lost increment', () => ({ get: async () => '191' })],
    [
      'counter',
      'a count that is returned twice',
      (store) => ({ increment: async (key) => Math.max(2, await store.increment(key)) }),
    ],
    [
      'messages',
      'a message that arrives twice',
      (store) => ({ publish: (...args) => Promise.all([1, 2].map(() => store.publish(...args))) }),
    ],
  ])('of %s rejects %s', async (name, _fault, breakStore) => {
    expect(await run(name, memoryStore())).toBe(192)
    const store = memoryStore()
    await expect(run(name, { ...store, ...breakStore(store) })).rejects.toThrow(WrongResult)
  })

  test('is spoiled by a failed call', async () => {
    const store = { ...memoryStore(), increment: () => Promise.reject(new Error('a timeout')) }
    await expect(run('counter', store)).rejects.toThrow(SpoiledRun)
  })
})

test('the writes of one turn share one WAITAOF, and fail if it reports no replica', async () => {
  const sent: string[] = []
  const replies = [
    [1, 2],
    [1, 0],
  ]
  const durable = new DurableWrites(async () => sent.push('waitaof') && replies.shift())
  const write = (name: string) => durable.write(async () => sent.push(name) && name)
  expect(await Promise.all([write('a'), write('b')])).toEqual(['a', 'b'])
  await expect(write('c')).rejects.toThrow('WAITAOF reported 1 primaries and 0 replicas')
  expect(sent).toEqual(['a', 'b', 'waitaof', 'c', 'waitaof'])
})
