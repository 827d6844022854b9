// The linearizable reads of this process (§6.4). All reads that arrive in one turn share one
// read-index round, and proceed once the state machine has applied the index that the round
// returned. A retry is always safe, so a round that is late or refused is retried until the reads'
// deadlines.

import type { Clock } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { Index } from '../../../wire/raft-types.ts'
import type { NodeObserver } from '../types.ts'

/** One object per read. A front end may supply its own, and `Reads` fills in the fields. */
export interface WaitingRead {
  timeoutAtMs: number
  settled: boolean
  /**
   * Called when a read of the local state is linearizable. Must not throw. Either this or `failed`
   * is called, once.
   */
  confirmed(): void
  failed(error: unknown): void
}

interface Round {
  readonly reads: WaitingRead[]
  readonly sentAtMs: number
}

export class Reads {
  readonly #clock: Clock
  readonly #readsMax: number
  readonly #retryMs: number
  readonly #origin: string
  readonly #metrics: Pick<NodeObserver, 'count'> | undefined
  readonly #isDelayed: (() => boolean) | undefined
  #round = 0
  #count = 0
  #unsent: WaitingRead[] = []
  /**
   * Refused reads are retried at the next tick, so that a member without a leader does not retry in
   * every turn.
   */
  #refused: WaitingRead[] = []
  readonly #rounds = new Map<string, Round>()
  /** The confirmed rounds that wait for the state machine. There are few: one element per round. */
  #confirmed: { readonly index: Index; readonly reads: WaitingRead[] }[] = []
  /** These reads are already linearizable, and wait only while `isDelayed` returns true. */
  #delayed: WaitingRead[] = []
  #closed: RaftbaseError | undefined

  /**
   * `options.origin` is 16 hex digits, new at each start, which makes every context unique for
   * ever.
   */
  constructor(options: {
    clock: Clock
    readsMax: number
    retryMs: number
    origin: string
    metrics?: Pick<NodeObserver, 'count'> | undefined
    /** Returns true while reads should wait for the expiry of overdue keys. It bounds that time. */
    isDelayed?: () => boolean
  }) {
    this.#isDelayed = options.isDelayed
    this.#metrics = options.metrics
    this.#clock = options.clock
    this.#readsMax = options.readsMax
    this.#retryMs = options.retryMs
    this.#origin = options.origin
  }

  get count(): number {
    return this.#count
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0
  }

  /**
   * Resolves when a local read is linearizable. Rejects with TIMEOUT, OVERLOADED or SHUTTING_DOWN.
   */
  wait(timeoutMs: number): Promise<void> {
    return new Promise<void>((confirmed, failed) => {
      this.enter({ timeoutAtMs: 0, settled: false, confirmed, failed }, timeoutMs)
    })
  }

  /** Works like `wait`, for a caller that supplies the waiting object. */
  enter(read: WaitingRead, timeoutMs: number): void {
    if (this.#closed !== undefined) {
      read.settled = true
      read.failed(this.#closed)
      return
    }
    if (this.#count >= this.#readsMax) {
      const details = { waiting: this.#count }
      read.settled = true
      read.failed(new RaftbaseError('OVERLOADED', 'too many reads are waiting', { details }))
      return
    }
    this.#count++
    read.timeoutAtMs = this.#clock.monotonicMs() + timeoutMs
    read.settled = false
    this.#unsent.push(read)
  }

  /**
   * Starts a round for all waiting reads and returns its context, or undefined if no read waits.
   */
  startRound(): string | undefined {
    if (this.#unsent.length === 0) return undefined
    const context = `${this.#origin}.${++this.#round}`
    this.#rounds.set(context, { reads: this.#unsent, sentAtMs: this.#clock.monotonicMs() })
    this.#unsent = []
    return context
  }

  /**
   * Handles the leader's response to a round. A round that has been retried meanwhile is unknown
   * here and is ignored.
   */
  confirmed(context: string, index: Index, applied: Index): void {
    const round = this.#rounds.get(context)
    if (round === undefined) return
    this.#rounds.delete(context)
    if (index <= applied) this.#releaseOrDelay(round.reads)
    else this.#confirmed.push({ index, reads: round.reads })
  }

  refused(context: string): void {
    const round = this.#rounds.get(context)
    if (round === undefined) return
    this.#rounds.delete(context)
    for (const read of round.reads) if (!read.settled) this.#refused.push(read)
  }

  /** Called at each tick to queue the refused reads again. */
  retryRefused(): void {
    if (this.#refused.length === 0) return
    this.#unsent = this.#unsent.length === 0 ? this.#refused : [...this.#refused, ...this.#unsent]
    this.#refused = []
  }

  applied(index: Index): void {
    this.#maybeEndDelay()
    if (this.#confirmed.length === 0) return
    const ready = this.#confirmed.filter((entry) => entry.index <= index)
    if (ready.length === 0) return
    this.#confirmed = this.#confirmed.filter((entry) => entry.index > index)
    for (const { reads } of ready) this.#releaseOrDelay(reads)
  }

  /** Fails the reads that are past their deadline, and retries late rounds. */
  sweep(nowMs: number): void {
    if (this.#count === 0) return
    this.#maybeEndDelay()
    // A delayed read has a correct result, so it proceeds at its deadline instead of failing.
    this.#release(this.#delayed.filter((read) => read.timeoutAtMs <= nowMs))
    this.#delayed = this.#delayed.filter((read) => !read.settled)
    for (const [context, round] of this.#rounds) {
      this.#expire(round.reads, nowMs)
      if (nowMs - round.sentAtMs < this.#retryMs) continue
      this.#metrics?.count('slowReadIndex')
      this.refused(context)
    }
    for (const { reads } of this.#confirmed) this.#expire(reads, nowMs)
    this.#expire(this.#unsent, nowMs)
    this.#unsent = this.#unsent.filter((read) => !read.settled)
    this.#expire(this.#refused, nowMs)
    this.#refused = this.#refused.filter((read) => !read.settled)
  }

  close(error: RaftbaseError): void {
    this.#closed = error
    this.failAll(error)
  }

  failAll(error: RaftbaseError): void {
    const all = [
      ...this.#unsent,
      ...this.#refused,
      ...this.#delayed,
      ...[...this.#rounds.values()].flatMap((round) => round.reads),
      ...this.#confirmed.flatMap((entry) => entry.reads),
    ]
    this.#unsent = []
    this.#refused = []
    this.#rounds.clear()
    this.#confirmed = []
    this.#delayed = []
    for (const read of all) this.#fail(read, error)
  }

  #releaseOrDelay(reads: readonly WaitingRead[]): void {
    if (this.#isDelayed?.() === true) for (const read of reads) this.#delayed.push(read)
    else this.#release(reads)
  }

  #maybeEndDelay(): void {
    if (this.#delayed.length === 0 || this.#isDelayed?.() === true) return
    const reads = this.#delayed
    this.#delayed = []
    this.#release(reads)
  }

  #release(reads: readonly WaitingRead[]): void {
    for (const read of reads) {
      if (read.settled) continue
      read.settled = true
      this.#count--
      read.confirmed()
    }
  }

  #expire(reads: readonly WaitingRead[], nowMs: number): void {
    for (const read of reads) {
      if (read.settled || read.timeoutAtMs > nowMs) continue
      this.#metrics?.count('failedRead')
      this.#fail(
        read,
        new RaftbaseError('TIMEOUT', 'leadership was not confirmed before the deadline'),
      )
    }
  }

  #fail(read: WaitingRead, error: RaftbaseError): void {
    if (read.settled) return
    read.settled = true
    this.#count--
    read.failed(error)
  }
}
