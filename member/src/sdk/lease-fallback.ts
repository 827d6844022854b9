// Imitates deadlines and counters with leases and transactions, for servers that lack them. The
// writes of one second that have the same TTL share a lease, so the number of leases does not grow
// with the rate of writes. That lease lasts a second longer, so that no key expires early.

import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { Caller, SharedLease } from '../client/caller.ts'
import { LEASE_GRANT, RANGE, TIME_TO_LIVE, TXN } from '../client/methods.ts'
import {
  type Compare,
  newPutRequest,
  newRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
} from '../wire/kv.gen.ts'
import { newLeaseTimeToLiveRequest } from '../wire/lease.gen.ts'
import { addToCounter, COUNTER_REFUSALS } from '../wire/counter.ts'
import { exists, fenced, type LockOwnership, mustHaveHeld, unchanged } from './compares.ts'
import { type Expiry, type Incremented, TTL_SECONDS_MAX } from './expiry.ts'
import type { Deadline } from './membership.ts'

const SHARED_SECONDS = 1
/** After a conflict, an increment pauses for a random time below a limit that doubles up to this. */
const PAUSE_MS_MAX = 500

export interface Increment {
  readonly key: Uint8Array
  readonly by: number
  readonly ttlSeconds: number | undefined
}

export class LeaseFallback {
  readonly #caller: Caller
  readonly #ownership: LockOwnership | undefined

  constructor(caller: Caller, ownership: LockOwnership | undefined) {
    this.#caller = caller
    this.#ownership = ownership
  }

  async commit(
    txn: TxnRequest,
    lifetimes: ReadonlyMap<PutRequest, Pick<Increment, 'ttlSeconds'>>,
    deadline: Deadline,
  ): Promise<TxnResponse> {
    const success: RequestOp[] = []
    for (const op of txn.success) {
      const put = op.request?.type === 'requestPut' ? op.request.value : undefined
      const ttlSeconds = put && lifetimes.get(put)?.ttlSeconds
      if (ttlSeconds === undefined) success.push(op)
      else success.push(putOp({ ...put, lease: await this.#leaseFor(ttlSeconds, deadline) }))
    }
    return this.#caller.call(TXN, { ...txn, success }, deadline.call)
  }

  async touch(
    key: Uint8Array,
    ttlSeconds: number,
    deadline: Deadline,
  ): Promise<{ readonly revision: number; readonly expiry: Expiry } | undefined> {
    const lease = await this.#leaseFor(ttlSeconds, deadline)
    const put = putOp({ key, lease, ignoreValue: true })
    const revision = await this.#maybeWrite(exists(key), put, deadline)
    return revision === undefined ? undefined : { revision, expiry: this.#expiryIn(ttlSeconds) }
  }

  /** Only a failed comparison is retried, which proves that the increment was not applied. */
  async increment(increment: Increment, deadline: Deadline): Promise<Incremented> {
    for (let limitMs = 4; ; limitMs = Math.min(2 * limitMs, PAUSE_MS_MAX)) {
      const incremented = await this.#maybeIncrement(increment, deadline)
      if (incremented !== undefined) return incremented
      const pauseMs = Number(this.#random() % BigInt(limitMs))
      if (pauseMs >= deadline.leftMs) {
        const message =
          'other writes of the key conflicted with the increment until its timeout: finalize the cluster at feature level 3, where increments never conflict'
        throw new RaftbaseError('TIMEOUT', message)
      }
      await this.#caller.pause(pauseMs, deadline.call.signal)
    }
  }

  async expiry(key: Uint8Array, deadline: Deadline): Promise<Expiry | undefined> {
    const request = newRangeRequest({ key, keysOnly: true })
    const { kvs } = await this.#caller.call(RANGE, request, deadline.call)
    return this.expiryOfLease(kvs[0]?.lease ?? 0n, deadline)
  }

  /** Returns undefined for the lease 0, which means none. */
  async expiryOfLease(lease: bigint, deadline: Deadline): Promise<Expiry | undefined> {
    if (lease === 0n) return undefined
    const request = newLeaseTimeToLiveRequest({ ID: lease })
    const { TTL } = await this.#caller.call(TIME_TO_LIVE, request, deadline.call)
    return this.#expiryIn(Math.max(0, Number(TTL)))
  }

  /** The write has been applied, so a failure must not have a code that invites a retry. */
  async expiryAfterWrite(lease: bigint, deadline: Deadline): Promise<Expiry | undefined> {
    try {
      return await this.expiryOfLease(lease, deadline)
    } catch (cause) {
      const message = "the write was applied, but the key's lease could not be read afterwards"
      throw new RaftbaseError('OUTCOME_UNKNOWN', message, { cause })
    }
  }

  async #maybeIncrement(
    { key, by, ttlSeconds }: Increment,
    deadline: Deadline,
  ): Promise<Incremented | undefined> {
    const [found] = (await this.#caller.call(RANGE, newRangeRequest({ key }), deadline.call)).kvs
    const value = found === undefined ? by : addToCounter(found.value, by)
    if (typeof value === 'string') {
      const details = { reason: value }
      throw new RaftbaseError('INVALID_ARGUMENT', COUNTER_REFUSALS[value], { details })
    }
    const expires = (found?.lease ?? 0n) === 0n && ttlSeconds !== undefined
    const lease = expires ? await this.#leaseFor(ttlSeconds, deadline) : 0n
    const ignoreLease = found !== undefined && !expires
    const put = putOp({ key, value: Buffer.from(String(value)), lease, ignoreLease })
    const revision = await this.#maybeWrite(unchanged(key, found?.modRevision ?? 0), put, deadline)
    if (revision === undefined) return undefined
    const expiry = expires
      ? this.#expiryIn(ttlSeconds)
      : await this.expiryAfterWrite(found?.lease ?? 0n, deadline)
    return { value, revision, expiry }
  }

  /** Returns the revision of the write, or undefined if its condition does not hold. */
  async #maybeWrite(
    condition: Compare,
    write: RequestOp,
    deadline: Deadline,
  ): Promise<number | undefined> {
    const txn = fenced({ compare: [condition], success: [write], failure: [] }, this.#ownership)
    const response = await this.#caller.call(TXN, txn, deadline.call)
    mustHaveHeld(response, this.#ownership)
    return response.succeeded ? (response.header?.revision ?? 0) : undefined
  }

  /** Concurrent calls all grant the same ID, so that none depends on the timeout of another. */
  async #leaseFor(ttlSeconds: number, deadline: Deadline): Promise<bigint> {
    const lease = this.#sharedLease(ttlSeconds)
    if (lease.isGranted) return lease.id
    const TTL = BigInt(Math.min(ttlSeconds + SHARED_SECONDS, TTL_SECONDS_MAX))
    try {
      await this.#caller.call(LEASE_GRANT, { ID: lease.id, TTL }, deadline.call)
    } catch (error) {
      if (!(error instanceof RaftbaseError) || error.message !== 'lease already exists') throw error
    }
    lease.isGranted = true
    return lease.id
  }

  #sharedLease(ttlSeconds: number): SharedLease {
    const leases = this.#caller.sharedLeases
    const nowMs = this.#caller.clock.monotonicMs()
    for (const [seconds, { untilMs }] of leases) {
      if (untilMs > nowMs) break
      leases.delete(seconds)
    }
    const untilMs = nowMs + 1000 * SHARED_SECONDS
    const lease = leases.get(ttlSeconds) ?? { id: this.#random(), untilMs, isGranted: false }
    leases.set(ttlSeconds, lease)
    return lease
  }

  /** Returns a positive 63-bit number from the client's ID source, which a simulation controls. */
  #random(): bigint {
    const bits = createHash('sha256').update(this.#caller.newId()).digest().readBigUInt64BE()
    return (bits >> 1n) | (1n << 62n)
  }

  #expiryIn(seconds: number): Expiry {
    const remainingMs = 1000 * seconds
    return { expiresAt: new Date(this.#caller.clock.wallMs() + remainingMs), remainingMs }
  }
}

function putOp(fields: Partial<PutRequest>): RequestOp {
  return { request: { type: 'requestPut', value: newPutRequest(fields) } }
}
