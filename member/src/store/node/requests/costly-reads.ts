// Runs the reads that are too costly to finish at once (X12). A few of them take turns, slice by
// slice, and together hold the event loop for a bounded time before other work continues. The rest
// are queued, and hold nothing of the key space until they begin. Each confined user has its own
// queue, and the queues take turns.

import type { Clock, Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { UserShares } from '../../../net/budget/user-shares.ts'
import type { Slices } from '../../mvcc/store.ts'

/** Each running read holds a list of its rows, and versions that a compaction would remove. */
export const RUNNING_MAX = 4
export const WAITING_MAX = 4096
/** A turn ends at whichever of these two limits comes first. */
const TURN_MS = 2
const TURN_SLICES = 128

export interface CostlyReader {
  readonly confinedUser?: string | undefined
  /** True if the client has gone. */
  readonly isAborted: boolean
  /**
   * Called if the work was rejected (OVERLOADED), was given up (TIMEOUT), or has thrown. Must not
   * throw.
   */
  failed(error: unknown): void
}

interface Read {
  readonly work: Slices<void>
  readonly reader: CostlyReader
  readonly sinceMs: number
}

interface CostlyReadsOptions {
  readonly clock: Clock
  readonly timers: Timers
  /**
   * How long a read may be queued. A read that has begun continues for as long as its client waits.
   */
  readonly requestTimeoutMs: number
}

export class CostlyReads {
  readonly #options: CostlyReadsOptions
  readonly #running: Read[] = []
  readonly #runningShares = new UserShares()
  /** The queues by confined user, in the order of their turns. No queue is empty. */
  readonly #queues = new Map<string | undefined, Read[]>()
  readonly #waitingShares = new UserShares()
  #waitingCount = 0
  #isScheduled = false

  constructor(options: CostlyReadsOptions) {
    this.#options = options
  }

  /** Runs `work` to its end, or reports the failure to `reader`. */
  add(work: Slices<void>, reader: CostlyReader): void {
    const user = reader.confinedUser
    const free = WAITING_MAX - this.#waitingCount
    if (free <= 0 || !this.#waitingShares.allows(user, 1, free)) {
      reader.failed(new RaftbaseError('OVERLOADED', 'too many expensive reads are queued'))
      return
    }
    const queue = this.#queues.get(user) ?? []
    queue.push({ work, reader, sinceMs: this.#options.clock.monotonicMs() })
    this.#queues.set(user, queue)
    this.#waitingShares.add(user, 1)
    this.#waitingCount++
    this.#schedule()
  }

  /** Works like `add`, but returns a promise. */
  resultOf<Result>(
    work: Slices<Result>,
    signal: Pick<AbortSignal, 'aborted'>,
    confinedUser?: string,
  ): Promise<Result> {
    return new Promise((resolve, failed) => {
      function* whole(): Slices<void> {
        resolve(yield* work)
      }
      this.add(whole(), {
        confinedUser,
        get isAborted() {
          return signal.aborted
        },
        failed,
      })
    })
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#options.timers.endOfTurn(() => this.#turn())
  }

  #turn(): void {
    const { clock } = this.#options
    const startMs = clock.monotonicMs()
    this.#isScheduled = false
    for (let i = 0; i < TURN_SLICES && clock.monotonicMs() - startMs < TURN_MS; i++) {
      this.#advanceOneQueue(startMs)
      const read = this.#running.shift()
      if (read === undefined) return
      if (step(read)) this.#running.push(read)
      else this.#runningShares.add(read.reader.confinedUser, -1)
    }
    this.#schedule()
  }

  /** Begins the first read that may run, or gives up one that has waited too long. */
  #advanceOneQueue(nowMs: number): void {
    const free = RUNNING_MAX - this.#running.length
    for (const [user, queue] of this.#queues) {
      const mayRun = free > 0 && this.#runningShares.allows(user, 1, free)
      if (!mayRun && nowMs - queue[0]!.sinceMs < this.#options.requestTimeoutMs) continue
      const read = queue.shift()!
      this.#queues.delete(user)
      if (queue.length > 0) this.#queues.set(user, queue)
      this.#waitingShares.add(user, -1)
      this.#waitingCount--
      if (!mayRun) return giveUp(read)
      this.#running.push(read)
      this.#runningShares.add(user, 1)
      return
    }
  }
}

/** Runs one slice, and returns true if work remains. */
function step(read: Read): boolean {
  try {
    if (!read.reader.isAborted) return read.work.next().done !== true
    giveUp(read)
  } catch (error) {
    read.reader.failed(error)
  }
  return false
}

function giveUp({ work, reader }: Read): void {
  work.return()
  reader.failed(new RaftbaseError('TIMEOUT', 'an expensive read timed out'))
}
