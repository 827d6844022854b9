// Decides which program writes a machine's snapshots when every member runs one. A program that
// differs from a snapshot stops, so during a rolling upgrade an old program has to write them.
//
// Each program announces itself in the log when it opens the machine. Its rank is the number of
// other voters that have not done so since. Rank 0 requests checkpoints, and the others step in one
// after another if it does not. Ranks only order the attempts: any program may safely write a
// snapshot.
//
// Clients are too many to list, so they have no ranks. They step in after the first two voters, and
// the more clients have announced themselves after one, the sooner it does. It then stays ahead of
// the other clients, so that hundreds of them do not write the same entry at once.

import type { Checkpoints } from './checkpoints.ts'
import { isTransient } from '../../client/failures.ts'
import type { Follower, MachineParts } from './follower.ts'
import type { LogEntry } from './layout.ts'
import type { Proposer } from './proposer.ts'

/** A program gives each more senior program this long to request a checkpoint. */
const TURN_MS = 2000
const RETRY_MS = 500
const RETRY_MS_MAX = 60_000
/** An announcement is an item that activates version 1, so it changes no replica. */
const ANNOUNCEMENT = '{"version":1,"openedBy":'

export interface Roster {
  /** The name of this program's member or client. */
  readonly name: string
  /** Returns the names of all voters. A client leaves it out. */
  readonly voters?: () => readonly string[]
}

interface SeniorityOptions extends MachineParts {
  readonly roster: Roster
  readonly follower: Follower
  readonly checkpoints: Checkpoints
  /** It is called when `isVerified` may have changed. */
  readonly changed: () => void
}

export class Seniority {
  readonly #options: SeniorityOptions
  /**
   * The members that announced themselves after this program. It is undefined until this program
   * has announced itself.
   */
  #juniors: Set<string> | undefined
  #juniorClientCount = 0
  /** The indexes of the last entries with an announcement, and with a command. */
  #announcementIndex = 0
  #commandIndex = 0
  #requestedLastCheckpoint = false
  #cannotCompare = false

  constructor(options: SeniorityOptions) {
    this.#options = options
  }

  get isVerified(): boolean {
    return this.#options.checkpoints.hasMatched || this.#cannotCompare
  }

  /**
   * A program that has stepped in stays the writer, so an absent senior delays commands only once.
   */
  get isWriter(): boolean {
    return this.#requestedLastCheckpoint || this.#rank === 0
  }

  /** A client leaves a due timer to the voters and to more senior clients for this long. */
  get timerDelayMs(): number {
    const { roster, follower } = this.#options
    if (roster.voters !== undefined || this.isWriter || follower.storedLog.format !== 2) return 0
    return TURN_MS / Math.log2(2 + this.#juniorClientCount)
  }

  get #rank(): number {
    const { voters, name: own } = this.#options.roster
    return voters?.().filter((name) => name !== own && !this.#juniors?.has(name)).length ?? 1
  }

  get #turnMs(): number {
    const isClient = this.#options.roster.voters === undefined
    return isClient && this.isWriter ? TURN_MS / 2 : TURN_MS + this.timerDelayMs
  }

  applied(
    { lines }: LogEntry,
    { index, isOwn, hasCommands }: { index: number; isOwn: boolean; hasCommands: boolean },
  ): void {
    const { checkpoints } = this.#options
    if (hasCommands) this.#commandIndex = index
    if (index > 0 && checkpoints.lastIndex === index) this.#requestedLastCheckpoint = isOwn
    for (const line of lines) {
      if (!line.startsWith(ANNOUNCEMENT)) continue
      this.#announcementIndex = index
      const { openedBy, isClient } = JSON.parse(line) as { openedBy: string; isClient?: true }
      if (isOwn) [this.#juniors, this.#juniorClientCount] = [new Set(), 0]
      else if (isClient === undefined) this.#juniors?.add(openedBy)
      else if (this.#juniors !== undefined) this.#juniorClientCount++
    }
  }

  /** Resolves with false if another program has requested a checkpoint meanwhile. */
  async waitForTurn(): Promise<boolean> {
    const { checkpoints, follower, rpc } = this.#options
    const { lastIndex, storedIndex } = checkpoints
    const isTaken = (): boolean =>
      checkpoints.lastIndex > lastIndex || checkpoints.storedIndex > storedIndex
    let turns = 0
    const isOver = (): boolean =>
      isTaken() || turns >= this.#rank || (this.#requestedLastCheckpoint && checkpoints.isDue)
    let hasWaitedAgain = false
    while (!isOver()) {
      if (await follower.waiters.until(isOver, this.#turnMs)) break
      const startMs = rpc.clock.monotonicMs()
      await follower.catchUp({})
      // A slow read suggests an outage, in which no senior could act. That turn is repeated once.
      hasWaitedAgain = !hasWaitedAgain && rpc.clock.monotonicMs() - startMs > RETRY_MS
      if (!hasWaitedAgain) turns++
    }
    return !isTaken()
  }

  /** Requests the checkpoints that any program needs, until the machine ends. It never rejects. */
  async run(proposer: Pick<Proposer, 'chooseFormat' | 'propose' | 'checkpoint'>): Promise<void> {
    const { rpc, signal, checkpoints, follower, roster } = this.#options
    const backoff = rpc.backoff({ baseMs: 2 * RETRY_MS, maxMs: RETRY_MS_MAX })
    while (!signal.aborted && !rpc.isClosed) {
      try {
        await proposer.chooseFormat()
        if (follower.storedLog.format !== 2) {
          this.#waiveComparison()
          await follower.waiters.until(() => follower.storedLog.format === 2, Infinity)
        }
        if (this.#mustAnnounce) {
          const mark = roster.voters === undefined ? ',"isClient":true' : ''
          await proposer.propose(`${ANNOUNCEMENT}${JSON.stringify(roster.name)}${mark}}`, {})
          await follower.catchUp({})
        }
        const { storedIndex } = checkpoints
        if (await this.#waitForNeed()) await proposer.checkpoint()
        if (checkpoints.storedIndex > storedIndex) backoff.reset()
      } catch (error) {
        const isPermanent = !isTransient(error)
        checkpoints.failed(error)
        // A full store or a read-only user must not block the rollout that may fix it.
        if (isPermanent && !signal.aborted) this.#waiveComparison()
        await rpc.pause(isPermanent ? backoff.nextMs() : RETRY_MS, signal)
      }
    }
  }

  /** A program that fell behind may have missed the checkpoint that was made for it. */
  get #mustAnnounce(): boolean {
    const { hasMatched, storedIndex } = this.#options.checkpoints
    return this.#juniors === undefined || (!hasMatched && this.#announcementIndex <= storedIndex)
  }

  /** Resolves with false if a snapshot has been stored meanwhile. */
  async #waitForNeed(): Promise<boolean> {
    const { checkpoints, follower } = this.#options
    const { storedIndex } = checkpoints
    const isStored = (): boolean => checkpoints.storedIndex > storedIndex
    const isOver = (): boolean =>
      isStored() ||
      this.#announcementIndex > storedIndex ||
      checkpoints.isDue ||
      checkpoints.isOverdue
    await follower.waiters.until(() => isOver() || this.#commandIndex > storedIndex, Infinity)
    await follower.waiters.until(isOver, checkpoints.quietMs)
    return !isStored()
  }

  #waiveComparison(): void {
    this.#cannotCompare = true
    this.#options.changed()
  }
}
