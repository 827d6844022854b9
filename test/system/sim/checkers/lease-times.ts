// Checks how long leases last (F49). A lease lasts at least its TTL from its grant or renewal,
// whichever member leads. A leader change restarts one without checkpoints, with an election
// timeout more. Only the leader of the term expires a lease, and only once. Times are in simulated
// world time: if a member's clock runs fast, a lease may end correspondingly earlier.

import type { ApplyOutcome } from '../../../../member/src/store/apply/state-machine.ts'
import type { SimMember } from '../../../../member/src/simulator/member.ts'
import {
  type AppliedEntry,
  CheckFailure,
  type Checker,
  type LeaseEvent,
  type View,
} from '../../../../member/src/simulator/checkers/checker.ts'
import { isCheckpointedLease } from '../../../../member/src/wire/lease-id.ts'

interface Lease {
  readonly ttlMs: number
  /** The TTL restarted at this time or later. */
  sinceMs: number
  /**
   * The latest time at which a renewal may have taken effect. It is infinite while one has no
   * response.
   */
  renewedUntilMs: number
  unansweredCount: number
  isRevoked: boolean
  endedMs: number | undefined
}

/** This allows for clocks that round fractions of a millisecond. */
const ROUNDING_MS = 1

export class LeaseTimes implements Checker {
  readonly name = 'lease times'
  /** The leases whose clients report what they do with them. */
  readonly #known = new Set<string>()
  readonly #leases = new Map<string, Lease>()
  /** The leader of each term, and the time of its election. */
  readonly #leaders = new Map<number, { readonly member: SimMember; readonly sinceMs: number }>()
  #appliedIndex = 0
  expiredCount = 0

  /** The ID of some lease that has not ended. */
  get open(): string | undefined {
    for (const [id, { endedMs }] of this.#leases) if (endedMs === undefined) return id
    return undefined
  }

  get grantedCount(): number {
    return this.#leases.size
  }

  onLog(
    member: SimMember,
    fields: Readonly<Record<string, unknown>>,
    message: string,
    { nowMs }: View,
  ): void {
    if (message !== 'role changed' || fields['to'] !== 'leader') return
    this.#leaders.set(fields['term'] as number, { member, sinceMs: nowMs })
  }

  /** Forgets leases that ended in entries that were not observed, because the time is unknown. */
  onState({ appliedIndex, leases }: Parameters<NonNullable<Checker['onState']>>[0]): void {
    if (appliedIndex <= this.#appliedIndex) return
    this.#appliedIndex = appliedIndex
    for (const [id, { endedMs }] of this.#leases) {
      if (endedMs === undefined && !leases.has(id)) this.#leases.delete(id)
    }
  }

  onApplied(_member: SimMember, { index, term, result }: AppliedEntry, view: View): void {
    // The first member to apply an entry determines its time.
    if (index <= this.#appliedIndex) return
    this.#appliedIndex = index
    if (result === undefined) return
    const { outcome, origin } = result
    if (outcome.type === 'leaseGrant') this.#granted(outcome, view)
    if (outcome.type === 'leaseRevoke') this.#ended(outcome.id, { term, origin }, view)
  }

  onLease(event: LeaseEvent, view: View): void {
    if (event.type === 'granting') this.#known.add(event.id)
    const lease = this.#leases.get(event.id)
    if (lease === undefined) return
    switch (event.type) {
      case 'revoking':
        lease.isRevoked = true
        return
      case 'granting':
        return
      case 'renewing':
        lease.unansweredCount++
        lease.renewedUntilMs = Infinity
        return
      case 'renewed':
        if (--lease.unansweredCount === 0) lease.renewedUntilMs = view.nowMs
        lease.sinceMs = Math.max(lease.sinceMs, event.askedMs)
        // A lease that ended while the response was in flight still ended too early.
        if (lease.endedMs !== undefined) this.#mustHaveLasted(event.id, lease, view)
        return
      default:
        if (lease.isRevoked || lease.endedMs !== undefined) return
        this.#fail(`lease ${event.id} is said not to exist, and does`)
    }
  }

  #granted({ id, ttlSeconds }: Extract<ApplyOutcome, { type: 'leaseGrant' }>, { nowMs }: View) {
    if (!this.#known.has(id)) return
    const ttlMs = ttlSeconds * 1000
    const times = { sinceMs: nowMs, renewedUntilMs: nowMs, endedMs: undefined }
    this.#leases.set(id, { ttlMs, ...times, unansweredCount: 0, isRevoked: false })
  }

  #ended(id: string, by: { readonly term: number; readonly origin: string }, view: View): void {
    const lease = this.#leases.get(id)
    if (lease === undefined) return
    if (lease.endedMs !== undefined) this.#fail(`lease ${id} ends twice`)
    lease.endedMs = view.nowMs
    if (lease.isRevoked) return
    this.expiredCount++
    this.#mustHaveLasted(id, lease, view)
    const leader = this.#leaders.get(by.term)
    if (leader === undefined) return
    const { member, sinceMs } = leader
    if (!member.origins.has(by.origin)) {
      this.#fail(`lease ${id} is ended in term ${by.term} by another member than ${member.name}`)
    }
    if (lease.renewedUntilMs >= sinceMs || isCheckpointedLease(id)) return
    // The previous leader may have renewed the lease until just before the election.
    this.#mustHaveLasted(id, { ...lease, sinceMs, ttlMs: lease.ttlMs + view.plan.electionMs }, view)
  }

  #mustHaveLasted(id: string, { ttlMs, sinceMs, endedMs = 0, isRevoked }: Lease, view: View): void {
    if (isRevoked) return
    const fastest = Math.max(...view.members.map(({ clockRate }) => clockRate))
    const lastedMs = endedMs - sinceMs
    if (lastedMs >= ttlMs / fastest - ROUNDING_MS) return
    this.#fail(`lease ${id} of ${ttlMs} ms lasted ${Math.round(lastedMs)} ms`)
  }

  #fail(what: string): never {
    throw new CheckFailure(this.name, what)
  }
}
