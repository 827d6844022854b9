// Sends batches of calls, and retries each under its number until it has a result. The members apply
// a number only once (member/proto/batch.proto). Each call in a batch keeps its own timeout.

import { createHash } from 'node:crypto'
import { invariant, unreachable } from '../../../lib/assert.ts'
import { EMPTY_BYTES } from '../../../lib/bytes.ts'
import { defined } from '../../../lib/defined.ts'
import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { type Code, CODES } from '../net/grpc/status.ts'
import { BATCH_BYTES_MAX, BATCH_WINDOW } from '../wire/batch-limits.ts'
import * as wire from '../wire/batch.gen.ts'
import { Writer } from '../wire/writer.ts'
import { type Batch, type BatchLimits, deletesPrefix, isLeftOut, requestAt } from './batch.ts'
import type { Reply } from './channel.ts'
import { detailsOf, errorOf, isTransient, mayHaveHappened } from './failures.ts'
import { BATCH_PATH, TXN } from './methods.ts'
import { isBlocked, isOpen, isRead, type QueuedCall, type Route } from './queued-call.ts'
import {
  type BatchVerdict,
  type CallVerdict,
  decideRetry,
  leavesDoubt,
  mayHideCopy,
} from './retries.ts'
import { type Sender, timerMsOf } from './sender.ts'

/** A server that has refused batches is asked again after this time, since it may be upgraded. */
const REFUSED_MS = 1000
/** The same holds for one that has refused a batch's size, or a prefix's delete beside other writes. */
const LIMITED_MS = 60_000
/** On a slow link a larger request looks like a silent member, so it is moved only once for that. */
const SMALL_BYTES = 16 * 1024
/** With this much room for each field's tags and lengths, the buffer of a request need not grow. */
const FIELD_BYTES = 12
const NO_CALLS = { calls: [], placed: [] }
const FORGOTTEN =
  "the members no longer know this client's session, as after a restore: read the key to see whether the write was applied"
const OVERTAKEN =
  'a later write of this program was applied, and the state before it is no longer kept: read again, and await the read if it must precede a write'

/** The queue of the calls. It ignores news of a call that has ended. */
export interface SessionHost {
  succeeded(call: QueuedCall, response: unknown): void
  failed(call: QueuedCall, error: unknown): void
  /** Takes back a call that was not applied, and sends it anew. */
  returned(call: QueuedCall, route: Route): void
}

interface Session {
  readonly client: string
  /** This is 0 until the session is open. */
  number: number
}

interface Flight {
  readonly batch: Batch
  /** This is 0 for a batch of reads, which is not logged. */
  readonly sequence: number
  readonly session: Session
  readonly begun: { readonly monotonicMs: number; readonly wallMs: number }
  failures: number
  /** True if a copy may have been applied. Invariant: its writes then keep their number. */
  isInDoubt: boolean
  /** True if further copies leave out the writes. */
  isWithdrawn: boolean
}

export class ClientSession implements BatchLimits {
  readonly #sender: Sender
  readonly #newId: () => string
  readonly #host: SessionHost
  #session: Session | undefined
  #nextSequence = 1
  /** The numbers of the logged batches in flight, in ascending order. */
  readonly #awaited: number[] = []
  #refusedUntilMs = -Infinity
  #unsharedUntilMs = -Infinity
  /** A lower limit of a member or a proxy. It expires, since a rate limit has the same status. */
  #sizeLimit: { readonly bytes: number; readonly untilMs: number } | undefined

  constructor(sender: Sender, newId: () => string, host: SessionHost) {
    this.#sender = sender
    this.#newId = newId
    this.#host = host
  }

  /** Returns false while the server is known to take no batches. */
  isAvailable(nowMs: number): boolean {
    return nowMs >= this.#refusedUntilMs
  }

  get bytesMax(): number {
    const limit = this.#sizeLimit
    const isLimited = limit !== undefined && this.#sender.clock.monotonicMs() < limit.untilMs
    return isLimited ? limit.bytes : BATCH_BYTES_MAX
  }

  get sharesPrefixDeletes(): boolean {
    return this.#sender.clock.monotonicMs() >= this.#unsharedUntilMs
  }

  get hasRoom(): boolean {
    return this.#nextSequence < (this.#awaited[0] ?? this.#nextSequence) + BATCH_WINDOW
  }

  /** Reports each call of a sealed batch to the host, and never rejects. */
  async send(batch: Batch): Promise<void> {
    const clock = this.#sender.realClock
    const isLogged = batch.forms.includes('write')
    const sequence = isLogged ? this.#nextSequence++ : 0
    const session = (this.#session ??= this.#newSession())
    const begun = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }
    if (isLogged) this.#awaited.push(sequence)
    try {
      await this.#deliver({
        batch,
        sequence,
        session,
        begun,
        failures: 0,
        isInDoubt: false,
        isWithdrawn: false,
      })
    } catch (cause) {
      // This code leaves open whether the writes were applied.
      const error = new RaftbaseError('INTERNAL', (cause as Error).message, { cause })
      for (const call of batch.calls) this.#host.failed(call, error)
    }
    if (isLogged) this.#awaited.splice(this.#awaited.indexOf(sequence), 1)
  }

  #newSession(): Session {
    const client = createHash('sha256').update(this.#newId()).digest('hex').slice(0, 16)
    return { client, number: 0 }
  }

  async #deliver(flight: Flight): Promise<void> {
    const { batch, session, sequence } = flight
    while (batch.calls.some(isOpen)) {
      const isOpening = sequence > 0 && session.number === 0
      const reply = await this.#attempt(flight, isOpening)
      if (reply.status.code === CODES.ok) {
        const response = wire.decodeBatchResponse(reply.message ?? EMPTY_BYTES)
        if (response.isForgotten) return this.#forgotten(flight, response.idleMs)
        if (!isOpening) return this.#report(batch, response)
        if (response.session === 0) return this.#unbatch(flight)
        session.number ||= response.session
        continue
      }
      const error = errorOf(reply)
      if (sequence > 0 && !isOpening)
        flight.isInDoubt ||= leavesDoubt(reply, error) || mayHideCopy(reply, error)
      const pauseMs = this.#sender.backoffMs(++flight.failures)
      const next = this.#afterFailure(flight, error, pauseMs)
      if (next === 'retry') await this.#sender.pause(pauseMs)
      else if (next === 'withdraw') this.#withdraw(flight, error)
      else if (next === 'split') return this.#split(flight)
      else if (next === 'unbatch') return this.#unbatch(flight)
      else return
    }
  }

  /** An attempt ends with the earliest timeout of its calls. */
  #attempt(
    { batch, sequence, session, failures, isWithdrawn }: Flight,
    isOpening: boolean,
  ): Promise<Reply> {
    let timeoutAtMs = Infinity
    for (const call of batch.calls) {
      if (call.state === 'sent') timeoutAtMs = Math.min(timeoutAtMs, call.timeoutAtMs)
      else invariant(call.state === 'ended', 'a batch is sent with a call that it has returned')
    }
    const bytes = isOpening ? 0 : batch.bytes
    const { calls, placed } = isOpening ? NO_CALLS : batch.encode(isWithdrawn)
    const oldestAwaited = this.#awaited[0] ?? 0
    const writer = new Writer(bytes + FIELD_BYTES * (calls.length + placed.length + 4))
    const { client, number } = session
    wire.writeBatchRequest(writer, {
      client,
      session: number,
      sequence,
      oldestAwaited,
      calls,
      placed,
    })
    return this.#sender.attempt(BATCH_PATH, writer.finish(), {
      timeoutMs: timerMsOf(timeoutAtMs - this.#sender.clock.monotonicMs()),
      isRepeatable: failures === 0 || bytes <= SMALL_BYTES,
      isLastOfTurn: true,
    })
  }

  /** Settles the calls that are not retried, and returns what becomes of the batch. */
  #afterFailure(
    flight: Flight,
    error: RaftbaseError,
    pauseMs: number,
  ): BatchVerdict | 'retry' | 'done' {
    const { calls, sharesPrefixDelete } = flight.batch
    const facts = { ...flight, hasSession: flight.session.number > 0, sharesPrefixDelete }
    const shared = { isRepeatable: true, isInDoubt: flight.isInDoubt, isBatched: true }
    let next: 'retry' | 'done' = 'done'
    for (const call of calls.filter(isOpen)) {
      const isLast = this.#sender.isLastAttempt(call, pauseMs)
      const verdict = decideRetry(error, { ...shared, isRead: isRead(call), isLast }, facts)
      if (verdict === 'split' || verdict === 'unbatch' || verdict === 'withdraw') return verdict
      if (verdict === 'retry') next = verdict
      else this.#settle(call, verdict, error)
    }
    return next
  }

  #settle(call: QueuedCall, verdict: Exclude<CallVerdict, 'retry'>, error: RaftbaseError): void {
    switch (verdict) {
      case 'sendAlone':
        invariant(isRead(call), 'a refused write leaves its session')
        return this.#host.returned(call, 'single')
      case 'fail':
      case 'unknown':
        return this.#host.failed(call, this.#sender.finalError(verdict, error))
      default:
        return unreachable(verdict)
    }
  }

  #withdraw(flight: Flight, { code }: RaftbaseError): void {
    flight.isWithdrawn = true
    if (code === 'INVALID_ARGUMENT')
      this.#unsharedUntilMs = this.#sender.clock.monotonicMs() + LIMITED_MS
  }

  #split(flight: Flight): void {
    const { calls, bytes } = flight.batch
    const untilMs = this.#sender.clock.monotonicMs() + LIMITED_MS
    if (calls.length > 1) this.#sizeLimit = { bytes: Math.min(this.bytesMax, bytes / 2), untilMs }
    this.#returnAll(flight, calls.length > 1 ? 'batch' : 'single')
  }

  #unbatch(flight: Flight): void {
    this.#refusedUntilMs = this.#sender.clock.monotonicMs() + REFUSED_MS
    this.#session = undefined
    this.#returnAll(flight, 'batch')
  }

  #returnAll({ batch, sequence, isInDoubt }: Flight, route: Route): void {
    invariant(!isInDoubt, 'a write in doubt loses its number', { sequence })
    for (const call of batch.calls) this.#host.returned(call, route)
  }

  /** No batch was applied within `idleMs`, so a younger one can be sent in a new session. */
  #forgotten({ batch, session, begun }: Flight, idleMs: number): void {
    if (this.#session === session) this.#session = undefined
    const clock = this.#sender.realClock
    // The monotonic clock stands still while the machine sleeps.
    const ageMs = Math.max(clock.monotonicMs() - begun.monotonicMs, clock.wallMs() - begun.wallMs)
    const details = { reason: 'sessionForgotten' }
    const isUnapplied = ageMs < idleMs / 2
    for (const call of batch.calls) {
      if (isUnapplied || isRead(call)) this.#host.returned(call, call.route)
      else this.#host.failed(call, new RaftbaseError('OUTCOME_UNKNOWN', FORGOTTEN, { details }))
    }
  }

  /** The results hold for all copies, so a refused write may get a new number. */
  async #report(batch: Batch, answer: wire.BatchResponse): Promise<void> {
    const { calls, forms } = batch
    const { results } = answer
    if (results.length !== calls.length) {
      throw new RaftbaseError('INTERNAL', 'the response does not have a result for each call')
    }
    const lastFollower = calls.findLastIndex(
      (call, i) => forms[i] !== 'read' && results[i]!.status === undefined && isBlocked(call),
    )
    const retried: QueuedCall[] = []
    let pauseMs: number | undefined
    for (let i = 0; i < calls.length; i++) {
      const call = calls[i]!
      if (!isOpen(call)) continue
      const { response, status, sendAlone } = results[i]!
      const isOvertaken = i < lastFollower
      if (status === undefined) {
        if (forms[i] === 'placed') this.#reportPlaced(batch, i, answer)
        else if (sendAlone) this.#host.returned(call, 'single')
        else if (forms[i] === 'read' && isBlocked(call)) this.#host.returned(call, 'batch')
        else this.#host.succeeded(call, batch.decode(i, response))
      } else if (isLeftOut(status) && !isOvertaken) {
        this.#host.returned(call, deletesPrefix(call) && !isBlocked(call) ? 'ownBatch' : 'batch')
      } else {
        const error = callErrorOf(status)
        pauseMs ??= this.#sender.backoffMs(1)
        const verdict = decideRetry(error, {
          isRead: isRead(call),
          isRepeatable: isRead(call),
          isInDoubt: !isRead(call) && mayHaveHappened(error),
          isLast: this.#sender.isLastAttempt(call, pauseMs),
          isBatched: true,
          isOvertaken,
        })
        // The refusal may be due to the lack of an earlier write, which is about to be retried.
        const isPremature = retried.length > 0 && isBlocked(call) && !isTransient(error)
        if (verdict === 'retry' || (verdict === 'fail' && isPremature)) retried.push(call)
        else this.#settle(call, verdict, error)
      }
    }
    if (retried.length > 0) await this.#sender.pause(pauseMs!)
    for (const call of retried) this.#host.returned(call, call.route)
  }

  /** If the member has not run the read, it is sent alone, and keeps its place in the order. */
  #reportPlaced(batch: Batch, position: number, { results, placed }: wire.BatchResponse): void {
    const call = batch.calls[position]!
    const { header } = TXN.decode(results[position]!.response)
    // The further pages of a list are read at the revision of this header.
    const succeed = (found: unknown) => this.#host.succeeded(call, { ...(found as object), header })
    const fail = (error: unknown) =>
      this.#host.failed(call, hasCode(error, 'REVISION_COMPACTED') ? overtaken(error) : error)
    const deadline = batch.replacedDeadline(position, results)
    const found = placed.find((one) => one.position === position)
    if (deadline === 'lost') fail(overtaken())
    else if (deadline !== undefined) succeed(deadline)
    else if (found !== undefined) succeed(call.method.decode(found.response))
    else
      this.#sender.send({ ...call, bytes: requestAt(call, header!.revision) }).then(succeed, fail)
  }
}

/** A newer state would break the order. The program has named no revision, so it may simply retry. */
function overtaken(cause?: unknown): RaftbaseError {
  return new RaftbaseError('TIMEOUT', OVERTAKEN, { details: { reason: 'overtaken' }, cause })
}

function callErrorOf({ code, message, hint, details }: wire.CallStatus): RaftbaseError {
  const extras = defined({ hint: hint || undefined, details: detailsOf(details) })
  return errorOf({ status: { code: code as Code, message, ...extras } })
}
