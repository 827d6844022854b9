// Sends the calls that involve deadlines and counters. A server that lacks them (etcd, an older
// member, or a cluster below feature level 3) refuses them without any effect, and lease-fallback.ts
// then takes over. Nothing is remembered, so the first call after a finalize uses deadlines.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Caller } from '../client/caller.ts'
import type { CallOptions } from '../client/channel.ts'
import { DEADLINES, EXPIRING_TXN, INCREMENT, TOUCH, TXN } from '../client/methods.ts'
import { type DisposableName, disposableNumber } from '../wire/disposable.ts'
import { type Fence, newDeadlinesRequest } from '../wire/keys.gen.ts'
import type { PutRequest, TxnRequest, TxnResponse } from '../wire/kv.gen.ts'
import type { LockOwnership } from './compares.ts'
import { type Expiry, expiryOf, type Incremented } from './expiry.ts'
import { type Increment, LeaseFallback, type WriteIf } from './lease-fallback.ts'
import { Deadline } from './membership.ts'
import { SpaceGuard } from './space-guard.ts'

export interface Lifetime {
  readonly ttlSeconds: number | undefined
  readonly disposable?: DisposableName | undefined
}

/** The lifetime of each put whose key expires or may be evicted. */
export type Lifetimes = ReadonlyMap<PutRequest, Lifetime>

export class ExpiringKeys {
  readonly #caller: Caller
  readonly #fence: Fence | undefined
  readonly #fallback: LeaseFallback
  readonly #guard: SpaceGuard

  constructor(caller: Caller, ownership: LockOwnership | undefined, writeIf: WriteIf) {
    this.#caller = caller
    this.#fence = ownership && { key: ownership.key, createRevision: ownership.token }
    this.#fallback = new LeaseFallback(caller, writeIf)
    this.#guard = new SpaceGuard(caller)
  }

  /** Commits a transaction whose puts are all directly in its success branch. */
  commit(
    txn: TxnRequest,
    lifetimes: Lifetimes | undefined,
    options: CallOptions,
  ): Promise<TxnResponse> {
    if (lifetimes === undefined) return this.#caller.call(TXN, txn, options)
    const puts = txn.success.flatMap(({ request }) =>
      request?.type === 'requestPut' ? [request.value] : [],
    )
    if (!puts.some((put) => lifetimes.has(put))) return this.#caller.call(TXN, txn, options)
    const expiries = puts.map((put) => {
      const { ttlSeconds = 0, disposable } = lifetimes.get(put) ?? {}
      return { ttlMs: 1000 * ttlSeconds, deadlineMs: 0, disposable: disposableNumber(disposable) }
    })
    return this.#orFallback(
      options,
      () => this.#caller.call(EXPIRING_TXN, { txn, expiries }, options),
      async (deadline) => {
        for (const [{ key, value }, { disposable }] of lifetimes) {
          if (disposable !== undefined) await this.#guard.admit(key.length + value.length, deadline)
        }
        return this.#fallback.commit(txn, lifetimes, deadline)
      },
    )
  }

  touch(key: Uint8Array, ttlSeconds: number, options: CallOptions): Promise<Expiry | undefined> {
    const request = { key, ttlMs: 1000 * ttlSeconds, fence: this.#fence }
    return this.#orFallback(
      options,
      async () => {
        const { deadlineMs, timeMs } = await this.#caller.call(TOUCH, request, options)
        return expiryOf(deadlineMs, timeMs)
      },
      (deadline) => this.#fallback.touch(key, ttlSeconds, deadline),
    )
  }

  increment(increment: Increment & Lifetime, options: CallOptions): Promise<Incremented> {
    const { key, by, ttlSeconds = 0 } = increment
    const disposable = disposableNumber(increment.disposable)
    const request = { key, by, ttlMs: 1000 * ttlSeconds, fence: this.#fence, disposable }
    return this.#orFallback(
      options,
      async (deadline) => {
        const response = await this.#caller.call(INCREMENT, request, options)
        const { value, header, deadlineMs, timeMs, lease } = response
        const expiry =
          expiryOf(deadlineMs, timeMs) ?? (await this.#fallback.expiryAfterWrite(lease, deadline))
        return { value, revision: header?.revision ?? 0, expiry }
      },
      async (deadline) => {
        if (disposable !== 0) await this.#guard.admit(key.length, deadline)
        return this.#fallback.increment(increment, deadline)
      },
    )
  }

  expiry(key: Uint8Array, options: CallOptions): Promise<Expiry | undefined> {
    return this.#orFallback(
      options,
      async (deadline) => {
        const request = newDeadlinesRequest({ key })
        const { keys, timeMs } = await this.#caller.call(DEADLINES, request, options)
        const { deadlineMs = 0, lease = 0n } = keys[0] ?? {}
        return expiryOf(deadlineMs, timeMs) ?? this.#fallback.expiryOfLease(lease, deadline)
      },
      (deadline) => this.#fallback.expiry(key, deadline),
    )
  }

  /** Both attempts together keep to the timeout of `options`. */
  async #orFallback<T>(
    options: CallOptions,
    attempt: (deadline: Deadline) => Promise<T>,
    fallback: (deadline: Deadline) => Promise<T>,
  ): Promise<T> {
    const deadline = new Deadline(this.#caller, options)
    try {
      return await attempt(deadline)
    } catch (error) {
      if (!(error instanceof RaftbaseError) || error.code !== 'LEVEL_UNSUPPORTED') throw error
      return fallback(deadline)
    }
  }
}
