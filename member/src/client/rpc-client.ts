// The state that all features of one client share, and their way to the cluster. Calls on a program's
// keys go through `queue`. The library's own requests, such as lease renewals, never wait there.

import { Backoff, type BackoffLimits } from '../../../lib/backoff.ts'
import { type Clock, pause, systemClock, systemTimers, type Timers } from '../../../lib/clock.ts'
import type { RaftbaseError } from '../../../lib/errors.ts'
import { type Prng, randomId, systemPrng } from '../../../lib/prng.ts'
import { AbortListeners } from './abort-listeners.ts'
import type { CallOptions, SendOptions, Channel, StreamingCall, Listener } from './channel.ts'
import { CallQueue } from './call-queue.ts'
import { endOfTurn } from './end-of-turn.ts'
import type { KeyRange } from './key-order.ts'
import { Sender, TIMEOUT_MS, timerMsOf } from './sender.ts'
import type { Method } from './methods.ts'
import { ReadLimiter } from './read-limiter.ts'
import { type MeteredTimes, runningTimes, SYSTEM_PAUSES, type Times } from './running-time.ts'
import type { TimeObserver } from './time-observer.ts'
import { UnfinishedWrites } from './unfinished-writes.ts'
import type { Warn } from './warning-codes.ts'
import { WatchCalls } from './watch-calls.ts'
import { type WatchRetries, watchRetries } from './watch-retries.ts'
import { WriteGate, type WriteHold } from './write-gate.ts'

export { closedError, TIMEOUT_MS } from './sender.ts'

/** The clock, timers and ID source of a client. A simulation supplies its own. */
export interface ClientDependencies extends MeteredTimes {
  /** Returns a unique ID. */
  readonly newId: () => string
  /** Randomizes the delays between retries. The default has a fixed seed. */
  readonly prng?: Prng
  /** Schedules the sending of a turn's calls. The default is a microtask. */
  readonly endOfTurn?: (send: () => void) => void
  /** Only the clients of a test cluster have one. */
  readonly timeObserver?: TimeObserver
}

export const SYSTEM_DEPENDENCIES: ClientDependencies = {
  clock: systemClock,
  timers: systemTimers,
  pauses: SYSTEM_PAUSES,
  newId: randomId,
  prng: systemPrng(),
  endOfTurn,
}

export const SYSTEM_RUNNING_TIMES = runningTimes(SYSTEM_DEPENDENCIES)

/** A lease that a client's writes with the same TTL share, where the server has no deadlines. */
export interface SharedLease {
  readonly id: bigint
  /** Writes use the lease until this time of the monotonic clock. */
  readonly untilMs: number
  isGranted: boolean
}

export class RpcClient {
  /** The leases by TTL in seconds, oldest first. The client and its locks use the same ones. */
  readonly sharedLeases = new Map<number, SharedLease>()
  /** True from the program's call of `close` on. The channel stays open to release its locks. */
  isClosing = false
  /** Reports a state that needs a person, without repeats. The library's clients replace it. */
  warn: Warn = () => undefined
  /** A write of keys settles only after this, which gets the time that is left and never rejects. */
  afterWrite:
    | ((
        ranges: readonly KeyRange[],
        revision: number,
        options: CallOptions,
      ) => Promise<void> | undefined)
    | undefined
  /** Timeouts use these. `clock`, `timers` and `pause` also count the program's pauses. */
  readonly running: Times
  readonly queue: CallQueue
  readonly unfinished: UnfinishedWrites
  readonly abortListeners = new AbortListeners()
  readonly watchCalls: WatchCalls
  readonly watchReads = new ReadLimiter()
  readonly watchRetries: WatchRetries
  readonly #channel: Channel
  readonly #dependencies: ClientDependencies
  readonly #gate: WriteGate
  readonly #sender: Sender

  constructor(channel: Channel, dependencies: ClientDependencies) {
    this.#channel = channel
    this.#dependencies = dependencies
    this.running = runningTimes(dependencies)
    this.watchCalls = new WatchCalls(channel, dependencies.timers)
    this.watchRetries = watchRetries(channel, dependencies.timers)
    this.#gate = new WriteGate(this.running.timers)
    this.#sender = new Sender(channel, dependencies)
    this.unfinished = new UnfinishedWrites(this.running.timers)
    this.queue = new CallQueue({
      ...dependencies,
      sender: this.#sender,
      gate: this.#gate,
      aborts: this.abortListeners,
      unfinished: this.unfinished,
      warn: (key, message) => this.warn(key, message),
    })
  }

  get clock(): Clock {
    return this.#dependencies.clock
  }

  get timers(): Timers {
    return this.#dependencies.timers
  }

  get pauses(): MeteredTimes['pauses'] {
    return this.#dependencies.pauses
  }

  get timeObserver(): TimeObserver | undefined {
    return this.#dependencies.timeObserver
  }

  newId(): string {
    return this.#dependencies.newId()
  }

  get isClosed(): boolean {
    return this.#channel.isClosed
  }

  get isLeaderless(): boolean {
    return this.#channel.isLeaderless === true
  }

  get connectionId(): number | undefined {
    return this.#channel.connectionId
  }

  get failure(): Error | undefined {
    return this.#channel.failure
  }

  /** Rejects with RaftbaseError, or with the reason of the signal. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { signal, timeoutMs = TIMEOUT_MS, isLocal }: Omit<SendOptions, 'token' | 'isRepeatable'> = {},
  ): Promise<Response> {
    const timeoutAtMs = this.running.clock.monotonicMs() + timeoutMs
    const bytes = method.encode(request)
    if (method.isRead !== true && !this.#gate.isOpen) {
      await this.#gate.pass(timerMsOf(timeoutMs) ?? Infinity, signal)
    }
    const call = { method, bytes, timeoutAtMs, signal, isLocal }
    return await this.#sender.send(call)
  }

  /** Returns the error for a wait that timed out here. It names a missing majority as the cause. */
  timeoutError(message: string, code?: 'TIMEOUT' | 'OUTCOME_UNKNOWN'): RaftbaseError {
    return this.#sender.timeoutError(message, code)
  }

  /** Delays every write that begins from now on, until the hold is released. */
  holdWrites(): WriteHold {
    return this.#gate.hold()
  }

  listen(path: string, request: Uint8Array, listener: Listener): StreamingCall {
    return this.#channel.listen(path, request, listener)
  }

  /** Returns the delays for one retry loop. */
  backoff(limits: BackoffLimits): Backoff {
    return new Backoff({ ...limits, prng: this.#sender.prng })
  }

  /** Resolves after `delayMs`, or as soon as `signal` aborts. */
  pause(delayMs: number, signal?: AbortSignal): Promise<void> {
    return pause(this.timers, delayMs, signal)
  }

  /**
   * Waits for the writes that have begun, and reports those that it gives up. Returns undefined if
   * there are none, so that an idle client can close synchronously.
   */
  finishWrites(): Promise<void> | undefined {
    this.isClosing = true
    return this.unfinished.finish()?.then((count) => this.#reportGivenUp(count))
  }

  async #reportGivenUp(count: number): Promise<void> {
    if (count === 0) return
    const message = `close() gave up on writes that did not complete in time (at most ${count}). They may not have been applied. Await a write to learn its outcome.`
    this.warn('abandonedWrites', message)
    // Node.js prints a warning in the next tick, and the program may exit right after `close`.
    const schedule = this.#dependencies.endOfTurn
    if (schedule !== undefined) await new Promise<void>((resolve) => schedule(resolve))
  }

  /** Every call after this one fails. */
  close(): void {
    this.#channel.close()
  }
}
