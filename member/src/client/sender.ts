// Sends requests and retries them, so that an election or a failed member causes a delay and not an
// error. A request that may have been applied is retried only if it is idempotent.

import { backoffMs } from '../../../lib/backoff.ts'
import { type Clock, pause, type Timers } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { type Prng, SeededPrng } from '../../../lib/prng.ts'
import { CODES } from '../net/grpc/status.ts'
import type { Channel, Reply, SendOptions } from './channel.ts'
import { becauseLeaderless, errorOf, reworded } from './failures.ts'
import type { Method } from './methods.ts'
import {
  type CallVerdict,
  decideRetry,
  holdsForAllCopies,
  leavesDoubt,
  mayHideCopy,
} from './retries.ts'
import { type MeteredTimes, type PauseMeter, runningTimes } from './running-time.ts'

/** The default timeout of a request. */
export const TIMEOUT_MS = 10_000
/** A longer timeout would overflow timers. The member limits each attempt itself. */
const ATTEMPT_MS_MAX = 24 * 60 * 60 * 1000
const BACKOFF = { baseMs: 20, maxMs: 500 }

/** An encoded call. */
export interface Outgoing<Response = unknown> {
  readonly method: Method<never, Response>
  readonly bytes: Uint8Array
  /** The end of its timeout, in running time. */
  readonly timeoutAtMs: number
  readonly signal: AbortSignal | undefined
  readonly isLocal?: boolean | undefined
}

export class Sender {
  readonly channel: Channel
  /** This clock and these timers keep running time. */
  readonly clock: Clock
  readonly timers: Timers
  readonly realClock: Clock
  readonly prng: Prng
  readonly #pauses: PauseMeter | undefined

  constructor(channel: Channel, parts: MeteredTimes & { readonly prng?: Prng }) {
    const { clock, timers } = runningTimes(parts)
    this.channel = channel
    this.clock = clock
    this.timers = timers
    this.realClock = parts.clock
    this.prng = parts.prng ?? new SeededPrng(1)
    this.#pauses = parts.pauses
  }

  /** Makes one attempt. Pauses are measured meanwhile, although the channel may set no timer. */
  attempt(path: string, request: Uint8Array, options: SendOptions): Promise<Reply> {
    const reply = this.channel.call(path, request, options)
    if (this.#pauses !== undefined) {
      this.#pauses.hold()
      reply.then(this.#pauses.release, this.#pauses.release)
    }
    return reply
  }

  /** Sends the call as a request of its own. */
  async send<Response>(call: Outgoing<Response>, isLastOfTurn = false): Promise<Response> {
    const { method, bytes, timeoutAtMs, signal, isLocal } = call
    let isInDoubt = false
    let mayHaveCopy = false
    for (let failures = 1; ; failures++) {
      signal?.throwIfAborted()
      const timeoutMs = timerMsOf(timeoutAtMs - this.clock.monotonicMs())
      const options = { timeoutMs, signal, isLocal, isRepeatable: method.isRead, isLastOfTurn }
      const reply = await this.attempt(method.path, bytes, options)
      if (reply.status.code === CODES.ok) return method.decode(reply.message ?? new Uint8Array(0))
      signal?.throwIfAborted()
      const error = errorOf(reply)
      const pauseMs = this.backoffMs(failures)
      // Even if this attempt was certainly not applied, an earlier one may have been.
      isInDoubt ||= leavesDoubt(reply, error)
      const isKeyWrite = method.batchKind !== undefined && !method.isIdempotent
      mayHaveCopy ||= isKeyWrite && mayHideCopy(reply, error)
      const verdict = decideRetry(error, {
        isRead: method.isRead === true,
        isRepeatable: method.isIdempotent,
        isInDoubt:
          isInDoubt || (mayHaveCopy && (reply.isUnsent === true || !holdsForAllCopies(error))),
        isLast: method.isSentOnce === true || this.isLastAttempt(call, pauseMs),
        isBatched: false,
      })
      if (verdict !== 'retry') throw this.finalError(verdict, error)
      await this.pause(pauseMs, signal)
    }
  }

  backoffMs(failures: number): number {
    return backoffMs(failures, { ...BACKOFF, prng: this.prng })
  }

  /** Returns true if the call cannot be sent again after this pause. */
  isLastAttempt({ timeoutAtMs }: Outgoing, pauseMs: number): boolean {
    return this.channel.isClosed || this.clock.monotonicMs() + pauseMs >= timeoutAtMs
  }

  finalError(verdict: CallVerdict, last: RaftbaseError): RaftbaseError {
    return verdict === 'unknown' ? withCode('OUTCOME_UNKNOWN', last) : this.#notAppliedError(last)
  }

  timeoutError(message: string, code: 'TIMEOUT' | 'OUTCOME_UNKNOWN' = 'TIMEOUT'): RaftbaseError {
    if (this.channel.isLeaderless !== true) return new RaftbaseError(code, message)
    return new RaftbaseError(code, becauseLeaderless(message), { details: { reason: 'noLeader' } })
  }

  pause(delayMs: number, signal?: AbortSignal): Promise<void> {
    return pause(this.timers, delayMs, signal)
  }

  /** Returns the error for a read, or for a write that was certainly not applied. */
  #notAppliedError(error: RaftbaseError): RaftbaseError {
    const { failure, isClosed } = this.channel
    if (failure !== undefined && error.code === 'SHUTTING_DOWN') return closedError(failure)
    const isUnanswered = error.code === 'OUTCOME_UNKNOWN'
    if (isClosed && (isUnanswered || error.code === 'PEER_UNREACHABLE')) {
      return closedError(failure)
    }
    return isUnanswered ? withCode('TIMEOUT', error) : error
  }
}

/** Returns the time that is left as a delay for a timer, or undefined if it is too long for one. */
export function timerMsOf(leftMs: number): number | undefined {
  return leftMs <= ATTEMPT_MS_MAX ? Math.max(1, leftMs) : undefined
}

/** Keeps the message and the reason of `cause`. */
function withCode(code: 'OUTCOME_UNKNOWN' | 'TIMEOUT', cause: RaftbaseError): RaftbaseError {
  const reason = cause.details['reason'] ?? (cause.code === 'NO_LEADER' ? 'noLeader' : undefined)
  const details = defined({ reason })
  return reworded(cause, code, cause.message, { cause, details })
}

/** Returns the error for a call on something that has been closed. */
export function closedError(
  cause?: Error,
  subject = "this program's member or client",
): RaftbaseError {
  const ending = cause === undefined ? 'has been closed' : `has stopped: ${cause.message}`
  return new RaftbaseError('SHUTTING_DOWN', `${subject} ${ending}`, { cause })
}
