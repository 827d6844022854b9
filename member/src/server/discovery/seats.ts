// Decides the leader's next membership change, so that the best instances hold the seats. A seat
// moves in four steps: the successor is added as a learner, it is promoted, the old voter drains,
// and it is removed. The number of voters is odd except between these steps. This module does no I/O.

import { quorumOf } from '../../../../lib/health.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { isServing, type Report } from './report.ts'

/** A voter that has been silent for this long is replaced, if another instance can take its seat. */
export const SILENT_MS = 15_000
/** A learner whose instance does not answer gets less time, but enough to start on a busy machine. */
const LEARNER_SILENT_MS = 5000
const CATCH_UP_MS_MAX = 600_000

/** A member as the leader sees it. */
export interface Seat {
  readonly id: MemberId
  readonly name: string
  readonly isVoter: boolean
  /** These are the times since it last responded to this leader, and since it was last caught up. */
  readonly silentMs: number
  readonly behindMs: number
  /** The last report of its instance, which may have stopped since. */
  readonly lastReport: Report | undefined
}

export interface Seating {
  readonly leader: MemberId
  /** The log index of the membership that `seats` describes. */
  readonly epoch: number
  readonly seats: readonly Seat[]
  /** The instances of this cluster that answer, including the leader's. */
  readonly reports: readonly Report[]
}

export type SeatChange =
  | { readonly type: 'add'; readonly name: string }
  | { readonly type: 'promote'; readonly ids: readonly MemberId[] }
  | { readonly type: 'transfer' | 'drain' | 'remove'; readonly id: MemberId }

export function oddAtMost(count: number): number {
  return count % 2 === 1 ? count : count - 1
}

/** A higher setting applies with its first instance, and a lower one once all that stay have it. */
export function wantedVoterCount(reports: readonly Report[]): number {
  const running = reports.filter(({ phase }) => phase === 'running')
  return Math.max(...(running.length > 0 ? running : reports).map(({ voterCount }) => voterCount))
}

/** Returns undefined if nothing should change now. */
export function planSeats(seating: Seating): SeatChange | undefined {
  const { seats, reports } = seating
  const wanted = wantedVoterCount(reports)
  const chosen = rankInstances(seating).slice(0, wanted)
  const voters = seats.filter(({ isVoter }) => isVoter)
  const learners = seats.filter(({ isVoter }) => !isVoter)
  const unwanted = learners.find(({ name }) => !chosen.includes(name))
  if (unwanted !== undefined) return { type: 'remove', id: unwanted.id }
  // The data is safe once a majority of successors has it, so no further copy competes with theirs.
  const name = chosen.find((one) => !seats.some((seat) => seat.name === one))
  if (name !== undefined && learners.length < quorumOf(wanted)) return { type: 'add', name }
  const leaving = voters.filter((voter) => !chosen.includes(voter.name))
  const isEven = voters.length % 2 === 0
  if (leaving.length > 0 && (isEven || voters.length > wanted)) return retire(seating, leaving)
  const ready = learners.filter(
    (learner) => learner.behindMs === 0 && reportOf(seating, learner)?.member?.voters.length,
  )
  // A cluster grows by two voters at once, because an even number tolerates no more failures.
  const count = leaving.length > 0 || isEven ? 1 : 2
  if (ready.length < count) return undefined
  return { type: 'promote', ids: ready.slice(0, count).map(({ id }) => id) }
}

/** Returns the names of the instances that may hold a seat, with the best first. */
function rankInstances(seating: Seating): readonly string[] {
  const { seats, reports, leader } = seating
  const isHandover = seats.some(
    (seat) => seat.isVoter && (reportOf(seating, seat)?.phase ?? 'running') !== 'running',
  )
  const candidates = reports
    .filter(({ name, memberId }) => !memberId && !seats.some((seat) => seat.name === name))
    .filter(({ phase }) => phase === 'running')
    .filter(({ fitness }) => fitness === 'fit' || (fitness === 'resting' && isHandover))
    // In a rolling deploy, the newest instance is the last to stop.
    .toSorted((a, b) => b.startedAtMs - a.startedAtMs)
  const order = (seat: Seat): number => (seat.id === leader ? 0 : seat.isVoter ? 1 : 2)
  const holders = seats
    .filter((seat) => mayStay(seating, seat))
    .toSorted((a, b) => order(a) - order(b) || a.silentMs - b.silentMs)
    .map(({ name, lastReport }) => ({ name, keepsDisk: lastReport?.keepsDisk ?? true }))
  const { kept = [], lost = [] } = Object.groupBy([...holders, ...candidates], ({ keepsDisk }) =>
    keepsDisk ? 'kept' : 'lost',
  )
  // If everything is stopping, a handover to an instance without a disk would lose the data.
  const restarting = seats.filter(
    (seat) => seat.isVoter && isStopping(seat) && seat.lastReport!.keepsDisk && !isSilent(seat),
  )
  return [...kept, ...(lost.length > 0 ? restarting : []), ...lost].map(({ name }) => name)
}

function mayStay(seating: Seating, seat: Seat): boolean {
  if (isStopping(seat) || isSilent(seat)) return false
  if (seat.isVoter) return true
  const report = reportOf(seating, seat)
  if (report === undefined) return seat.silentMs < LEARNER_SILENT_MS
  return report.fitness !== 'unfit' && seat.behindMs < CATCH_UP_MS_MAX
}

function retire(seating: Seating, leaving: readonly Seat[]): SeatChange | undefined {
  const { seats, leader } = seating
  // The leader goes last, because a new one would begin the copies again.
  const [seat] = leaving.toSorted(
    (a, b) => b.silentMs - a.silentMs || Number(a.id === leader) - Number(b.id === leader),
  ) as [Seat]
  const others = seats.filter((other) => other.isVoter && other !== seat)
  const serving = others.filter((one) => one.silentMs === 0 && isServing(reportOf(seating, one)))
  if (serving.length < quorumOf(others.length)) return undefined
  if (seat.id === leader) {
    // A voter ignores a transfer until it has applied the last change, and writes wait meanwhile.
    const successor = serving.find((one) => reportOf(seating, one)!.member!.epoch === seating.epoch)
    return successor && { type: 'transfer', id: successor.id }
  }
  const service = reportOf(seating, seat)?.member?.service ?? 'drained'
  return { type: service === 'drained' || isSilent(seat) ? 'remove' : 'drain', id: seat.id }
}

function isStopping({ lastReport }: Seat): boolean {
  return lastReport !== undefined && lastReport.phase !== 'running'
}

function isSilent({ silentMs }: Seat): boolean {
  return silentMs >= SILENT_MS
}

function reportOf({ reports }: Seating, { name }: Seat): Report | undefined {
  return reports.find((report) => report.name === name)
}
