// The client of large-store.ts. It writes values of 4 KiB over gRPC, compacts the history, and
// counts the acknowledged writes. Any failed call ends the run.

import { randomBytes, randomInt } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { EtcdClient } from '../system/etcd-api/support/etcd-client.ts'
import { put } from '../system/etcd-api/support/operations.ts'
import { inParallel } from '../support/in-parallel.ts'
import type { MemberProcess } from '../support/process-cluster.ts'

export const VALUE_BYTES = 4096
const PUTS_PER_TXN = 16
const TXNS_IN_FLIGHT = 8
const STEADY_WRITERS = 50
const COMPACTION_INTERVAL_MS = 10_000
/** Fast writes also cause a compaction whenever they have replaced this share of the data. */
const COMPACTION_SHARE = 1 / 8

interface LoadOptions {
  readonly keyCount: number
  /** Overwrites choose at random among this many of the newest keys. */
  readonly hotKeyCount: number
  readonly putsPerSecond: number
}

export function connect({ clientPort }: MemberProcess): EtcdClient & Disposable {
  const client = new EtcdClient(`http://127.0.0.1:${clientPort}`)
  return Object.assign(client, { [Symbol.dispose]: () => client.close() })
}

export class LargeStoreLoad {
  readonly #options: LoadOptions
  readonly #random = randomBytes(1024 * 1024)
  #revision = 1
  /** There is no history to compact before this is set. */
  #isFilled = false
  #compactedAtMs = performance.now()
  #putsSinceCompaction = 0
  #putCount = 0
  #slowestMs = 0

  constructor(options: LoadOptions) {
    this.#options = options
  }

  /** The revision that all acknowledged writes add up to. */
  get revision(): number {
    return this.#revision
  }

  /** Returns the figures since the last call. */
  takeFigures(): { readonly putCount: number; readonly slowestMs: number } {
    const figures = { putCount: this.#putCount, slowestMs: this.#slowestMs }
    this.#putCount = 0
    this.#slowestMs = 0
    return figures
  }

  /** Writes every key once, as fast as the member accepts them. */
  async fill(member: MemberProcess): Promise<void> {
    let next = 0
    await this.#inTransactions(member, this.#options.keyCount, () =>
      Array.from({ length: PUTS_PER_TXN }, () => next++),
    )
    this.#isFilled = true
  }

  /** Makes `count` overwrites, as fast as the member accepts them. */
  overwrite(member: MemberProcess, count: number): Promise<void> {
    return this.#inTransactions(member, count, () => {
      const keys = new Set<number>()
      while (keys.size < PUTS_PER_TXN) keys.add(this.#hotKey())
      return [...keys]
    })
  }

  /** Sends single puts at a steady rate for as long as `action` takes. */
  async during(member: MemberProcess, action: () => Promise<unknown>): Promise<void> {
    using client = connect(member)
    const periodMs = (1000 * STEADY_WRITERS) / this.#options.putsPerSecond
    const done = new AbortController()
    const write = async (): Promise<void> => {
      for (let dueMs = performance.now(); !done.signal.aborted; dueMs += periodMs) {
        const waitMs = dueMs - performance.now()
        if (waitMs > 0) await sleep(waitMs)
        await this.#write(client, [this.#hotKey()])
      }
    }
    const writers = Array.from({ length: STEADY_WRITERS }, write)
    await Promise.all([action().finally(() => done.abort()), ...writers])
  }

  async #inTransactions(
    member: MemberProcess,
    putCount: number,
    keys: () => number[],
  ): Promise<void> {
    using client = connect(member)
    const count = Math.ceil(putCount / PUTS_PER_TXN)
    await inParallel({ count, atOnce: TXNS_IN_FLIGHT }, () => this.#write(client, keys()))
  }

  #hotKey(): number {
    return this.#options.keyCount - 1 - randomInt(this.#options.hotKeyCount)
  }

  async #write(client: EtcdClient, keys: readonly number[]): Promise<void> {
    const puts = keys.map((key) => {
      const at = randomInt(this.#random.length - VALUE_BYTES)
      return {
        key: Buffer.from(`/objects/${key}`),
        value: this.#random.subarray(at, at + VALUE_BYTES),
      }
    })
    const startMs = performance.now()
    await (puts.length === 1 ? client.put(puts[0]!) : client.txn({ success: puts.map(put) }))
    const endMs = performance.now()
    this.#slowestMs = Math.max(this.#slowestMs, endMs - startMs)
    this.#revision++
    this.#putCount += keys.length
    if (!this.#isFilled) return
    this.#putsSinceCompaction += keys.length
    const isDue =
      endMs - this.#compactedAtMs >= COMPACTION_INTERVAL_MS ||
      this.#putsSinceCompaction >= this.#options.keyCount * COMPACTION_SHARE
    if (!isDue) return
    this.#compactedAtMs = endMs
    this.#putsSinceCompaction = 0
    await client.compact(this.#revision)
  }
}
