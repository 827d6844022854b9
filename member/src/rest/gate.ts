// Admission control for REST: under overload a request waits in the queue, or is refused, before
// its body is read. node/requests/admission.ts decides whose turn it is. A request gives up its
// place while it waits for a slow body or for a password check.

import type { Timers } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { Admission, NotBegun } from '../node/requests/admission.ts'
import type { RequestLedger, RequestScope } from './ledger.ts'
import type { RestLimits } from './limits.ts'
import { parseDuration } from './target.ts'

/** Of a body that nobody reads Node.js takes no more into memory: what fits its buffer, and one read from the socket. */
const UNREAD_BYTES_MAX = 131_072
/** How long a body may take to arrive before the place of its request is somebody else's. */
const BODY_MS_MAX = 100

interface GateOptions {
  readonly admission: Admission
  readonly ledger: RequestLedger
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
    const { ledger, limits } = this.#options
    return ledger.inFlightCount > limits.requestsInFlightMax ? this.#refusals.overloaded : undefined
  }

  /** Counts the request towards the share of a confined user, or returns the refusal. */
  assign(scope: RequestScope, user: string | undefined): RaftbaseError | undefined {
    const { ledger, limits } = this.#options
    const fits = user === undefined || ledger.maybeAssign(scope, user, limits.requestsInFlightMax)
    return fits ? undefined : this.#refusals.overloaded
  }

  /** Calls `done` once the request has a place, or with the reason why it will not get one. */
  pass(scope: RequestScope, done: (refusal?: Error) => void): void {
    const { ledger } = this.#options
    if (scope.isAborted) return done(this.#refusals.gone)
    if (this.#maybeEnter(scope)) return done()
    // Node.js buffers the beginning of the body while the request waits.
    if (!ledger.maybeHold(scope, unreadBytes(scope))) return done(this.#refusals.overloaded)
    this.#wait(scope, done, (waitedMs) => {
      scope.waitedMs += waitedMs
      ledger.release(scope)
      // A request that fails at once admits the next one, so a direct call could overflow the stack.
      queueMicrotask(done)
    })
  }

  /**
   * Reads the body of a request by `read`. One that is slow to arrive gives its place back, so that those who send theirs byte
   * by byte keep nobody out, and waits in line once more when all of it is there. Rejects as `read` does, and with OVERLOADED or
   * TIMEOUT as that wait ends.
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
   * Finds out by `admit` who has sent a request. One that has to wait for that, as for the hash of its password, gives its place
   * back meanwhile: a storm of logins keeps nobody out who is known already. Rejects as `receive` does.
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

  /** The request is over, or what is left of it is up to its client. To be called once at least. */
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

  /** Neither callback is called if the client goes away first. */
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

/** Returns what `?timeout=` asks for. Throws INVALID_ARGUMENT. */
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
    // The client is told of its mistake once it has been admitted and authenticated.
    return limits.deadlineMsDefault
  }
}

function unreadBytes({ request }: RequestScope): number {
  const { headers } = request
  if (headers['transfer-encoding'] !== undefined) return UNREAD_BYTES_MAX
  return Math.min(Number(headers['content-length'] ?? 0), UNREAD_BYTES_MAX)
}
