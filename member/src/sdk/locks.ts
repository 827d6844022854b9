// Locks and leader election. Each contender has a key in a queue, which exists as long as its lease
// is renewed. A holder that cannot renew its lease treats the lock as lost before another program
// can acquire it.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { newCampaignRequest } from '../wire/election.gen.ts'
import { newRangeRequest } from '../wire/kv.gen.ts'
import { newLeaseGrantRequest } from '../wire/lease.gen.ts'
import { type Caller, closedError } from '../client/caller.ts'
import { changesOf } from './changes.ts'
import type { LockOwnership } from './compares.ts'
import { keyBytes, valueBytes } from './entry.ts'
import { isRetryable } from '../client/failures.ts'
import { Keys, lockLost } from './keys.ts'
import { CALL_KINDS, type Kinds, seconds } from './options.ts'
import { CAMPAIGN, LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_REVOKE, RANGE } from '../client/methods.ts'

const TTL_SECONDS = 10
/** A lease is renewed this many times per TTL. */
const RENEWALS = 3
/** The timeout for revoking a lease. If the revocation fails, the lease expires by itself. */
const RELEASE_MS = 2000
const RETRY_MS = 300
/** A contender waits this long for all initial members of a new cluster to start. */
const BOOTSTRAP_WAIT_MS = 60_000
/** Node.js fires a timer with a longer delay at once. */
const TIMER_MS_MAX = 2 ** 31 - 1

export interface TenureOptions {
  /** Cancels the wait. If the work is already running, its signal aborts. */
  readonly signal?: AbortSignal | undefined
  /** The time after which a crashed holder's lock expires: at least 2, and 10 by default. */
  readonly ttlSeconds?: number | undefined
  /** A label that identifies this program. It is stored as the value of its lock key. */
  readonly holder?: string | undefined
}

export const HOLD_KINDS: Kinds<TenureOptions> = {
  ttlSeconds: seconds(2),
  holder: { accepted: 'text', isValid: (value) => typeof value === 'string' },
  signal: CALL_KINDS.signal,
}

export interface LockOptions extends TenureOptions {
  /** The call rejects with TIMEOUT if it has no lock after this time. The work is not limited. */
  readonly timeoutMs?: number | undefined
}

export const LOCK_KINDS: Kinds<LockOptions> = { ...HOLD_KINDS, timeoutMs: CALL_KINDS.timeoutMs }

/** The argument of a callback that runs under a lock or as the elected leader. */
export interface Held {
  /** Aborts when another program may have taken over, or when the caller's signal aborts. */
  readonly signal: AbortSignal
  /** A fencing token, which is greater than that of every previous holder. */
  readonly token: number
  /** Writes through this object fail with LOCK_LOST once another program may have taken over. */
  readonly kv: Keys
}

export type Work<T> = (held: Held) => Promise<T> | T

/** The result of the work, and whether the lock was lost by then. The two are independent. */
export interface Outcome<T> {
  readonly wasLost: boolean
  readonly result: { readonly value: T } | { readonly error: unknown }
}

/** The locks and leaderships that one client holds or waits for. */
export class LockManager {
  readonly #caller: Caller
  readonly #holder: string
  readonly #leases = new Set<Lease>()
  readonly #closing = new AbortController()
  readonly closed: AbortSignal = this.#closing.signal
  #isSuspended = false

  constructor(caller: Caller, holder: string) {
    this.#caller = caller
    this.#holder = holder
  }

  get hasLeases(): boolean {
    return this.#leases.size > 0
  }

  async hold<T>(name: string, work: Work<T>, options: LockOptions): Promise<Outcome<T>> {
    const { lease, ownership } = await this.#acquire(name, options)
    const held = new HeldLock(this.#caller, lease, ownership, options.signal)
    try {
      const result = await settled(work, held)
      return { wasLost: held.isLost, result }
    } finally {
      held.stopWatching()
      await this.#release(lease)
    }
  }

  /** Aborts all work and revokes every lease. Waiting calls queue again after `resume`. */
  async suspend(): Promise<void> {
    this.#isSuspended = true
    await Promise.all([...this.#leases].map((lease) => lease.surrender()))
  }

  resume(): void {
    this.#isSuspended = false
  }

  /** Acts as `suspend`, but waiting and later calls reject with SHUTTING_DOWN. */
  close(): Promise<void> {
    this.#closing.abort(closedError())
    return this.suspend()
  }

  /** Waits for the lock, also while there is no majority or a new cluster is incomplete. */
  async #acquire(name: string, options: LockOptions): Promise<Acquired> {
    const caller = this.#caller
    const { timeoutMs = Infinity } = options
    const waiting = new AbortController()
    const signals = [options.signal, this.closed, waiting.signal]
    const signal = AbortSignal.any(signals.filter((one) => one !== undefined))
    const begunMs = caller.clock.monotonicMs()
    if (timeoutMs !== Infinity) void this.#abortAfter(timeoutMs, waiting)
    try {
      for (;;) {
        signal.throwIfAborted()
        try {
          if (!this.#isSuspended) return await this.#campaign(name, { ...options, signal })
        } catch (error) {
          signal.throwIfAborted()
          const mayBeBootstrapping = caller.clock.monotonicMs() - begunMs < BOOTSTRAP_WAIT_MS
          if (
            !this.#isSuspended &&
            (caller.isClosed || !shouldKeepWaiting(error, mayBeBootstrapping))
          )
            throw error
        }
        await caller.pause(RETRY_MS, signal)
      }
    } finally {
      waiting.abort()
    }
  }

  async #abortAfter(timeoutMs: number, waiting: AbortController): Promise<void> {
    for (let leftMs = timeoutMs; leftMs > 0; leftMs -= TIMER_MS_MAX) {
      await this.#caller.pause(Math.min(leftMs, TIMER_MS_MAX), waiting.signal)
      if (waiting.signal.aborted) return
    }
    const message = 'the lock was not acquired within timeoutMs, and the work has not started'
    waiting.abort(new RaftbaseError('TIMEOUT', message, { details: { timeoutMs } }))
  }

  async #campaign(
    name: string,
    options: TenureOptions & { readonly signal: AbortSignal },
  ): Promise<Acquired> {
    const lease = await Lease.grant(this.#caller, options)
    this.#leases.add(lease)
    try {
      if (this.#isSuspended) throw lockLost()
      const lost = new AbortController()
      lease.onLost = () => lost.abort(lockLost())
      const signal = AbortSignal.any([options.signal, lost.signal])
      const [key, value] = [keyBytes(name), valueBytes(options.holder ?? this.#holder)]
      const request = newCampaignRequest({ name: key, lease: lease.id, value })
      const { leader } = await this.#caller.call(CAMPAIGN, request, { signal, timeoutMs: Infinity })
      signal.throwIfAborted()
      if (leader === undefined) throw new RaftbaseError('INTERNAL', 'an election without a leader')
      return { lease, ownership: { key: leader.key, token: Number(leader.rev) } }
    } catch (error) {
      const released = this.#release(lease)
      // A timeout is reported on time, even if the cluster does not respond to the revocation.
      if (!hasCode(options.signal.reason, 'TIMEOUT')) await released
      throw error
    }
  }

  async #release(lease: Lease): Promise<void> {
    await lease.revoke()
    this.#leases.delete(lease)
  }
}

interface Acquired {
  readonly lease: Lease
  readonly ownership: LockOwnership
}

async function settled<T>(work: Work<T>, held: Held): Promise<Outcome<T>['result']> {
  try {
    return { value: await work(held) }
  } catch (error) {
    return { error }
  }
}

class HeldLock implements Held {
  readonly #caller: Caller
  readonly #watched = new AbortController()
  readonly #ending = new AbortController()
  readonly signal: AbortSignal
  readonly token: number
  readonly kv: Keys
  isLost = false

  constructor(
    caller: Caller,
    lease: Lease,
    ownership: LockOwnership,
    signal: AbortSignal | undefined,
  ) {
    this.#caller = caller
    this.token = ownership.token
    this.kv = new Keys(caller, ownership)
    this.signal =
      signal === undefined ? this.#ending.signal : AbortSignal.any([signal, this.#ending.signal])
    lease.onLost = () => this.#lose()
    if (lease.isLost) this.#lose()
    void this.#watch(ownership)
  }

  stopWatching(): void {
    this.#watched.abort()
  }

  #lose(): void {
    this.isLost = true
    this.#ending.abort(lockLost())
  }

  /** Watches the lock's key, because another client can break the lock by deleting it. */
  async #watch({ key, token }: LockOwnership): Promise<void> {
    const { signal } = this.#watched
    try {
      for (let since = token; (await this.#watchFrom(key, since)) === 'compacted'; ) {
        // A compaction says nothing about the key, so its present state decides.
        const call = { signal, timeoutMs: Infinity }
        const { kvs, header } = await this.#caller.call(RANGE, newRangeRequest({ key }), call)
        if (kvs[0]?.createRevision !== token || header === undefined) break
        since = header.revision
      }
      this.#lose()
    } catch {
      // Without the watch, the holder cannot know whether its key still exists.
      if (!signal.aborted) this.#lose()
    }
  }

  async #watchFrom(key: Uint8Array, since: number): Promise<'deleted' | 'compacted'> {
    const options = { key, since, signal: this.#watched.signal }
    try {
      for await (const { type } of changesOf(this.#caller, this.kv, options)) {
        if (type === 'delete') break
      }
      return 'deleted'
    } catch (error) {
      if (hasCode(error, 'REVISION_COMPACTED')) return 'compacted'
      throw error
    }
  }
}

class Lease {
  readonly #caller: Caller
  readonly #ttlMs: number
  readonly #stopRenewal = new AbortController()
  #revoked: Promise<void> | undefined
  readonly id: bigint
  onLost: () => void = () => undefined
  isLost = false

  static async grant(
    caller: Caller,
    { ttlSeconds = TTL_SECONDS, signal }: TenureOptions,
  ): Promise<Lease> {
    const sentMs = caller.clock.monotonicMs()
    const request = newLeaseGrantRequest({ TTL: BigInt(ttlSeconds) })
    const { ID, TTL } = await caller.call(LEASE_GRANT, request, { signal })
    return new Lease(caller, ID, { ttlMs: Number(TTL) * 1000, sentMs })
  }

  private constructor(
    caller: Caller,
    id: bigint,
    { ttlMs, sentMs }: { readonly ttlMs: number; readonly sentMs: number },
  ) {
    this.#caller = caller
    this.id = id
    this.#ttlMs = ttlMs
    void this.#renew(sentMs + ttlMs)
  }

  /** Notifies the holder before another program can take over, and revokes the lease. */
  surrender(): Promise<void> {
    if (this.#revoked !== undefined) return this.#revoked
    this.onLost()
    const revoked = this.revoke()
    this.isLost = true
    return revoked
  }

  /** This is idempotent and never rejects. */
  revoke(): Promise<void> {
    this.#revoked ??= this.#revoke()
    return this.#revoked
  }

  async #revoke(): Promise<void> {
    this.#stopRenewal.abort()
    if (this.isLost || this.#caller.isClosed) return
    try {
      await this.#caller.call(LEASE_REVOKE, { ID: this.id }, { timeoutMs: RELEASE_MS })
    } catch {
      // The lease expires by itself.
    }
  }

  /**
   * Renews the lease until it is revoked or lost. No other program can hold the lock before
   * `untilMs`, because that time counts from when the request was sent and not from its response.
   */
  async #renew(untilMs: number): Promise<void> {
    const { clock } = this.#caller
    const { signal } = this.#stopRenewal
    for (let endMs = untilMs; ; ) {
      await this.#caller.pause(this.#ttlMs / RENEWALS, signal)
      if (signal.aborted) return
      const sentMs = clock.monotonicMs()
      const remainingMs = await this.#keepAlive(endMs - sentMs, signal)
      if (signal.aborted) return
      endMs = sentMs + remainingMs
      if (clock.monotonicMs() < endMs) continue
      this.isLost = true
      this.onLost()
      return
    }
  }

  /**
   * Returns the renewed TTL in ms, or 0 on failure. It takes at most `timeoutMs`, even if the
   * member hangs.
   */
  async #keepAlive(timeoutMs: number, signal: AbortSignal): Promise<number> {
    if (timeoutMs <= 0) return 0
    const done = new AbortController()
    const either = AbortSignal.any([signal, done.signal])
    const options = { timeoutMs, signal: either }
    const renewed = this.#caller.call(LEASE_KEEP_ALIVE, { ID: this.id }, options).then(
      ({ TTL }) => Number(TTL) * 1000,
      () => 0,
    )
    const late = this.#caller.pause(timeoutMs, either).then(() => 0)
    const remainingMs = await Promise.race([renewed, late])
    done.abort()
    return remainingMs
  }
}

/** Returns true if a program that waits for a lock should retry after this error. */
function shouldKeepWaiting(error: unknown, mayBeBootstrapping: boolean): boolean {
  if (!(error instanceof RaftbaseError)) return false
  // Leases need every member of a new cluster to have started once.
  if (error.code === 'LEVEL_UNSUPPORTED') return mayBeBootstrapping
  return isLockLost(error) || error.code === 'NOT_FOUND' || isRetryable(error, true)
}

export function isLockLost(error: unknown): boolean {
  return error instanceof RaftbaseError && error.code === 'LOCK_LOST'
}

/** Returns true if the work failed because its program lost the lock or the leadership. */
export function isCausedByLockLoss(error: unknown, wasLost: boolean): boolean {
  if (isLockLost(error)) return true
  const isAbort = error instanceof Error && error.name === 'AbortError'
  return wasLost && (isAbort || error instanceof RaftbaseError)
}
