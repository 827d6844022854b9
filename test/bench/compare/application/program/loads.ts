// Defines the loads that a program puts on its store, and how their results are checked. Each run
// gets a new load, so a spoiled run leaves nothing that the next one relies on.

import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { WrongResult } from '../../errors.ts'
import { type Call, closedLoop, type Load } from '../closed-loop.ts'
import {
  IN_FLIGHT,
  type LoadName,
  type Share,
  SUBSCRIBERS,
  type Tally,
  VALUE_BYTES,
} from '../protocol.ts'
import type { Store } from './store.ts'

const TTL_SECONDS = 1800
const READ_BACK_KEYS = 200

const newId = () => randomUUID().slice(0, 8)
const wholeLoad = (): Share => ({
  lanes: IN_FLIGHT,
  prefix: 'key/',
  counterKey: `counter/${newId()}`,
})
const valueOf = (text: string) => text.padEnd(VALUE_BYTES, '.')

function expectSame(what: string, actual: unknown, expected: unknown): void {
  if (actual === expected) return
  throw new WrongResult(`${what} is ${String(actual)} instead of ${String(expected)}`)
}

/** Each lane has its own keys, so the writes to a key have a known order. */
function keyIndex(keyCount: number, lanes: number, lane: number, step: number): number {
  return lane + lanes * (step % Math.ceil((keyCount - lane) / lanes))
}

function writes(store: Store, keyCount: number, { lanes, prefix } = wholeLoad()) {
  const id = newId()
  const keys = Array.from({ length: keyCount }, (_, i) => `${prefix}${i}`)
  const values = Array.from<string | undefined>({ length: keyCount })
  const call: Call = async (lane, step) => {
    const i = keyIndex(keyCount, lanes, lane, step)
    const value = valueOf(`${id} ${lane} ${step}`)
    await store.put(keys[i]!, value, TTL_SECONDS)
    values[i] = value
  }
  const check = async () => {
    for (let i = 0; i < keyCount; i += Math.ceil(keyCount / READ_BACK_KEYS)) {
      if (values[i] === undefined) continue
      expectSame(keys[i]!, await store.get(keys[i]!), values[i])
      if ((await store.remainingMs(keys[i]!)) === undefined)
        throw new WrongResult(`${keys[i]} does not expire`)
    }
  }
  return { keys, values, call, check }
}

async function reads(store: Store, keyCount: number, share = wholeLoad()) {
  const { lanes } = share
  const { keys, values, call: write, check } = writes(store, keyCount, share)
  await closedLoop(write, { steps: Math.ceil(keyCount / lanes), lanes })
  return {
    keys,
    values,
    async call(lane: number, step: number) {
      const i = keyIndex(keyCount, lanes, lane, step)
      expectSame(keys[i]!, await store.get(keys[i]!), values[i])
    },
    check,
  }
}

/** Reads from memory never wait, so one loop makes them, and yields after each pass over the keys. */
async function mirror(store: Store, keyCount: number): Promise<Load> {
  const { keys, values, ...remote } = await reads(store, keyCount)
  const copy = await store.localCopy('key/')
  if (copy === undefined) return remote
  const call = async () => {
    for (let i = 0; i < keyCount; i++) {
      const found = copy.get(keys[i]!)
      expectSame(keys[i]!, typeof found === 'object' ? await found : found, values[i])
    }
    await nextTurn()
  }
  // The first pass fills a cache.
  await call()
  const run = async (seconds: number) => {
    const startMs = performance.now()
    let calls = 0
    for (; performance.now() - startMs < 1000 * seconds; calls += keyCount) await call()
    return { calls, seconds: (performance.now() - startMs) / 1000 }
  }
  return { call, run, check: remote.check, close: async () => copy.close() }
}

export function checkCounter(tallies: readonly Tally[]): void {
  const count = tallies.reduce((total, tally) => total + tally.count, 0)
  const sum = tallies.reduce((total, tally) => total + tally.sum, 0)
  for (const { stored } of tallies) expectSame('the counter', stored, count)
  expectSame('the sum of the returned counts', sum, (count * (count + 1)) / 2)
}

function counter(store: Store, _keyCount: number, { counterKey: key } = wholeLoad()): Load {
  let count = 0
  let sum = 0
  const tally = async () => ({ count, sum, stored: Number(await store.get(key)) })
  return {
    async call() {
      const value = await store.increment(key)
      count++
      sum += value
    },
    tally,
    check: async () => checkCounter([await tally()]),
  }
}

/** A call ends when every subscriber has its message, so the publisher cannot outrun them. */
async function messages(store: Store): Promise<Load> {
  const topic = newId()
  const inFlight = new Map<number, { text: string; missing: number; resolve(): void }>()
  let published = 0
  const failures: unknown[] = []
  const fail = (error: unknown) => {
    if (failures.length === 0) failures.push(error)
    for (const message of inFlight.values()) message.resolve()
  }
  const subscribe = () => {
    let next = 0
    return store.subscribe(topic, (text) => {
      const message = inFlight.get(next)
      if (message?.text !== text) {
        fail(new WrongResult(`a subscriber got ${text} instead of message ${next}`))
      } else if (--message.missing === 0) {
        inFlight.delete(next)
        message.resolve()
      }
      next++
    })
  }
  const ends = await Promise.all(Array.from({ length: SUBSCRIBERS }, subscribe))
  return {
    async call() {
      if (failures.length > 0) throw failures[0]
      const text = valueOf(String(published))
      const { promise, resolve } = Promise.withResolvers<void>()
      inFlight.set(published++, { text, missing: SUBSCRIBERS, resolve })
      await Promise.all([store.publish(topic, text).catch(fail), promise])
      if (failures.length > 0) throw failures[0]
    },
    async check() {
      if (failures.length > 0) throw failures[0]
    },
    close: async () => {
      await Promise.all(ends.map((end) => end()))
    },
  }
}

export const LOADS: Record<
  LoadName,
  (store: Store, keyCount: number, share?: Share) => Load | Promise<Load>
> = {
  writes,
  reads,
  counter,
  messages,
  mirror,
  jobs: async (store) => (await import('./jobs.ts')).jobs(await store.useForJobs()),
}
