// Checks the keys of expiring-keys.ts against a model that follows the log. After each entry, every
// member must have the model's values and deadlines, so a key cannot go before its deadline unless
// the model evicts it. Each write takes effect in at most one entry, between its call and its
// response, and gets the model's result. Each read returns a state from during its call. Together
// this is linearizability.
//
// A healthy leader must delete a key within a second of its deadline, plus the delays of the run's
// disks and links. The cluster time is compared with the true time only if no clock is wrong. Only
// fixed seeds and mutants write disposable keys, under a quota of 48 KiB that makes members
// compact.

import { type RequestBody, TIME_LEVEL } from '../../../../member/src/store/apply/request.ts'
import type { KeyValue } from '../../../../member/src/store/mvcc/store.ts'
import {
  type AppliedEntry,
  CheckFailure,
  type Checker,
  type View,
} from '../../../../member/src/simulator/checkers/checker.ts'
import { EPOCH_MS } from '../../../../member/src/simulator/environment/process.ts'
import type { SimMember } from '../../../../member/src/simulator/member.ts'
import type { Plan } from '../../../../member/src/simulator/plan.ts'

/** No other client writes keys with this prefix. */
export const PREFIX = 'ttl-'
const RANGE = { key: Buffer.from(PREFIX), rangeEnd: Buffer.from('ttl.') }
/** An entry may share a timestamp that is 10 ms old, and clocks round to milliseconds. */
const STAMP_ERROR_MS = 12
/** The share of each disposable class, by its number. */
const SHARES = new Map([
  [1, 1 / 4],
  [2, 1 / 16],
  [3, 1 / 16],
])

export type Write = Extract<RequestBody, { type: 'put' | 'touch' | 'increment' }>

interface KeyState {
  readonly value: number
  /** This is Infinity for a key without a deadline. */
  readonly deadlineMs: number
  readonly disposable: number
  /** The bytes that the key counts against the quota. */
  readonly bytes: number
}

/** The keys are in the order of their last write. */
type Keys = ReadonlyMap<string, KeyState>

interface Call {
  readonly name: string
  readonly calledMs: number
  /** The index of the write's entry. */
  index?: number
  /** The model's result. It is unknown if the entry was first applied without being observed. */
  result?: number
  /** The code of an error which promised that the write would never be applied. */
  rejection?: string
}

export class Deadlines implements Checker {
  readonly name = 'deadlines'
  readonly counts = { expired: 0, touched: 0, incremented: 0, read: 0 }
  readonly evicts: boolean
  evictedCount = 0
  readonly #hasExactClocks: boolean
  readonly #calls = new Map<string, Call>()
  /** The keys after each entry that was observed. */
  readonly #states = new Map<number, Keys>([[0, new Map()]])
  /** The newest index of a state that was loaded before any member was seen to apply its entries. */
  #loadedIndex = 0
  #index = 0
  #timeMs = 0
  #revision = 0

  constructor({ clocksDiffer, faults, evicts = false }: Plan) {
    this.evicts = evicts
    this.#hasExactClocks =
      !clocksDiffer && faults.every(({ action }) => action.type !== 'jumpClock')
  }

  /** The newest index that any member has applied. */
  get index(): number {
    return this.#index
  }

  get #keys(): Keys {
    return this.#states.get(this.#index)!
  }

  /** Returns the keys that still exist although their deadline is at most `timeMs`. */
  dueAt(timeMs: number): string[] {
    return [...this.#keys].filter(([, key]) => key.deadlineMs <= timeMs).map(([name]) => name)
  }

  onState(state: Parameters<NonNullable<Checker['onState']>>[0]): void {
    const { appliedIndex, store, timeMs } = state
    if (appliedIndex <= this.#index) return this.#compare('a loaded state', appliedIndex, store)
    this.#index = this.#loadedIndex = appliedIndex
    this.#timeMs = timeMs
    this.#revision = store.revision
    this.#states.set(appliedIndex, keysOf(store))
  }

  onApplied(member: SimMember, entry: AppliedEntry, view: View): void {
    const { index, decoded, result, stateMachine } = entry
    const request = result?.outcome.type === 'refused' ? undefined : decoded?.request
    const call = isWrite(request) ? this.#calls.get(nameOf(request)) : undefined
    if (call !== undefined) this.#noteEntry(call, index)
    if (index > this.#index) {
      this.#timeMs = decoded?.timeMs || this.#timeMs
      // Below this level an older leader adds no timestamps, and the state has no time.
      const hasTime = stateMachine.level >= TIME_LEVEL
      if (hasTime && (call !== undefined || request?.type === 'expire')) this.#checkTime(call, view)
      const keys = new Map(this.#keys)
      if (request?.type === 'expire') for (const key of this.dueAt(this.#timeMs)) keys.delete(key)
      this.counts.expired += this.#keys.size - keys.size
      if (call !== undefined && isWrite(request)) call.result = this.#write(keys, request)
      this.#evict(keys, entry)
      this.#index = index
      this.#states.set(index, keys)
    }
    this.#compare(member.name, index, stateMachine.store)
  }

  /** Records a call. Returns undefined if an equal write was made before. */
  maybeBegin(write: Write, calledMs: number): Call | undefined {
    const call = { name: nameOf(write), calledMs }
    if (this.#calls.has(call.name)) return undefined
    this.#calls.set(call.name, call)
    return call
  }

  acknowledged({ name, index, result }: Call, received: number): void {
    if (index === undefined) this.#fail(`${name} is acknowledged without an entry`)
    if (result === undefined || result === received) return
    this.#fail(`${name} returns ${received} instead of ${result}`)
  }

  rejected(call: Call, rejection: string): void {
    call.rejection = rejection
    if (call.index !== undefined) this.#noteEntry(call, call.index)
  }

  /** `sinceIndex` is the value of `index` when the read was called. */
  checkRead(key: string, kv: KeyValue | undefined, sinceIndex: number): void {
    if (this.#loadedIndex > sinceIndex) return
    this.counts.read++
    const found = JSON.stringify(kv && stateOf(kv))
    for (let index = sinceIndex; index <= this.#index; index++) {
      const keys = this.#states.get(index)
      if (keys !== undefined && JSON.stringify(keys.get(key)) === found) return
    }
    this.#fail(`a read finds ${key} as ${found}, which it was not since entry ${sinceIndex}`)
  }

  #noteEntry(call: Call, index: number): void {
    const { name, rejection } = call
    if (rejection !== undefined) this.#fail(`${name} got ${rejection} but is entry ${index}`)
    call.index ??= index
    if (call.index !== index) this.#fail(`${name} is applied at ${call.index} and at ${index}`)
  }

  /** While all clocks are right, the time of an entry is a real moment of its call. */
  #checkTime(call: Call | undefined, { nowMs }: View): void {
    const stampMs = this.#timeMs - EPOCH_MS
    const isReal = stampMs >= (call?.calledMs ?? 0) - STAMP_ERROR_MS && stampMs <= nowMs + 1
    if (isReal || !this.#hasExactClocks) return
    this.#fail(`${call?.name ?? 'an expiry'} is applied at ${nowMs} ms with the time ${stampMs} ms`)
  }

  /** Applies a write to the model, and returns the result that its caller must get. */
  #write(keys: Map<string, KeyState>, write: Write): number {
    const key = Buffer.from(write.key).toString()
    const { ttlMs = 0 } = write
    const deadlineMs = ttlMs === 0 ? Infinity : this.#timeMs + ttlMs
    const live = (keys.get(key)?.deadlineMs ?? 0) > this.#timeMs ? keys.get(key) : undefined
    if (write.type !== 'touch') keys.delete(key)
    if (write.type === 'put') {
      keys.set(key, stateOf({ ...write, deadlineMs }))
      return 0
    }
    if (write.type === 'touch') {
      if (live === undefined) return 0
      keys.set(key, { ...live, deadlineMs })
      this.counts.touched++
      return deadlineMs
    }
    const value = (live?.value ?? 0) + write.by
    const keptMs = live?.deadlineMs ?? Infinity
    const counter = { ...write, value: Buffer.from(String(value)) }
    keys.set(key, stateOf({ ...counter, deadlineMs: keptMs === Infinity ? deadlineMs : keptMs }))
    this.counts.incremented++
    return value
  }

  /** Any client's write evicts. The unit tests check the size of the durable keys. */
  #evict(keys: Map<string, KeyState>, { decoded, stateMachine }: AppliedEntry): void {
    const hasWritten = stateMachine.store.revision > this.#revision
    this.#revision = stateMachine.store.revision
    const type = decoded?.request?.type
    if (!hasWritten || (type !== 'put' && type !== 'txn' && type !== 'increment')) return
    for (const [disposable, share] of SHARES) {
      let leftBytes = share * (decoded!.quotaBytes - stateMachine.durableBytes)
      for (const [name, key] of [...keys].toReversed()) {
        if (key.disposable !== disposable) continue
        leftBytes -= key.bytes
        if (leftBytes >= 0) continue
        keys.delete(name)
        this.evictedCount++
      }
    }
  }

  #compare(where: string, index: number, store: AppliedEntry['stateMachine']['store']): void {
    const expected = this.#states.get(index)
    if (expected === undefined) return
    const found = keysOf(store)
    for (const key of new Set([...expected.keys(), ...found.keys()])) {
      const [is, must] = [found.get(key), expected.get(key)]
      if (
        is?.value === must?.value &&
        is?.deadlineMs === must?.deadlineMs &&
        is?.disposable === must?.disposable
      )
        continue
      const what = `${key} as ${JSON.stringify(is)} instead of ${JSON.stringify(must)}`
      this.#fail(`after entry ${index}, ${where} has ${what}`)
    }
  }

  #fail(what: string): never {
    throw new CheckFailure(this.name, what)
  }
}

function isWrite(request: RequestBody | undefined): request is Write {
  return request?.type === 'put' || request?.type === 'touch' || request?.type === 'increment'
}

function nameOf(write: Write): string {
  const name = `${write.type} ${Buffer.from(write.key).toString()} for ${write.ttlMs ?? 0} ms`
  if (write.type === 'touch') return name
  return `${name} with ${write.type === 'put' ? numberIn(write.value) : write.by}`
}

function numberIn(value: Uint8Array): number {
  return Number(Buffer.from(value).toString())
}

function stateOf(kv: Pick<KeyValue, 'key' | 'value' | 'deadlineMs' | 'disposable'>): KeyState {
  const { key, value, deadlineMs = Infinity, disposable = 0 } = kv
  return { value: numberIn(value), deadlineMs, disposable, bytes: 256 + key.length + value.length }
}

function keysOf(store: AppliedEntry['stateMachine']['store']): Keys {
  const found = store.range(RANGE)
  if (!found.ok) throw new Error(`the newest revision is ${found.reason}`)
  const kvs = Array.from({ length: found.kvs.length }, (_, row) => found.kvs.at(row))
  kvs.sort((a, b) => a.modRevision - b.modRevision)
  return new Map(kvs.map((kv) => [Buffer.from(kv.key).toString(), stateOf(kv)]))
}
