// Imitates deadlines and counters with leases and transactions, for servers that lack them. The
// writes of one second that have the same TTL share a lease, so the number of leases does not grow
// with the rate of writes. That lease lasts a second longer, so that no key expires early.

import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { RaftbaseError } from '../../../lib/errors.ts'
import { hasReason } from '../client/failures.ts'
import type { RpcClient, SharedLease } from '../client/rpc-client.ts'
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
import type { CallTimeout } from './call-timeout.ts'

const SHARED_SECONDS = 1
/** After a conflict, an increment pauses for a random time below a limit that doubles up to this. */
const PAUSE_MS_MAX = 500

export interface Increment {
  readonly key: Uint8Array
  readonly by: number
  readonly ttlSeconds: number | undefined
}

export class LeaseFallback {
  readonly #rpc: RpcClient
  readonly #ownership: LockOwnership | undefined

  constructor(rpc: RpcClient, ownership: LockOwnership | undefined) {
    this.#rpc = rpc
    this.#ownership = ownership
  }

  async commit(
    txn: TxnRequest,
    lifetimes: ReadonlyMap<PutRequest, Pick<Increment, 'ttlSeconds'>>,
    timeout: CallTimeout,
  ): Promise<TxnResponse> {
    const success: RequestOp[] = []
    for (const op of txn.success) {
      const put = op.request?.type === 'requestPut' ? op.request.value : undefined
      const ttlSeconds = put && lifetimes.get(put)?.ttlSeconds
      if (ttlSeconds === undefined) success.push(op)
      else success.push(putOp({ ...put, lease: await this.#leaseFor(ttlSeconds, timeout) }))
    }
    return this.#rpc.call(TXN, { ...txn, success }, timeout.call)
  }

  async touch(
    key: Uint8Array,
    ttlSeconds: number,
    timeout: CallTimeout,
  ): Promise<{ readonly revision: number; readonly expiry: Expiry } | undefined> {
    const lease = await this.#leaseFor(ttlSeconds, timeout)
    const put = putOp({ key, lease, ignoreValue: true })
    const revision = await this.#maybeWrite(exists(key), put, timeout)
    return revision === undefined ? undefined : { revision, expiry: this.#expiryIn(ttlSeconds) }
  }

  /** Only a failed comparison is retried, which proves that the increment was not applied. */
  async increment(increment: Increment, timeout: CallTimeout): Promise<Incremented> {
    const backoff = this.#rpc.backoff({ baseMs: 4, maxMs: PAUSE_MS_MAX })
    for (;;) {
      const incremented = await this.#maybeIncrement(increment, timeout)
      if (incremented !== undefined) return incremented
      const pauseMs = backoff.nextMs()
      if (pauseMs >= timeout.leftMs) {
        const message =
          'other writes of the key conflicted with the increment until its timeout: finalize the cluster at feature level 3, where increments never conflict'
        throw new RaftbaseError('TIMEOUT', message)
      }
      await this.#rpc.pause(pauseMs, timeout.call.signal)
    }
  }

  async expiry(key: Uint8Array, timeout: CallTimeout): Promise<Expiry | undefined> {
    // A keys-only read would not do, because etcd 3.7 leaves out its leases.
    const request = newRangeRequest({ key })
    const { kvs } = await this.#rpc.call(RANGE, request, timeout.call)
    return this.expiryOfLease(kvs[0]?.lease ?? 0n, timeout)
  }

  /** Returns undefined for the lease 0, which means none. */
  async expiryOfLease(lease: bigint, timeout: CallTimeout): Promise<Expiry | undefined> {
    if (lease === 0n) return undefined
    const request = newLeaseTimeToLiveRequest({ ID: lease })
    const { TTL } = await this.#rpc.call(TIME_TO_LIVE, request, timeout.call)
    return this.#expiryIn(Math.max(0, Number(TTL)))
  }

  /** The write has been applied, so a failure must not have a code that invites a retry. */
  async expiryAfterWrite(lease: bigint, timeout: CallTimeout): Promise<Expiry | undefined> {
    try {
      return await this.expiryOfLease(lease, timeout)
    } catch (cause) {
      const message = "the write was applied, but the key's lease could not be read afterwards"
      throw new RaftbaseError('OUTCOME_UNKNOWN', message, { cause })
    }
  }

  async #maybeIncrement(
    { key, by, ttlSeconds }: Increment,
    timeout: CallTimeout,
  ): Promise<Incremented | undefined> {
    const [found] = (await this.#rpc.call(RANGE, newRangeRequest({ key }), timeout.call)).kvs
    const value = found === undefined ? by : addToCounter(found.value, by)
    if (typeof value === 'string') {
      const details = { reason: value }
      throw new RaftbaseError('INVALID_ARGUMENT', COUNTER_REFUSALS[value], { details })
    }
    const expires = (found?.lease ?? 0n) === 0n && ttlSeconds !== undefined
    const lease = expires ? await this.#leaseFor(ttlSeconds, timeout) : 0n
    const ignoreLease = found !== undefined && !expires
    const put = putOp({ key, value: Buffer.from(String(value)), lease, ignoreLease })
    const revision = await this.#maybeWrite(unchanged(key, found?.modRevision ?? 0), put, timeout)
    if (revision === undefined) return undefined
    const expiry = expires
      ? this.#expiryIn(ttlSeconds)
      : await this.expiryAfterWrite(found?.lease ?? 0n, timeout)
    return { value, revision, expiry }
  }

  /** Returns the revision of the write, or undefined if its condition does not hold. */
  async #maybeWrite(
    condition: Compare,
    write: RequestOp,
    timeout: CallTimeout,
  ): Promise<number | undefined> {
    const txn = fenced({ compare: [condition], success: [write], failure: [] }, this.#ownership)
    const response = await this.#rpc.call(TXN, txn, timeout.call)
    mustHaveHeld(response, this.#ownership)
    return response.succeeded ? (response.header?.revision ?? 0) : undefined
  }

  /** Concurrent calls all grant the same ID, so that none depends on the timeout of another. */
  async #leaseFor(ttlSeconds: number, timeout: CallTimeout): Promise<bigint> {
    const lease = this.#sharedLease(ttlSeconds)
    if (lease.isGranted) return lease.id
    const TTL = BigInt(Math.min(ttlSeconds + SHARED_SECONDS, TTL_SECONDS_MAX))
    try {
      await this.#rpc.call(LEASE_GRANT, { ID: lease.id, TTL }, timeout.call)
    } catch (error) {
      if (!hasReason(error, 'leaseExists')) throw error
    }
    lease.isGranted = true
    return lease.id
  }

  #sharedLease(ttlSeconds: number): SharedLease {
    const leases = this.#rpc.sharedLeases
    const nowMs = this.#rpc.clock.monotonicMs()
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
    const bits = createHash('sha256').update(this.#rpc.newId()).digest().readBigUInt64BE()
    return (bits >> 1n) | (1n << 62n)
  }

  #expiryIn(seconds: number): Expiry {
    const remainingMs = 1000 * seconds
    return { expiresAt: new Date(this.#rpc.clock.wallMs() + remainingMs), remainingMs }
  }
}

function putOp(fields: Partial<PutRequest>): RequestOp {
  return { request: { type: 'requestPut', value: newPutRequest(fields) } }
}
