// The leader's count of the time that each lease has left. It does no I/O, and is polled for
// expired leases. Between polls, a renewal only moves a deadline, so leases without checkpoints cost
// nothing until they expire.

import type { LeaseCheckpoint } from './checkpoints.ts'

/**
 * At most this much time counts between two clock readings, because no client could renew a lease
 * while the process was paused.
 */
const CLOCK_STEP_MS_MAX = 2000
const BUCKET_MS = 1000
const CHECKPOINT_INTERVAL_MS_MIN = 1000

/** A lease ID is always 16 hex digits in this module. */
export interface LeaseGrant {
  readonly id: string
  readonly ttlSeconds: number
}

interface Lease {
  readonly id: string
  readonly ttlMs: number
  deadlineMs: number
  /**
   * The bucket in which the lease waits. A later deadline does not move it. It is undefined once
   * the revocation has been proposed.
   */
  bucket: number | undefined
}

/** A lease whose remaining time is written to the log while nobody renews it. */
interface Checkpointed {
  readonly lease: Lease
  dueMs: number
  /** The last checkpoint that was proposed, until its withdrawal is committed. */
  proposed?: LeaseCheckpoint | undefined
}

interface LessorOptions {
  readonly clockMs: number
  readonly graceMs: number
  readonly isCheckpointed?: (id: string) => boolean
  /** Returns the time that a checkpoint of the previous leader leaves a lease. */
  readonly inheritedMs?: (id: string) => number | undefined
}

export interface Remaining {
  readonly remainingMs: number
  readonly grantedSeconds: number
}

export class Lessor {
  readonly #leases = new Map<string, Lease>()
  /** The leases by the second in which they were due when inserted. They are checked again then. */
  readonly #buckets = new Map<number, Set<Lease>>()
  readonly #checkpointed = new Map<string, Checkpointed>()
  readonly #isCheckpointed: LessorOptions['isCheckpointed']
  #firstBucket = 0
  #nowMs = 0
  #lastClockMs: number

  /**
   * Restarts the leases that have no checkpoint with `graceMs` more than their TTL, because the
   * previous leader may have renewed them until a moment ago.
   */
  constructor(
    leases: ReadonlyMap<string, number>,
    { clockMs, graceMs, isCheckpointed, inheritedMs }: LessorOptions,
  ) {
    this.#lastClockMs = clockMs
    this.#isCheckpointed = isCheckpointed
    for (const [id, ttlSeconds] of leases) {
      this.#add({ id, ttlSeconds }, inheritedMs?.(id) ?? ttlSeconds * 1000 + graceMs)
    }
  }

  get count(): number {
    return this.#leases.size
  }

  /** The lease gets exactly its TTL, even if the constructor has already counted it. */
  granted(lease: LeaseGrant, clockMs: number): void {
    this.#advanceClock(clockMs)
    this.revoked(lease.id)
    this.#add(lease, lease.ttlSeconds * 1000)
    this.#postponeCheckpoint(lease.id)
  }

  revoked(id: string): void {
    const lease = this.#leases.get(id)
    if (lease === undefined) return
    this.#leases.delete(id)
    this.#checkpointed.delete(id)
    this.#takeOut(lease)
  }

  /**
   * Returns the remaining time, which is negative after expiry, or undefined for an unknown lease.
   */
  remaining(id: string, clockMs: number): Remaining | undefined {
    this.#advanceClock(clockMs)
    const lease = this.#leases.get(id)
    if (lease === undefined) return undefined
    const { deadlineMs, ttlMs } = lease
    return { remainingMs: Math.floor(deadlineMs - this.#nowMs), grantedSeconds: ttlMs / 1000 }
  }

  /** Returns true if the TTL was restarted. An expired lease cannot be renewed. */
  renew(id: string, clockMs: number): boolean {
    this.#advanceClock(clockMs)
    const lease = this.#leases.get(id)
    if (lease?.bucket === undefined || lease.deadlineMs <= this.#nowMs) return false
    lease.deadlineMs = this.#nowMs + lease.ttlMs
    this.#postponeCheckpoint(id)
    // A renewal drops the grace of an inherited lease, so the deadline can become earlier.
    if (bucketOf(lease) < lease.bucket) {
      this.#takeOut(lease)
      this.#putIn(lease)
    }
    return true
  }

  /** Returns up to `max` expired leases whose revocation is not proposed yet, each only once. */
  takeExpired(clockMs: number, max: number): string[] {
    this.#advanceClock(clockMs)
    const expired: string[] = []
    for (; this.#firstBucket * BUCKET_MS <= this.#nowMs; this.#firstBucket++) {
      for (const lease of this.#buckets.get(this.#firstBucket) ?? []) {
        const isDue = lease.deadlineMs <= this.#nowMs
        if (!isDue && bucketOf(lease) === this.#firstBucket) continue
        if (isDue && expired.length === max) return expired
        this.#takeOut(lease)
        if (isDue) expired.push(lease.id)
        else this.#putIn(lease)
      }
      // The rest of this second is due at a later poll.
      if ((this.#firstBucket + 1) * BUCKET_MS > this.#nowMs) break
    }
    return expired
  }

  /** Returns true if `takeExpired` has returned this lease, and false for a new one with its ID. */
  isEnding(id: string): boolean {
    const lease = this.#leases.get(id)
    return lease !== undefined && lease.bucket === undefined
  }

  /** The revocation did not reach the log, so `takeExpired` returns the lease again. */
  endFailed(id: string): void {
    if (this.isEnding(id)) this.#putIn(this.#leases.get(id)!)
  }

  /** Returns up to `max` checkpoints that are due. They count as proposed from now on. */
  takeCheckpoints(clockMs: number, max: number): LeaseCheckpoint[] {
    this.#advanceClock(clockMs)
    const checkpoints: LeaseCheckpoint[] = []
    for (const one of this.#checkpointed.values()) {
      if (one.dueMs > this.#nowMs) continue
      const { id, ttlMs, deadlineMs } = one.lease
      // A member that restarts loses the time since the last checkpoint, so they are repeated, and
      // more often in a young term.
      const intervalMs = Math.max(CHECKPOINT_INTERVAL_MS_MIN, Math.min(this.#nowMs / 4, ttlMs / 10))
      one.dueMs = deadlineMs > this.#nowMs ? this.#nowMs + intervalMs : Infinity
      one.proposed = { id, remainingMs: Math.max(1, Math.ceil(deadlineMs - this.#nowMs)) }
      if (checkpoints.push(one.proposed) === max) break
    }
    return checkpoints
  }

  /** No renewal may be acknowledged while this returns a checkpoint, which a successor would obey. */
  checkpointOf(id: string): LeaseCheckpoint | undefined {
    return this.#checkpointed.get(id)?.proposed
  }

  /** The withdrawal of this checkpoint is committed. A later checkpoint stays in force. */
  withdrawn(checkpoint: LeaseCheckpoint): void {
    const one = this.#checkpointed.get(checkpoint.id)
    if (one?.proposed === checkpoint) one.proposed = undefined
  }

  /** The library renews after a third of the TTL, so a healthy holder causes no checkpoint. */
  #postponeCheckpoint(id: string): void {
    const one = this.#checkpointed.get(id)
    if (one !== undefined) one.dueMs = this.#nowMs + one.lease.ttlMs / 2
  }

  #add({ id, ttlSeconds }: LeaseGrant, remainingMs: number): void {
    const ttlMs = ttlSeconds * 1000
    const lease = { id, ttlMs, deadlineMs: this.#nowMs + remainingMs, bucket: undefined }
    this.#leases.set(id, lease)
    if (this.#isCheckpointed?.(id) === true) this.#checkpointed.set(id, { lease, dueMs: 0 })
    this.#putIn(lease)
  }

  #putIn(lease: Lease): void {
    lease.bucket = Math.max(bucketOf(lease), this.#firstBucket)
    const bucket = this.#buckets.get(lease.bucket)
    if (bucket === undefined) this.#buckets.set(lease.bucket, new Set([lease]))
    else bucket.add(lease)
  }

  #takeOut(lease: Lease): void {
    if (lease.bucket === undefined) return
    const bucket = this.#buckets.get(lease.bucket)!
    bucket.delete(lease)
    if (bucket.size === 0) this.#buckets.delete(lease.bucket)
    lease.bucket = undefined
  }

  /** Adds the time that has passed since the last clock reading. */
  #advanceClock(clockMs: number): void {
    this.#nowMs += Math.min(clockMs - this.#lastClockMs, CLOCK_STEP_MS_MAX)
    this.#lastClockMs = clockMs
  }
}

function bucketOf({ deadlineMs }: Lease): number {
  return Math.floor(deadlineMs / BUCKET_MS)
}
