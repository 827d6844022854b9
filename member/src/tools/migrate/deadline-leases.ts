// Replaces deadlines with leases, for a target that cannot store deadlines. Keys with about the same
// remaining time share a lease, and no lease is shorter than that time. This module does no I/O.

import { createHash } from 'node:crypto'
import type { Checkpoint } from './bookkeeping.ts'
import type { Expiring } from './deadlines.ts'
import type { Grants } from './leases.ts'
import type { Change } from './target.ts'

/** The switch must keep each lease alive, and etcd would lengthen a very short TTL. */
const TTL_SECONDS_MIN = 5
/** etcd grants no longer lease. This is about 285 years. */
const TTL_SECONDS_MAX = 9_000_000_000
/** Rounding up to this many significant bits adds less than 1%, and leaves under 3,500 TTLs. */
const TTL_BITS = 8

export function leaseSeconds(remainingMs: number): number {
  const seconds = Math.max(TTL_SECONDS_MIN, Math.ceil(remainingMs / 1000))
  const step = 2 ** Math.max(0, seconds.toString(2).length - TTL_BITS)
  return Math.min(Math.ceil(seconds / step) * step, TTL_SECONDS_MAX)
}

export class DeadlineLeases {
  readonly grants = new Map<bigint, bigint>()
  readonly #idBySeconds = new Map<number, bigint>()
  readonly #timeMs: number

  constructor(options: {
    readonly keys: Iterable<Expiring>
    /** The source's cluster time, read before any of the leases is granted. */
    readonly timeMs: number
    readonly sourceGrants: Grants
  }) {
    this.#timeMs = options.timeMs
    for (const { deadlineMs } of options.keys) {
      const seconds = leaseSeconds(deadlineMs - this.#timeMs)
      if (this.#idBySeconds.has(seconds)) continue
      // The ID depends on the TTL, so that a repeated switch reuses leases instead of piling them up.
      let id = createHash('sha256').update(`migrate ${seconds}`).digest().readBigUInt64BE() >> 2n
      // The source may have the same ID from an earlier migration.
      while (options.sourceGrants.has(id)) id++
      this.#idBySeconds.set(seconds, id)
      this.grants.set(id, BigInt(seconds))
    }
  }

  /** Returns undefined for a deadline that no lease was planned for. */
  leaseOf(deadlineMs: number): bigint | undefined {
    return this.#idBySeconds.get(leaseSeconds(deadlineMs - this.#timeMs))
  }

  /** The keys must be among those that the constructor was given. */
  writes(keys: Iterable<Expiring>, checkpoint: Checkpoint): Change[] {
    return Array.from(keys, ({ key, deadlineMs }) => ({
      key,
      value: 'kept',
      lease: this.leaseOf(deadlineMs)!,
      checkpoint,
    }))
  }
}
