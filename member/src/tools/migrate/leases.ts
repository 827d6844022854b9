// Grants the source's leases in the target, with the same IDs and TTLs, and keeps them alive until
// the switch is over. No lease is revoked before then, because a revocation cannot be made
// conditional on owning the target.

import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_REVOKE, TIME_TO_LIVE } from '../../client/methods.ts'
import { inParallel } from '../../client/bulk/parallel.ts'
import { LEASES } from './methods.ts'
import type { Side } from './side.ts'

const POLL_MS = 200

/** The granted TTL of each lease in seconds, by ID. */
export type Grants = ReadonlyMap<bigint, bigint>

export async function listLeases(side: Side): Promise<bigint[]> {
  return (await side.call(LEASES, {})).leases.map(({ ID }) => ID)
}

export function revokeLeases(side: Side, ids: readonly bigint[]): Promise<void> {
  return inParallel(ids, async (id) => {
    try {
      await side.call(LEASE_REVOKE, { ID: id })
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
    }
  })
}

/**
 * Reads the leases that the source lists and those in `named`, if they still exist. The longest
 * TTLs come first.
 */
export async function readGrants(source: Side, named: Iterable<bigint>): Promise<Grants> {
  const grants: [bigint, bigint][] = []
  await inParallel(new Set([...(await listLeases(source)), ...named]), async (id) => {
    const seconds = await grantedSeconds(source, id)
    if (seconds > 0n) grants.push([id, seconds])
  })
  return new Map(grants.toSorted(([, a], [, b]) => Number(b - a)))
}

/** Returns 0 for a lease that does not exist. */
async function grantedSeconds(side: Side, id: bigint): Promise<bigint> {
  return (await side.call(TIME_TO_LIVE, { ID: id, keys: false })).grantedTTL
}

export class KeptLeases {
  readonly #target: Side
  readonly #grants: Grants
  /** The time of the next renewal of each lease in the target. */
  readonly #dueMs = new Map<bigint, number>()
  #isStopped = false
  #failure: { readonly error: unknown } | undefined

  /** Starts renewing leases until `stop` is called. */
  constructor(target: Side, grants: Grants) {
    this.#target = target
    this.#grants = grants
    this.#renewWhenDue().catch((error: unknown) => {
      this.#failure = { error }
    })
  }

  grant(): Promise<void> {
    return inParallel(this.#grants, async ([id, seconds]) => {
      try {
        await this.#target.call(LEASE_GRANT, { ID: id, TTL: seconds })
        this.#renewed(id)
      } catch (error) {
        if (!hasCode(error, 'CONDITION_FAILED')) throw error
        // The lease is left from an interrupted switch, or from an attempt whose response was lost.
        // A target that was fenced also has expired leases, and revokes them only now.
        const { TTL } = await this.#target.call(LEASE_KEEP_ALIVE, { ID: id })
        if (TTL <= 0n) await this.#grantWhenRevoked(id, seconds)
        this.#renewed(id)
        if ((await grantedSeconds(this.#target, id)) !== seconds) throw otherTime(id)
      }
    })
  }

  /** Renews every lease, which proves that none has expired and deleted its keys. */
  async confirm(): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure.error
    await inParallel(this.#grants.keys(), (id) => this.#renew(id))
  }

  stop(): void {
    this.#isStopped = true
  }

  async #grantWhenRevoked(id: bigint, seconds: bigint): Promise<void> {
    for (let waitedMs = 0; (await grantedSeconds(this.#target, id)) > 0n; waitedMs += POLL_MS) {
      if (waitedMs > this.#target.timeoutMs) throw leaseExpired()
      await this.#target.pause(POLL_MS)
    }
    await this.#target.call(LEASE_GRANT, { ID: id, TTL: seconds })
  }

  async #renewWhenDue(): Promise<void> {
    while (!this.#isStopped) {
      const nowMs = this.#target.clock.monotonicMs()
      const due = [...this.#dueMs].filter(([, dueMs]) => dueMs <= nowMs)
      await inParallel(due, ([id]) => this.#renew(id))
      await this.#target.pause(POLL_MS)
    }
  }

  async #renew(id: bigint): Promise<void> {
    const { TTL } = await this.#target.call(LEASE_KEEP_ALIVE, { ID: id })
    if (TTL <= 0n) throw leaseExpired()
    this.#renewed(id)
  }

  #renewed(id: bigint): void {
    this.#dueMs.set(
      id,
      this.#target.clock.monotonicMs() + (Number(this.#grants.get(id)) * 1000) / 3,
    )
  }
}

export function leaseExpired(cause?: unknown): RaftbaseError {
  const sentence = 'a lease expired in the target during the switch: run the command again'
  return new RaftbaseError('TIMEOUT', sentence, { cause })
}

function otherTime(id: bigint): RaftbaseError {
  const hex = id.toString(16)
  return new RaftbaseError(
    'CONDITION_FAILED',
    `the target has the lease ${hex} with a different TTL than the source: run "etcdctl lease revoke ${hex}" against the target, then this command again`,
  )
}
