// Sends the calls that involve deadlines and counters. A server that lacks them (etcd, an older
// member, or a cluster below feature level 3) refuses them without any effect, and lease-fallback.ts
// then takes over. Nothing is remembered, so the first call after a finalize uses deadlines.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Caller } from '../client/caller.ts'
import type { CallOptions } from '../client/channel.ts'
import { DEADLINES, EXPIRING_TXN, INCREMENT, TOUCH, TXN } from '../client/methods.ts'
import { type Fence, newDeadlinesRequest } from '../wire/keys.gen.ts'
import type { PutRequest, TxnRequest, TxnResponse } from '../wire/kv.gen.ts'
import type { LockOwnership } from './compares.ts'
import { type Expiry, expiryOf, type Incremented } from './expiry.ts'
import { type Increment, LeaseFallback, type WriteIf } from './lease-fallback.ts'
import { Deadline } from './membership.ts'

/** The TTL in seconds of each put that has one. */
export type Ttls = ReadonlyMap<PutRequest, number>

export class ExpiringKeys {
  readonly #caller: Caller
  readonly #fence: Fence | undefined
  readonly #fallback: LeaseFallback

  constructor(caller: Caller, ownership: LockOwnership | undefined, writeIf: WriteIf) {
    this.#caller = caller
    this.#fence = ownership && { key: ownership.key, createRevision: ownership.token }
    this.#fallback = new LeaseFallback(caller, writeIf)
  }

  /** Commits a transaction whose puts are all directly in its success branch. */
  commit(txn: TxnRequest, ttls: Ttls | undefined, options: CallOptions): Promise<TxnResponse> {
    if (ttls === undefined) return this.#caller.call(TXN, txn, options)
    const expiries = txn.success.flatMap(({ request }) =>
      request?.type === 'requestPut'
        ? [{ ttlMs: 1000 * (ttls.get(request.value) ?? 0), deadlineMs: 0 }]
        : [],
    )
    if (expiries.every(({ ttlMs }) => ttlMs === 0)) return this.#caller.call(TXN, txn, options)
    return this.#orFallback(
      options,
      () => this.#caller.call(EXPIRING_TXN, { txn, expiries }, options),
      (deadline) => this.#fallback.commit(txn, ttls, deadline),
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

  increment(increment: Increment, options: CallOptions): Promise<Incremented> {
    const { key, by, ttlSeconds = 0 } = increment
    const request = { key, by, ttlMs: 1000 * ttlSeconds, fence: this.#fence }
    return this.#orFallback(
      options,
      async (deadline) => {
        const response = await this.#caller.call(INCREMENT, request, options)
        const { value, header, deadlineMs, timeMs, lease } = response
        const expiry =
          expiryOf(deadlineMs, timeMs) ?? (await this.#fallback.expiryAfterWrite(lease, deadline))
        return { value, revision: header?.revision ?? 0, expiry }
      },
      (deadline) => this.#fallback.increment(increment, deadline),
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
