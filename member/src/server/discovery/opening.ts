// Decides when `openCluster()` resolves. A platform takes a ready instance as its cue to stop
// another, perhaps without a signal. So where voters keep no disks, a new instance opens only when
// the cluster would survive that. The leader knows this best, and seats.ts has its side.

import type { Warn } from '../../client/warning-codes.ts'
import type { Problem } from './problems.ts'
import { type Report, runningVoters, stayingVoters, votersOf } from './report.ts'

/** A platform that stops an instance as soon as another is ready has done so within this time. */
const OPENED_MS = 1000
const WARN_MS = 5000
/** A longer gap between two updates is a pause of this process, and no time spent waiting. */
const GAP_MS_MAX = 1000

const WAITS = {
  copy: {
    limitMs: 600_000,
    until: 'this instance has copied the store',
    remedy: 'give the instances more CPU, or volumes',
  },
  seats: {
    limitMs: 60_000,
    until: 'this instance has a copy of the store and all voters serve',
    remedy: 'check that the instances reach each other on all four ports, and read their warnings',
  },
  // Name servers cache an answer for up to 30 seconds.
  listing: {
    limitMs: 35_000,
    until: 'RAFTBASE_DISCOVER lists this instance, which may then take a vacant seat',
    remedy:
      'give a job RAFTBASE_VOTE=false, and let the name list other instances before they are ready',
  },
} as const

type Wait = keyof typeof WAITS

interface Arrival {
  readonly self: Report
  /** The reports of this instance's cluster. */
  readonly ours: readonly Report[]
  readonly isServed: boolean
  /** True if this instance's member is a first voter, or has started from its own data. */
  readonly isEstablished: boolean
  /** True if this instance has started with an empty directory. */
  readonly isNew: boolean
}

function waitOf({ self, ours, isEstablished, isNew }: Arrival): Wait | undefined {
  const voters = votersOf(ours)
  const isVoter = voters.includes(self.memberId!)
  if (isVoter && isEstablished) return undefined
  const mayOpen = ours.find(({ member }) => member?.orders)?.member!.orders!.mayOpen
  const couldFillSeat = !isVoter && stayingVoters(ours).length < voters.length
  if (couldFillSeat && !self.isListed) return 'listing'
  if (runningVoters(ours).every(({ keepsDisk }) => keepsDisk)) {
    // Where each container gets a new volume, a missing voter will not return either.
    const isRefilling = couldFillSeat || voters.length % 2 === 0
    return isNew && isRefilling ? 'seats' : undefined
  }
  // A leader of 0.5.0 keeps no spares.
  const hasOldLeader = ours.some(({ member, release }) => member?.orders && release === undefined)
  if (hasOldLeader ? !couldFillSeat : mayOpen?.includes(self.name)) return undefined
  return self.member?.leader !== undefined && self.member.voters.length === 0 ? 'copy' : 'seats'
}

export class Opening {
  /** This goes into the instance's report. */
  state: Report['opening'] = 'waiting'
  readonly #warn: Warn
  /** Only time in which the cluster serves counts, because nothing can be copied otherwise. */
  readonly #waitedMs = new Map<Wait, number>()
  #updatedAtMs: number | undefined

  constructor(warn: Warn) {
    this.#warn = warn
  }

  /** Returns what the instance waits for, apart from a cluster that serves. */
  update(arrival: Arrival, nowMs: number): readonly Problem[] {
    const elapsedMs = nowMs - (this.#updatedAtMs ?? nowMs)
    if (this.state === 'opened' && elapsedMs >= OPENED_MS) this.state = undefined
    if (this.state !== 'waiting') return []
    this.#updatedAtMs = nowMs
    const { isServed, self } = arrival
    if (!isServed || self.isHeldBack || self.phase !== 'running') return []
    const wait = waitOf(arrival)
    if (wait === undefined) {
      this.state = this.#waitedMs.size > 0 ? 'opened' : undefined
      return []
    }
    const { limitMs, until, remedy } = WAITS[wait]
    const waitedMs = (this.#waitedMs.get(wait) ?? 0) + Math.min(elapsedMs, GAP_MS_MAX)
    this.#waitedMs.set(wait, waitedMs)
    if (waitedMs < limitMs) {
      const message = `openCluster() waits for up to ${limitMs / 1000} seconds until ${until}, so that a deploy can safely stop another instance. If this lasts, ${remedy}`
      return [{ kind: `opening/${wait}`, afterMs: WARN_MS, message }]
    }
    this.state = 'opened'
    const message = `openCluster() no longer waits until ${until}, so stopping another instance now may lose data: ${remedy}`
    this.#warn('openedUnprepared', message)
    return []
  }
}
