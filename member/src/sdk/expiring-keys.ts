// Sends the calls that involve deadlines and counters. A server that lacks them (etcd, an older
// member, or a cluster below feature level 3) refuses them without any effect, and lease-fallback.ts
// then takes over. Nothing is remembered, so the first call after a finalize uses deadlines.

import type { RpcClient } from '../client/rpc-client.ts'
import type { CallOptions } from '../client/channel.ts'
import type { KeyRange } from '../client/key-order.ts'
import { DEADLINES, EXPIRING_PUT, EXPIRING_TXN, INCREMENT, TOUCH, TXN } from '../client/methods.ts'
import { type DisposableName, disposableNumber } from '../wire/disposable.ts'
import { type Fence, newDeadlinesRequest } from '../wire/keys.gen.ts'
import {
  newTxnRequest,
  type PutRequest,
  type TxnRequest,
  type TxnResponse,
} from '../wire/kv.gen.ts'
import type { LockOwnership } from './compares.ts'
import { type Expiry, expiryOf, type Incremented } from './expiry.ts'
import { type Increment, LeaseFallback } from './lease-fallback.ts'
import { CallTimeout } from './call-timeout.ts'
import { SpaceGuard } from './space-guard.ts'

export interface Lifetime {
  readonly ttlSeconds: number | undefined
  readonly disposable?: DisposableName | undefined
}

/** The lifetime of each put whose key expires or may be evicted. */
export type Lifetimes = ReadonlyMap<PutRequest, Lifetime>

export class ExpiringKeys {
  readonly #rpc: RpcClient
  readonly #fence: Fence | undefined
  /** Writes under a lock read its key, so the end of the lock can wait for them. */
  readonly #reads: readonly KeyRange[] | undefined
  readonly #fallback: LeaseFallback
  readonly #guard: SpaceGuard

  constructor(rpc: RpcClient, ownership: LockOwnership | undefined) {
    this.#rpc = rpc
    this.#fence = ownership && { key: ownership.key, createRevision: ownership.token }
    this.#reads = ownership && [ownership]
    this.#fallback = new LeaseFallback(rpc, ownership)
    this.#guard = new SpaceGuard(rpc)
  }

  /** Commits a transaction whose puts are all directly in its success branch. */
  commit(
    txn: TxnRequest,
    {
      lifetimes,
      writes,
    }: { readonly lifetimes: Lifetimes | undefined; readonly writes: readonly KeyRange[] },
    options: CallOptions,
  ): Promise<TxnResponse> {
    const { queue } = this.#rpc
    const reads = txn.compare
    const puts: PutRequest[] = []
    for (const { request } of txn.success)
      if (request?.type === 'requestPut') puts.push(request.value)
    if (lifetimes === undefined || !puts.some((put) => lifetimes.has(put))) {
      return queue.call({ method: TXN, request: txn, reads, writes }, options)
    }
    const expiries = puts.map((put) => {
      const { ttlSeconds = 0, disposable } = lifetimes.get(put) ?? {}
      return { ttlMs: 1000 * ttlSeconds, deadlineMs: 0, disposable: disposableNumber(disposable) }
    })
    const fallback = (rest: CallOptions) => this.#commitWithLeases(txn, lifetimes, rest)
    const request = { txn, expiries }
    return queue.call({ method: EXPIRING_TXN, request, reads, writes, fallback }, options)
  }

  /** Writes a key without any condition or lock. */
  put(
    put: PutRequest,
    lifetime: Lifetime,
    options: CallOptions,
  ): Promise<Pick<TxnResponse, 'header'>> {
    const { key, value } = put
    const ttlMs = 1000 * (lifetime.ttlSeconds ?? 0)
    const request = {
      key,
      value,
      ttlMs,
      deadlineMs: 0,
      disposable: disposableNumber(lifetime.disposable),
    }
    const fallback = (rest: CallOptions) => {
      const txn = newTxnRequest({ success: [{ request: { type: 'requestPut', value: put } }] })
      return this.#commitWithLeases(txn, new Map([[put, lifetime]]), rest)
    }
    return this.#rpc.queue.call({ method: EXPIRING_PUT, request, writes: [put], fallback }, options)
  }

  async #commitWithLeases(txn: TxnRequest, lifetimes: Lifetimes, options: CallOptions) {
    const timeout = new CallTimeout(this.#rpc, options)
    for (const [{ key, value }, { disposable }] of lifetimes) {
      if (disposable !== undefined) await this.#guard.admit(key.length + value.length, timeout)
    }
    return this.#fallback.commit(txn, lifetimes, timeout)
  }

  async touch(
    key: Uint8Array,
    ttlSeconds: number,
    options: CallOptions,
  ): Promise<Expiry | undefined> {
    const request = { key, ttlMs: 1000 * ttlSeconds, fence: this.#fence }
    const timeout = new CallTimeout(this.#rpc, options)
    const fallback = (rest: CallOptions) =>
      this.#fallback.touch(key, ttlSeconds, new CallTimeout(this.#rpc, rest))
    const call = { method: TOUCH, request, reads: this.#reads, writes: [request], fallback }
    const done = await this.#rpc.queue.call(call, options)
    if (done === undefined) return undefined
    if ('timeMs' in done) return expiryOf(done.deadlineMs, done.timeMs)
    await this.#rpc.afterWrite?.(call.writes, done.revision, timeout.extended().call)
    return done.expiry
  }

  async increment(increment: Increment & Lifetime, options: CallOptions): Promise<Incremented> {
    const { key, by, ttlSeconds = 0 } = increment
    const disposable = disposableNumber(increment.disposable)
    const request = { key, by, ttlMs: 1000 * ttlSeconds, fence: this.#fence, disposable }
    const timeout = new CallTimeout(this.#rpc, options)
    const fallback = async (rest: CallOptions): Promise<Incremented> => {
      const left = new CallTimeout(this.#rpc, rest)
      if (disposable !== 0) await this.#guard.admit(key.length, left)
      return this.#fallback.increment(increment, left)
    }
    const call = { method: INCREMENT, request, reads: this.#reads, writes: [request], fallback }
    let done = await this.#rpc.queue.call(call, options)
    if ('timeMs' in done) {
      const { value, header, deadlineMs, timeMs, lease } = done
      let expiry = expiryOf(deadlineMs, timeMs)
      if (lease !== 0n) expiry ??= await this.#fallback.expiryAfterWrite(lease, timeout.extended())
      done = { value, revision: header?.revision ?? 0, expiry }
    }
    const { afterWrite } = this.#rpc
    if (afterWrite !== undefined)
      await afterWrite(call.writes, done.revision, timeout.extended().call)
    return done
  }

  async expiry(key: Uint8Array, options: CallOptions): Promise<Expiry | undefined> {
    const request = newDeadlinesRequest({ key })
    const timeout = new CallTimeout(this.#rpc, options)
    const fallback = (rest: CallOptions) =>
      this.#fallback.expiry(key, new CallTimeout(this.#rpc, rest))
    const call = { method: DEADLINES, request, reads: [request], fallback }
    const found = await this.#rpc.queue.call(call, options)
    if (found === undefined || !('timeMs' in found)) return found
    const { deadlineMs = 0, lease = 0n } = found.keys[0] ?? {}
    const expiry = expiryOf(deadlineMs, found.timeMs)
    return expiry ?? this.#fallback.expiryOfLease(lease, timeout.extended())
  }
}
