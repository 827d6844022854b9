// Decides whether a member invites new clients, or leaves them to the other members
// (docs/internals/decisions/network.md#0205).

import type { Clock } from '../../../../lib/clock.ts'
import type { ServingMember } from '../../store/node/facade.ts'
import type { NotReadyReason } from '../../store/node/types.ts'

/** After this many election timeouts without a sign of a working cluster, a member serves alone. */
const PATIENCE_ELECTIONS = 5

/**
 * A draining member stays available this long, because a Service may still send it the clients that
 * it has just sent away. The operator removes it after five seconds at the earliest.
 */
const ROUTES_LAG_MS = 2500

interface Observed extends Pick<ServingMember, 'leader' | 'leaderSilenceMs' | 'isLearner'> {
  readonly isRemoved: boolean
  /** The highest index that any leader has reported as committed. */
  readonly clusterCommit: number
  readonly stateMachine: { readonly appliedIndex: number }
}

export interface AvailabilityOptions {
  readonly host: {
    readonly serving: Observed | undefined
    readonly isDraining: boolean
    notReadyReason(): NotReadyReason | undefined
  }
  /** True if the operator promotes learners, so that nobody needs to call one. */
  readonly isManaged: boolean
  readonly electionMs: number
  readonly clock: Pick<Clock, 'monotonicMs'>
}

/** The progress of one member towards readiness. A host that was parked starts a new member. */
interface Start {
  readonly member: Observed
  wasReady: boolean
  /** The last time at which the others seemed to serve without this member. */
  outpacedAtMs: number
  /** A commit index of the cluster, and when this member set out to reach it. */
  goal: { readonly index: number; readonly atMs: number }
}

export class Availability {
  readonly #options: AvailabilityOptions
  #start: Start | undefined
  #drainingSinceMs: number | undefined

  constructor(options: AvailabilityOptions) {
    this.#options = options
  }

  /** Returns true if the member invites clients. Call it after each change, and every second. */
  check(): boolean {
    const { host, electionMs, clock } = this.#options
    const nowMs = clock.monotonicMs()
    const patienceMs = PATIENCE_ELECTIONS * electionMs
    this.#drainingSinceMs = host.isDraining ? (this.#drainingSinceMs ?? nowMs) : undefined
    const member = host.serving
    if (member === undefined || member.isRemoved) {
      this.#start = undefined
      return false
    }
    if (this.#start?.member !== member) {
      this.#start = {
        member,
        wasReady: false,
        outpacedAtMs: nowMs,
        goal: { index: 0, atMs: nowMs },
      }
    }
    if (nowMs - (this.#drainingSinceMs ?? nowMs) >= ROUTES_LAG_MS) {
      return member.leaderSilenceMs >= patienceMs
    }
    const start = this.#start
    start.wasReady ||= [undefined, 'replaced'].includes(host.notReadyReason())
    if (start.wasReady) return true
    if (this.#isOutpaced(start, nowMs)) start.outpacedAtMs = nowMs
    return nowMs - start.outpacedAtMs >= patienceMs
  }

  /** A leader alone proves nothing: if all disks are full, no member ever becomes ready. */
  #isOutpaced(start: Start, nowMs: number): boolean {
    const { isManaged, electionMs } = this.#options
    const { member } = start
    if (member.stateMachine.appliedIndex >= start.goal.index) {
      start.goal = { index: member.clusterCommit, atMs: nowMs }
    }
    if (member.leader === undefined) return false
    return (isManaged && member.isLearner) || nowMs - start.goal.atMs >= electionMs
  }
}
