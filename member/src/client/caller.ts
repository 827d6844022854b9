// Sends requests until they are answered: a leader that is being elected, or a member that goes away, costs a program time and
// no error. What may have happened is sent again only where doing it twice does no harm.

import { type Clock, systemClock, systemTimers, type Timers } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { randomId } from '../../../lib/prng.ts'
import { CODES } from '../grpc/status.ts'
import type { CallOptions, Channel, StreamingCall, Listener } from './channel.ts'
import { errorOf, isRetryable, mayHaveHappened } from './failures.ts'

/** How long a request may take whose caller does not say. */
export const TIMEOUT_MS = 10_000
const PAUSE_MS_MIN = 20
const PAUSE_MS_MAX = 500

/** One method of etcd's services. */
export interface Method<Request, Response> {
  readonly path: string
  readonly encode: (request: Request) => Uint8Array
  readonly decode: (bytes: Uint8Array) => Response
  /** Whether doing it twice is doing it once. */
  readonly isIdempotent: boolean
  /** Whether it changes nothing: a failure leaves nobody in doubt about what has happened. */
  readonly isRead?: true
  /** The request is never sent again here, because a retry may have to go to another member. */
  readonly isSentOnce?: true
}

/** What a client needs of the world; a simulation brings its own. */
export interface ClientDependencies {
  readonly clock: Clock
  readonly timers: Timers
  /** Never the same twice. */
  readonly newId: () => string
}

export const SYSTEM_WORLD: ClientDependencies = {
  clock: systemClock,
  timers: systemTimers,
  newId: randomId,
}

export class Caller {
  readonly #channel: Channel
  readonly #dependencies: ClientDependencies

  constructor(channel: Channel, dependencies: ClientDependencies) {
    this.#channel = channel
    this.#dependencies = dependencies
  }

  get clock(): Clock {
    return this.#dependencies.clock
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
    { signal, timeoutMs = TIMEOUT_MS }: CallOptions = {},
  ): Promise<Response> {
    const deadlineMs = this.clock.monotonicMs() + timeoutMs
    const bytes = method.encode(request)
    let isInDoubt = false
    for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      signal?.throwIfAborted()
      const leftMs = Math.max(1, deadlineMs - this.clock.monotonicMs())
      const limit = Number.isFinite(leftMs) ? { timeoutMs: leftMs } : {}
      const reply = await this.#channel.call(method.path, bytes, { ...limit, signal })
      if (reply.status.code === CODES.ok) return method.decode(reply.message ?? new Uint8Array(0))
      signal?.throwIfAborted()
      const error = errorOf(reply)
      const isLastAttempt =
        method.isSentOnce === true || this.clock.monotonicMs() + pauseMs >= deadlineMs
      isInDoubt ||=
        method.isRead !== true && (reply.isUnanswered === true || mayHaveHappened(error))
      if (isLastAttempt || this.isClosed || !isRetryable(error, method.isIdempotent)) {
        // What the last attempt has certainly not done, an earlier one may have.
        throw isInDoubt
          ? new RaftbaseError('OUTCOME_UNKNOWN', error.message, { cause: error })
          : error
      }
      await this.pause(pauseMs, signal)
    }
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

/** For whoever asks something of a client, or of a member, that has been closed. */
export function closedError(cause?: Error): RaftbaseError {
  return new RaftbaseError('SHUTTING_DOWN', 'it has been closed', { cause })
}
