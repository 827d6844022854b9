// Admission control for REST: under overload a request waits in the queue, or is refused, before
// its body is read. store/node/requests/admission.ts decides whose turn it is. A request releases its
// slot while it waits for a slow body or for a password check.

import type { Timers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Admission, NotBegun } from '../../store/node/requests/admission.ts'
import type { OpenRequests, RequestScope } from './open-requests.ts'
import type { RestLimits } from './limits.ts'
import { parseDuration } from './target.ts'

/** Node.js holds at most this much of an unread body: its buffer plus one read from the socket. */
const UNREAD_BYTES_MAX = 131_072
/** A request releases its slot if its body takes longer than this to arrive. */
const BODY_MS_MAX = 100

interface GateOptions {
  readonly admission: Admission
  readonly openRequests: OpenRequests
  readonly limits: RestLimits
  readonly timers: Timers
}

export class Gate {
  readonly #options: GateOptions
  /** These are created once, because a stack trace would be the largest cost of a refusal. */
  readonly #refusals: Readonly<Record<NotBegun | 'gone', RaftbaseError>> = {
    overloaded: new RaftbaseError('OVERLOADED', 'too many requests are waiting'),
    timeout: new RaftbaseError('TIMEOUT', 'the request timed out in the queue'),
    gone: new RaftbaseError('INVALID_ARGUMENT', 'client has gone'),
  }

  constructor(options: GateOptions) {
    this.#options = options
  }

  /** Returns the refusal for a request that finds too many others in flight. */
  refusalOfCount(): RaftbaseError | undefined {
    const { openRequests, limits } = this.#options
    return openRequests.inFlightCount > limits.requestsInFlightMax
      ? this.#refusals.overloaded
      : undefined
  }

  /** Counts the request towards the share of a confined user, or returns the refusal. */
  assign(scope: RequestScope, user: string | undefined): RaftbaseError | undefined {
    const { openRequests, limits } = this.#options
    const fits =
      user === undefined || openRequests.maybeAssign(scope, user, limits.requestsInFlightMax)
    return fits ? undefined : this.#refusals.overloaded
  }

  /** Calls `done` once the request has a slot, or with the reason why it will not get one. */
  pass(scope: RequestScope, done: (refusal?: Error) => void): void {
    const { openRequests } = this.#options
    if (scope.isAborted) return done(this.#refusals.gone)
    if (this.#maybeEnter(scope)) return done()
    // Node.js buffers the beginning of the body while the request waits.
    if (!openRequests.maybeHold(scope, unreadBytes(scope))) return done(this.#refusals.overloaded)
    this.#wait(scope, done, (waitedMs) => {
      scope.waitedMs += waitedMs
      openRequests.release(scope)
      // A request that fails at once admits the next one, so a direct call could overflow the stack.
      queueMicrotask(done)
    })
  }

  /**
   * Reads a request's body with `read`. If the body is slow to arrive, the request releases its
   * slot, so that clients which send byte by byte block no others. It queues again once the body is
   * complete. Rejects as `read` does, or with OVERLOADED or TIMEOUT from the queue.
   */
  async receive<T>(scope: RequestScope, read: () => Promise<T>): Promise<T> {
    if (!scope.hasSlot) return read()
    const late = this.#options.timers.after(BODY_MS_MAX, () => this.leave(scope))
    let body: T
    try {
      body = await read()
    } finally {
      late.cancel()
    }
    if (!scope.hasSlot) await this.#reenter(scope)
    return body
  }

  /**
   * Authenticates a request with `admit`. If that has to wait, for example for a password hash, the
   * request releases its slot meanwhile, so that a flood of logins does not block authenticated
   * clients. Rejects as `receive` does.
   */
  async identify(scope: RequestScope, admit: () => Promise<void>): Promise<void> {
    if (!scope.hasSlot) return admit()
    let isWaiting = true
    this.#options.timers.endOfTurn(() => {
      if (isWaiting) this.leave(scope)
    })
    try {
      await admit()
    } finally {
      isWaiting = false
    }
    if (!scope.hasSlot) await this.#reenter(scope)
  }

  /**
   * Releases the slot when the request is over or only waits for its client. Call this at least
   * once per request.
   */
  leave(scope: RequestScope): void {
    if (!scope.hasSlot) return
    scope.hasSlot = false
    this.#options.admission.leave()
  }

  #maybeEnter(scope: RequestScope): boolean {
    scope.hasSlot = this.#options.admission.maybeEnter()
    return scope.hasSlot
  }

  async #reenter(scope: RequestScope): Promise<void> {
    if (scope.isAborted) throw this.#refusals.gone
    if (this.#maybeEnter(scope)) return
    await new Promise((resolve, reject) => {
      scope.addEventListener('abort', () => reject(this.#refusals.gone))
      this.#wait(scope, reject, resolve)
    })
  }

  /** Neither callback runs if the client disconnects first. */
  #wait(
    scope: RequestScope,
    refuse: (error: Error) => void,
    begin: (waitedMs: number) => void,
  ): void {
    const { admission, limits } = this.#options
    scope.isReading = true
    admission.wait({
      confinedUser: scope.share?.user,
      timeoutMs: Math.max(1, timeoutMsOf(scope, limits) - scope.waitedMs),
      get isAborted() {
        return scope.isAborted
      },
      begin(waitedMs) {
        scope.isReading = false
        scope.hasSlot = true
        begin(waitedMs)
      },
      refuse: (reason) => refuse(this.#refusals[reason]),
    })
  }
}

/** Returns the timeout that `?timeout=` requests. Throws INVALID_ARGUMENT. */
export function requestedTimeoutMs({ reply }: RequestScope, limits: RestLimits): number {
  const { timeout } = reply.request.query as { readonly timeout?: unknown }
  if (typeof timeout !== 'string') return limits.deadlineMsDefault
  const { deadlineMsMin: minMs, deadlineMsMax: maxMs } = limits
  return parseDuration(timeout, { field: 'timeout', minMs, maxMs })
}

/** Returns how long a request may wait before it has been validated. */
export function timeoutMsOf(scope: RequestScope, limits: RestLimits): number {
  try {
    return requestedTimeoutMs(scope, limits)
  } catch {
    // The error is reported once the request has been admitted and authenticated.
    return limits.deadlineMsDefault
  }
}

function unreadBytes({ request }: RequestScope): number {
  const { headers } = request
  if (headers['transfer-encoding'] !== undefined) return UNREAD_BYTES_MAX
  return Math.min(Number(headers['content-length'] ?? 0), UNREAD_BYTES_MAX)
}
