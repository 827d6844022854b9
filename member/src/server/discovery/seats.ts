// Decides the leader's next membership change, so that the best instances hold the seats. A seat
// moves in four steps: the successor is added as a learner, it is promoted, the old voter drains,
// and it is removed. The number of voters is odd except between these steps. Where voters keep no
// disks, the newest other instances stay learners as spares. This module does no I/O.

import { quorumOf } from '../../../../lib/health.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { isServing, type Report } from './report.ts'
import { spreadBetter } from './spread.ts'

/** A voter that has been silent for this long is replaced, if another instance can take its seat. */
export const SILENT_MS = 15_000
/** A learner whose instance does not answer gets less time, but enough to start on a busy machine. */
const LEARNER_SILENT_MS = 5000
const CATCH_UP_MS_MAX = 600_000
/** If a platform stops all instances, each has had its signal within this time of the first. */
const SIGNALS_MS = 3000
/** A deploy moves the seats anyway, so they are spread only after this time without one. */
const STEADY_MS = 10_000

/** A member as the leader sees it. */
export interface Seat {
  readonly id: MemberId
  readonly name: string
  readonly isVoter: boolean
  /** These are the times since it last responded to this leader, and since it was last caught up. */
  readonly silentMs: number
  readonly behindMs: number
  /** The time since its instance was told to stop, or 0. */
  readonly stoppingMs: number
  /** True if its instance has evidently ended, and is not just slow or cut off. */
  readonly hasEnded: boolean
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
  /** The time since an instance last came, opened, began to stop or went. */
  readonly steadyMs: number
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
  const target = targetOf(seating)
  const { wanted, chosen, spares, learners, leaving } = target
  const unwanted = learners.find(({ name }) => !chosen.includes(name) && !spares.includes(name))
  if (unwanted !== undefined) return { type: 'remove', id: unwanted.id }
  const add = (names: readonly string[], copying: readonly Seat[]): SeatChange | undefined => {
    const name = names.find((one) => !seating.seats.some((seat) => seat.name === one))
    // The data is safe once a majority of successors has it, so no further copy competes with theirs.
    return name !== undefined && copying.length < quorumOf(wanted)
      ? { type: 'add', name }
      : undefined
  }
  const successors = learners.filter(({ name }) => chosen.includes(name))
  const change = add(chosen, successors) ?? moveSeat(seating, target, successors)
  if (change !== undefined || (leaving.length > 0 && successors.length > 0)) return change
  const behind = learners.filter(({ behindMs }) => behindMs > 0)
  return add(spares, behind)
}

/**
 * Returns the names of the waiting instances that may open (opening.ts). Members open one at a time,
 * so that a platform which answers each with a kill takes one voter at a time. `latest` is the member
 * that last had its turn, and may be opening right now.
 */
export function planOpenings(seating: Seating, latest: string | undefined): readonly string[] {
  const { seats, reports, epoch } = seating
  const waiting = reports.flatMap(({ opening, name }) => (opening === 'waiting' ? name : []))
  if (waiting.length === 0) return []
  const { wanted, chosen, spares, voters } = targetOf(seating)
  // A voter that has applied the newest membership was alive after the waiting member was added.
  const areSound = voters.every((voter) => {
    const report = reportOf(seating, voter)
    const isCurrent = isServing(report) && report!.member!.epoch === epoch
    return isCurrent && voter.silentMs === 0 && chosen.includes(voter.name)
  })
  if (!areSound || voters.length !== oddAtMost(chosen.length)) return []
  const isTurn = !reports.some(({ opening }) => opening === 'opened')
  const queue = seats.filter(({ name }) => waiting.includes(name))
  const next = queue.find(({ name }) => name === latest) ?? queue.find((one) => one.behindMs === 0)
  const isFurther = (name: string): boolean =>
    spares.length === wanted && !chosen.includes(name) && !spares.includes(name)
  return waiting.filter((name) => (isTurn && name === next?.name) || isFurther(name))
}

interface Target {
  readonly wanted: number
  /** The names of the instances that should vote, and of those that should keep a copy ready. */
  readonly chosen: readonly string[]
  readonly spares: readonly string[]
  readonly voters: readonly Seat[]
  readonly learners: readonly Seat[]
  /** The voters that are not chosen. */
  readonly leaving: readonly Seat[]
}

function targetOf(seating: Seating): Target {
  const { seats, reports } = seating
  const wanted = wantedVoterCount(reports)
  const voters = seats.filter(({ isVoter }) => isVoter)
  const known = new Map([
    ...reports.map((report) => [report.name, report] as const),
    ...seats.map(({ name, lastReport }) => [name, lastReport] as const),
  ])
  const votes = (name: string): boolean => voters.some((voter) => voter.name === name)
  const isListed = (name: string): boolean => known.get(name)?.isListed !== false
  const ranked = rankInstances(seating)
  // An unlisted instance may be a short job. It gets a seat only if the data would otherwise end.
  const isLastResort =
    !ranked.some(isListed) && voters.some((one) => isHandingOver(seating, one) && isDiskless(one))
  const eligible = ranked.filter((name) => votes(name) || isListed(name) || isLastResort)
  const chosen = chooseByPlace(seating, eligible, wanted) ?? eligible.slice(0, wanted)
  const room = voters.some(isDiskless) ? wanted - chosen.filter((name) => !votes(name)).length : 0
  const spares = ranked
    .filter((name) => !votes(name) && !chosen.includes(name))
    .toSorted((a, b) => newestFirst(known.get(a), known.get(b)) || (a < b ? -1 : 1))
    .slice(0, room)
  const leaving = voters.filter(({ name }) => !chosen.includes(name))
  return { wanted, chosen, spares, voters, leaving, learners: seats.filter((one) => !one.isVoter) }
}

/** Returns undefined unless others than the first of `ranked` should vote, because of where they run. */
function chooseByPlace(
  seating: Seating,
  ranked: readonly string[],
  wanted: number,
): readonly string[] | undefined {
  const voters = seating.seats.filter(({ isVoter }) => isVoter)
  // A vacant seat goes to whichever instance can take it soonest.
  if (voters.some((voter) => voter.silentMs > 0 || isStopping(voter))) return undefined
  const votes = ({ name }: Report): boolean => voters.some((voter) => voter.name === name)
  const reports = ranked.flatMap((name) => reportOf(seating, { name }) ?? [])
  const current = reports.slice(0, wanted)
  if (current.filter(votes).length < wanted) return undefined
  // A move whose successor votes already is completed in any case.
  const movable = seating.steadyMs >= STEADY_MS ? reports : reports.filter(votes)
  return spreadBetter(current, movable)?.map(({ name }) => name)
}

function moveSeat(
  seating: Seating,
  { wanted, voters, leaving }: Target,
  successors: readonly Seat[],
): SeatChange | undefined {
  const isEven = voters.length % 2 === 0
  if (leaving.length > 0 && (isEven || voters.length > wanted)) return retire(seating, leaving)
  const ready = successors.filter(
    (learner) => learner.behindMs === 0 && reportOf(seating, learner)?.member?.voters.length,
  )
  if (leaving.length > 0 && leaving.every(isDiskless)) {
    // A dead voter goes first, so that the majority does not depend on its successor meanwhile.
    if (ready.length > 0 && leaving.every(isSilent)) return retire(seating, leaving)
    // The majority would end with these voters, so the cluster shrinks to those that stay.
    const staying = voters.filter((voter) => !leaving.includes(voter))
    const isDoomed = ready.length === 0 && staying.length < quorumOf(voters.length)
    // A job that became a voter as a last resort must not get the only copy.
    const hasHeir = staying.some(({ lastReport }) => lastReport?.isListed !== false)
    const isDue = leaving.every((seat) => isSilent(seat) || seat.stoppingMs >= SIGNALS_MS)
    if (isDoomed && isDue && hasHeir) return retire(seating, leaving)
  }
  // A cluster grows by two voters at once, because an even number tolerates no more failures.
  const count = leaving.length > 0 || isEven ? 1 : 2
  if (ready.length < count) return undefined
  return { type: 'promote', ids: ready.slice(0, count).map(({ id }) => id) }
}

/** Returns the names of the instances that may run a member, with the best first. */
function rankInstances(seating: Seating): readonly string[] {
  const { seats, reports, leader } = seating
  const isHandover = seats.some(
    (seat) => isHandingOver(seating, seat) || (seat.isVoter && seat.hasEnded && isDiskless(seat)),
  )
  const candidates = reports
    .filter(({ name, memberId }) => !memberId && !seats.some((seat) => seat.name === name))
    .filter(({ phase }) => phase === 'running')
    .filter(({ fitness }) => fitness === 'fit' || (fitness === 'resting' && isHandover))
    .toSorted(newestFirst)
  const order = (seat: Seat): number => (seat.id === leader ? 0 : seat.isVoter ? 1 : 2)
  const holders = seats
    .filter((seat) => mayStay(seating, seat))
    .toSorted(
      (a, b) =>
        order(a) - order(b) ||
        a.silentMs - b.silentMs ||
        (a.isVoter ? 0 : a.behindMs - b.behindMs || newestFirst(a.lastReport, b.lastReport)),
    )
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

/** In a rolling deploy, the newest instance is the last to stop. */
function newestFirst(a: Report | undefined, b: Report | undefined): number {
  return (b?.startedAtMs ?? 0) - (a?.startedAtMs ?? 0)
}

function isHandingOver(seating: Seating, seat: Seat): boolean {
  return seat.isVoter && isStopping(seat) && reportOf(seating, seat) !== undefined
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

function isSilent(seat: Seat): boolean {
  return seat.silentMs >= SILENT_MS || (seat.silentMs > 0 && seat.hasEnded && isDiskless(seat))
}

function isDiskless({ lastReport }: Seat): boolean {
  return lastReport?.keepsDisk === false
}

function reportOf({ reports }: Seating, { name }: Pick<Seat, 'name'>): Report | undefined {
  return reports.find((report) => report.name === name)
}
