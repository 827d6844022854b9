// Administrative changes other than to the membership: limits in one member's configuration file
// after another, version changes, the feature level, and restarts with another peer URL. Responses
// get lost, and calls are then retried through another member.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { SimCluster } from '../cluster.ts'
import type { FaultAction } from './fault-plan.ts'
import { type SimLimit, type SimMember, urlOf } from '../member.ts'
import { updatePeerUrl } from './membership.ts'

export type Operation = Extract<
  FaultAction,
  { type: 'configure' | 'exchange' | 'finalize' | 'move' }
>

const LIMITS: readonly SimLimit[] = ['quotaBytes', 'snapshotLogBytes', 'requestBytesMax']
const TIMEOUT_MS = 3000
/** The pause before a retry after an unknown outcome. */
const RETRY_MS = 700
const ATTEMPTS_MAX = 8

interface Finalize {
  /** Undefined means the highest level that all members know. */
  readonly level: number | undefined
  readonly expectedEpoch: number | undefined
  lostResponses: number
  attempts: number
  via: number
}

export class Operations {
  readonly #cluster: SimCluster
  /** Schedules an action, which runs only if faults may still affect the member by then. */
  readonly #after: (ms: number, member: SimMember, run: () => void) => void
  #moveCount = 0
  /** A move is under way. */
  #isMoving = false

  constructor(
    cluster: SimCluster,
    after: (ms: number, member: SimMember, run: () => void) => void,
  ) {
    this.#cluster = cluster
    this.#after = after
  }

  inject(action: Operation): void {
    const { members } = this.#cluster
    switch (action.type) {
      case 'configure':
        return members[action.member % members.length]!.configure(action.limit, action.value)
      case 'exchange':
        return this.#exchange(members[action.member % members.length]!, action)
      case 'finalize':
        return this.#finalize({
          level: action.level === 0 ? undefined : action.level,
          // Some calls expect an epoch, and not always the current one.
          expectedEpoch: [undefined, undefined, 0, this.#cluster.newest?.epoch][action.which % 4],
          lostResponses: [0, 0, 1, 2][action.which % 4]!,
          attempts: 0,
          via: action.which,
        })
      default:
        return this.#move(members[action.member % members.length]!, action)
    }
  }

  /**
   * Removes what could keep the member from taking part. It gets the plan's limits and a version
   * that knows every level, and completes its move.
   */
  settle(member: SimMember): void {
    for (const limit of LIMITS) member.configure(limit, undefined)
    const { knownLevel } = this.#cluster.plan.settings
    if (member.knownLevel === knownLevel && member.peerUrl === member.listensAt) return
    // A new version or URL needs a new process.
    member.crash(undefined)
    member.exchange(knownLevel)
  }

  #exchange(member: SimMember, { level, downMs }: Extract<Operation, { type: 'exchange' }>): void {
    if (!member.isUp || member.isRemoved || member.isGone) return
    member.crash(undefined)
    member.exchange(level)
    this.#cluster.trace.log(member.name, `is exchanged for a program of level ${level}`)
    this.#after(downMs, member, () => member.start())
  }

  #finalize(pending: Finalize): void {
    const { members, world, trace } = this.#cluster
    if (pending.attempts++ >= ATTEMPTS_MAX) return
    const via = members[pending.via++ % members.length]!
    const { member, process } = via
    const later = (): void => {
      world.schedule({ delayMs: RETRY_MS, run: () => world.act(() => this.#finalize(pending)) })
    }
    if (member === undefined || process === undefined) return later()
    let isOver = false
    const again = (): void => {
      if (isOver) return
      isOver = true
      forget()
      later()
    }
    const forget = process.onKill(again)
    const { level, expectedEpoch } = pending
    const request = {
      ...(level === undefined ? {} : { level }),
      ...(expectedEpoch === undefined ? {} : { expectedEpoch }),
    }
    const run = async (): Promise<void> => {
      try {
        const done = await member.finalize(request, { timeoutMs: TIMEOUT_MS })
        // The level is raised even if the response is lost.
        this.#cluster.onFinalized(done.level)
        if (pending.lostResponses-- > 0) return again()
        isOver = true
        forget()
        trace.log(via.name, `finalized: level ${done.level}`)
      } catch (error) {
        if (!(error instanceof RaftbaseError)) return world.fail(error)
        const isUnknown = error.code === 'OUTCOME_UNKNOWN' || error.code === 'SHUTTING_DOWN'
        if (isUnknown) return again()
        isOver = true
        forget()
        trace.log(via.name, `finalize: ${error.code}`)
      }
    }
    void run()
  }

  // Addresses

  /**
   * Moves one member at a time, and only while the cluster knows every member's URL. Members that
   * moved at once would lose each other.
   */
  #move(member: SimMember, { isTold, waitMs, downMs }: Extract<Operation, { type: 'move' }>): void {
    const cluster = this.#cluster
    if (this.#isMoving || !isMovable(cluster, member) || !areAllUrlsCurrent(cluster)) return
    this.#isMoving = true
    const { name, incarnation } = member.identity
    const url = urlOf({ name: `${name}-m${++this.#moveCount}`, incarnation })
    const before = member.peerUrl
    member.peerUrl = url
    cluster.trace.log(
      member.name,
      `is to be reached at ${url}${isTold ? '' : ', which nobody is told'}`,
    )
    const restart = (): void => {
      this.#isMoving = false
      if (member.listensAt === url || !member.isUp) return
      member.crash(undefined)
      this.#after(downMs, member, () => member.start())
    }
    if (!isTold) return restart()
    updatePeerUrl(cluster, {
      id: member.id,
      peerUrl: url,
      lostResponses: this.#moveCount % 3,
      onEnd: (end) => {
        if (end === 'refused') {
          this.#isMoving = false
          // The member keeps its old URL, unless it has meanwhile started with the new one.
          if (member.listensAt !== url) member.peerUrl = before
          return
        }
        cluster.onAddress({ member, index: end.index, url })
        // A running member still listens at the old URL, and its connections stay open.
        this.#after(waitMs, member, restart)
      },
    })
  }
}

/** True if the member is ready, and its own state records the URL at which it listens. */
function isMovable({ current }: SimCluster, member: SimMember): boolean {
  if (!current.includes(member) || member.member === undefined || member.isPaused) return false
  return member.member.isReady() && recordedUrl(member, member.id) === member.listensAt
}

function areAllUrlsCurrent({ leader, current }: SimCluster): boolean {
  if (leader?.member === undefined) return false
  return current.every(
    (member) =>
      member.peerUrl === member.listensAt && recordedUrl(leader, member.id) === member.peerUrl,
  )
}

function recordedUrl({ member }: SimMember, id: MemberId): string | undefined {
  return member?.stateMachine.members.get(id)?.peerUrls.join()
}
