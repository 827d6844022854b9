// Sends requests and retries them, so that an election or a failed member causes a delay and not an
// error. A request that may have been applied is retried only if it is idempotent.

import { type Clock, systemClock, systemTimers, type Timers } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { randomId } from '../../../lib/prng.ts'
import { CODES } from '../grpc/status.ts'
import { AbortListeners } from './abort-listeners.ts'
import type { SendOptions, Channel, StreamingCall, Listener } from './channel.ts'
import { becauseLeaderless, errorOf, isRetryable, mayHaveHappened } from './failures.ts'
import type { Method } from './methods.ts'
import { ReadLimiter } from './read-limiter.ts'
import type { TimeObserver } from './time-observer.ts'
import { WatchCalls } from './watch-calls.ts'
import { type WatchRetries, watchRetries } from './watch-retries.ts'
import { WriteGate, type WriteHold } from './write-gate.ts'

/** The default timeout of a request. */
export const TIMEOUT_MS = 10_000
/** A longer timeout would overflow timers. The member limits each attempt itself. */
const ATTEMPT_MS_MAX = 24 * 60 * 60 * 1000
const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 500

/** The clock, timers and ID source of a client. A simulation supplies its own. */
export interface ClientDependencies {
  readonly clock: Clock
  readonly timers: Timers
  /** Returns a unique ID. */
  readonly newId: () => string
  /** Only the clients of a test cluster have one. */
  readonly timeObserver?: TimeObserver
}

export const SYSTEM_DEPENDENCIES: ClientDependencies = {
  clock: systemClock,
  timers: systemTimers,
  newId: randomId,
}

/** A lease that a client's writes with the same TTL share, where the server has no deadlines. */
export interface SharedLease {
  readonly id: bigint
  /** Writes use the lease until this time of the monotonic clock. */
  readonly untilMs: number
  isGranted: boolean
}

export class Caller {
  /** The leases by TTL in seconds, oldest first. The client and its locks use the same ones. */
  readonly sharedLeases = new Map<number, SharedLease>()
  /** True from the program's call of `close` on. The channel stays open to release its locks. */
  isClosing = false
  /** Reports a state that needs a person, once for each key. The library's clients replace it. */
  warn: (key: string, message: string) => void = () => undefined
  readonly abortListeners = new AbortListeners()
  readonly watchCalls: WatchCalls
  readonly watchReads = new ReadLimiter()
  readonly watchRetries: WatchRetries
  readonly #channel: Channel
  readonly #dependencies: ClientDependencies
  readonly #gate: WriteGate

  constructor(channel: Channel, dependencies: ClientDependencies) {
    this.#channel = channel
    this.#dependencies = dependencies
    this.watchCalls = new WatchCalls(channel, dependencies.timers)
    this.watchRetries = watchRetries(channel, dependencies.timers)
    this.#gate = new WriteGate(dependencies.timers)
  }

  get clock(): Clock {
    return this.#dependencies.clock
  }

  get timers(): Timers {
    return this.#dependencies.timers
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

  get failure(): Error | undefined {
    return this.#channel.failure
  }

  /** Rejects with RaftbaseError, or with the reason of the signal. */
  async call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { signal, timeoutMs = TIMEOUT_MS, isLocal }: Omit<SendOptions, 'token' | 'isRepeatable'> = {},
  ): Promise<Response> {
    const deadlineMs = this.clock.monotonicMs() + timeoutMs
    const bytes = method.encode(request)
    if (method.isRead !== true && !this.#gate.isOpen) {
      await this.#gate.pass(timeoutMs <= ATTEMPT_MS_MAX ? timeoutMs : Infinity, signal)
    }
    let isInDoubt = false
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      signal?.throwIfAborted()
      const leftMs = Math.max(1, deadlineMs - this.clock.monotonicMs())
      const limit = leftMs <= ATTEMPT_MS_MAX ? { timeoutMs: leftMs } : {}
      const options = { ...limit, signal, isLocal, isRepeatable: method.isRead }
      const reply = await this.#channel.call(method.path, bytes, options)
      if (reply.status.code === CODES.ok) return method.decode(reply.message ?? new Uint8Array(0))
      signal?.throwIfAborted()
      const error = errorOf(reply)
      const isLastAttempt =
        method.isSentOnce === true || this.clock.monotonicMs() + pauseMs >= deadlineMs
      isInDoubt ||=
        method.isRead !== true && (reply.isUnanswered === true || mayHaveHappened(error))
      if (isLastAttempt || this.isClosed || !isRetryable(error, method.isIdempotent)) {
        // Even if the last attempt was certainly not applied, an earlier one may have been.
        throw isInDoubt ? withCode('OUTCOME_UNKNOWN', error) : this.#notAppliedError(error)
      }
      await this.pause(pauseMs, signal)
    }
  }

  /** Returns the error for a read, or for a write that was certainly not applied. */
  #notAppliedError(error: RaftbaseError): RaftbaseError {
    if (this.failure !== undefined && error.code === 'SHUTTING_DOWN')
      return closedError(this.failure)
    const isUnanswered = error.code === 'OUTCOME_UNKNOWN'
    if (this.isClosed && (isUnanswered || error.code === 'PEER_UNREACHABLE')) {
      return closedError(this.failure)
    }
    return isUnanswered ? withCode('TIMEOUT', error) : error
  }

  /** Returns the error for a wait that timed out here. It names a missing majority as the cause. */
  timeoutError(message: string, code: 'TIMEOUT' | 'OUTCOME_UNKNOWN' = 'TIMEOUT'): RaftbaseError {
    if (this.#channel.isLeaderless !== true) return new RaftbaseError(code, message)
    return new RaftbaseError(code, becauseLeaderless(message), { details: { reason: 'noLeader' } })
  }

  /** Delays every write that begins from now on, until the hold is released. */
  holdWrites(): WriteHold {
    return this.#gate.hold()
  }

  listen(path: string, request: Uint8Array, listener: Listener): StreamingCall {
    return this.#channel.listen(path, request, listener)
  }

  /** Resolves after `delayMs`, or as soon as `signal` aborts. */
  pause(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const onEnd = (): void => {
        timer.cancel()
        signal?.removeEventListener('abort', onEnd)
        resolve()
      }
      const timer = this.#dependencies.timers.after(delayMs, onEnd)
      if (signal?.aborted === true) onEnd()
      else signal?.addEventListener('abort', onEnd)
    })
  }

  /** Every call after this one fails. */
  close(): void {
    this.#channel.close()
  }
}

/** Keeps the message and the reason of `cause`. */
function withCode(code: 'OUTCOME_UNKNOWN' | 'TIMEOUT', cause: RaftbaseError): RaftbaseError {
  const details = defined({ reason: cause.details['reason'] })
  return new RaftbaseError(code, cause.message, { cause, details })
}

/** Returns the error for a call on something that has been closed. */
export function closedError(
  cause?: Error,
  subject = "this program's member or client",
): RaftbaseError {
  const ending = cause === undefined ? 'has been closed' : `has stopped: ${cause.message}`
  return new RaftbaseError('SHUTTING_DOWN', `${subject} ${ending}`, { cause })
}
