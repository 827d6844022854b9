// Sends batches of calls, and retries each under its number until it has a result. The members apply
// a number only once (member/proto/batch.proto). Each call in a batch keeps its own timeout.

import { createHash } from 'node:crypto'
import { EMPTY_BYTES } from '../../../lib/bytes.ts'
import { defined } from '../../../lib/defined.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { type Code, CODES } from '../net/grpc/status.ts'
import { BATCH_BYTES_MAX, BATCH_WINDOW } from '../wire/batch-limits.ts'
import * as wire from '../wire/batch.gen.ts'
import { decodeRangeRequest, newTxnRequest } from '../wire/kv.gen.ts'
import { Writer } from '../wire/writer.ts'
import type { Reply } from './channel.ts'
import { detailsOf, errorOf, isRetryable, mayHaveHappened } from './failures.ts'
import { BATCH_PATH, TXN } from './methods.ts'
import { type Outgoing, PAUSE_MS_MAX, PAUSE_MS_MIN, type Sender, timerMsOf } from './sender.ts'

const IN_FLIGHT_MAX = 32
/** A server that has refused batches is asked again after this time, since it may be upgraded. */
const REFUSED_MS = 1000
/** On a slow link a larger request looks like a silent member, so it is moved only once for that. */
const SMALL_BYTES = 16 * 1024
/** With this much room for each field's tags and lengths, the buffer of a request need not grow. */
const FIELD_BYTES = 12
const FORGOTTEN =
  "the members no longer know this client's session, as after a restore: read the key to see whether the write was applied"

export interface Batched extends Outgoing {
  /** True if the call must be a request of its own. */
  isAlone: boolean
  /** True for a write, and for a read that must run between the writes of its batch. */
  isLogged: boolean
  hasEnded: boolean
}

/** The queue of the calls. It ignores news of a call that has ended. */
export interface SessionHost<Call> {
  succeeded(call: Call, response: unknown): void
  failed(call: Call, error: unknown): void
  /** Takes back a call that was not applied, and sends it anew. */
  returned(call: Call): void
  /** Returns true if an earlier call that conflicts with this one has not ended. */
  isBlocked(call: Call): boolean
  hasRoom(): void
}

interface Session {
  readonly client: string
  /** This is 0 until the session is open. */
  number: number
}

interface Flight<Call> {
  readonly calls: readonly Call[]
  readonly sequence: number
  readonly session: Session
  readonly isLogged: boolean
  readonly begun: { readonly monotonicMs: number; readonly wallMs: number }
}

export class ClientSession<Call extends Batched> {
  /** This shrinks if a member or a proxy has a lower limit. */
  bytesMax = BATCH_BYTES_MAX
  readonly #sender: Sender
  readonly #newId: () => string
  readonly #host: SessionHost<Call>
  #session: Session | undefined
  #nextSequence = 1
  /** The numbers of the logged batches in flight, in ascending order. */
  readonly #awaited: number[] = []
  #flightCount = 0
  #refusedUntilMs: number | undefined

  constructor(sender: Sender, newId: () => string, host: SessionHost<Call>) {
    this.#sender = sender
    this.#newId = newId
    this.#host = host
  }

  /** False while the server is known to take no batches. */
  get isAvailable(): boolean {
    if (this.#refusedUntilMs === undefined) return true
    if (this.#sender.clock.monotonicMs() < this.#refusedUntilMs) return false
    this.#refusedUntilMs = undefined
    return true
  }

  get hasRoom(): boolean {
    const oldest = this.#awaited[0] ?? this.#nextSequence
    return this.#flightCount < IN_FLIGHT_MAX && this.#nextSequence < oldest + BATCH_WINDOW
  }

  /** Reports each call to the host, and never rejects. */
  async send(calls: readonly Call[]): Promise<void> {
    const { clock } = this.#sender
    const isLogged = calls.some((call) => call.isLogged)
    const sequence = isLogged ? this.#nextSequence++ : 0
    const session = (this.#session ??= this.#newSession())
    const begun = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }
    if (isLogged) this.#awaited.push(sequence)
    this.#flightCount++
    try {
      await this.#deliver({ calls, sequence, session, isLogged, begun })
    } catch (error) {
      for (const call of calls) this.#host.failed(call, error)
    }
    if (isLogged) this.#awaited.splice(this.#awaited.indexOf(sequence), 1)
    this.#flightCount--
    this.#host.hasRoom()
  }

  #newSession(): Session {
    const client = createHash('sha256').update(this.#newId()).digest('hex').slice(0, 16)
    return { client, number: 0 }
  }

  async #deliver(flight: Flight<Call>): Promise<void> {
    const { calls, session, isLogged } = flight
    for (let pauseMs = PAUSE_MS_MIN; calls.some((call) => !call.hasEnded); ) {
      const isOpening = isLogged && session.number === 0
      const reply = await this.#attempt(flight, { isOpening, isFirst: pauseMs === PAUSE_MS_MIN })
      if (reply.status.code === CODES.ok) {
        const response = wire.decodeBatchResponse(reply.message ?? EMPTY_BYTES)
        if (response.isForgotten) return this.#forgotten(flight, response.idleMs)
        if (!isOpening) return this.#report(calls, response.results)
        if (response.session === 0) return this.#sendSingly(calls)
        session.number ||= response.session
        continue
      }
      const error = errorOf(reply)
      if (!isOpening && (reply.isUnanswered === true || mayHaveHappened(error))) markInDoubt(calls)
      // The session proves the feature level, unless the cluster has been restored since.
      const mayLag =
        error.details['reason'] === 'levelTooLow' && session.number > 0 && pauseMs < PAUSE_MS_MAX
      const keepsNumber = mayLag || calls.some((call) => call.isInDoubt)
      if (!keepsNumber && this.#maybeReturn(flight, error)) return
      const mayRetry = mayLag || isRetryable(error, true)
      if (!mayRetry && !keepsNumber) {
        for (const call of calls) this.#refused(call, error)
        return
      }
      for (const call of calls)
        if (!mayRetry || this.#isLate(call, pauseMs)) this.#fail(call, error)
      if (calls.some((call) => !call.hasEnded)) await this.#sender.pause(pauseMs)
      pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)
    }
  }

  /** An attempt ends with the earliest timeout of its calls. */
  #attempt(
    { calls, sequence, session }: Flight<Call>,
    { isOpening, isFirst }: { readonly isOpening: boolean; readonly isFirst: boolean },
  ): Promise<Reply> {
    let timeoutAtMs = Infinity
    for (const call of calls)
      if (!call.hasEnded) timeoutAtMs = Math.min(timeoutAtMs, call.timeoutAtMs)
    const bytes = isOpening ? 0 : calls.reduce((sum, call) => sum + call.bytes.length, 0)
    const writer = new Writer(bytes + FIELD_BYTES * (calls.length + 4))
    wire.writeBatchRequest(writer, {
      client: session.client,
      session: session.number,
      sequence,
      oldestAwaited: this.#awaited[0] ?? 0,
      calls: isOpening ? [] : calls.map(wireCallOf),
    })
    return this.#sender.channel.call(BATCH_PATH, writer.finish(), {
      timeoutMs: timerMsOf(timeoutAtMs - this.#sender.clock.monotonicMs()),
      isRepeatable: isFirst || bytes <= SMALL_BYTES,
      isLastOfTurn: true,
    })
  }

  /** Returns the calls to the host if the refusal may concern only the batch. */
  #maybeReturn({ calls, session }: Flight<Call>, error: RaftbaseError): boolean {
    if (error.code === 'REQUEST_TOO_LARGE') {
      const bytes = calls.reduce((sum, call) => sum + call.bytes.length, 0)
      if (calls.length === 1) calls[0]!.isAlone = true
      else this.bytesMax = Math.min(this.bytesMax, bytes / 2)
      for (const call of calls) this.#host.returned(call)
      return true
    }
    // A proxy may admit only the methods that it knows.
    const isBarred = !isRetryable(error, true) || Number(error.details['httpStatus']) < 500
    if (error.code !== 'LEVEL_UNSUPPORTED' && !(isBarred && session.number === 0)) return false
    this.#sendSingly(calls)
    return true
  }

  #sendSingly(calls: readonly Call[]): void {
    this.#refusedUntilMs = this.#sender.clock.monotonicMs() + REFUSED_MS
    this.#session = undefined
    // The first call must find its followers waiting, so that it can take them along.
    const blocked = calls.filter((call) => this.#host.isBlocked(call))
    const free = calls.filter((call) => !this.#host.isBlocked(call))
    for (const call of [...blocked, ...free]) this.#host.returned(call)
  }

  /** No batch was applied within `idleMs`, so a younger one can be sent in a new session. */
  #forgotten({ calls, session, begun }: Flight<Call>, idleMs: number): void {
    if (this.#session === session) this.#session = undefined
    const { clock } = this.#sender
    // The monotonic clock stands still while the machine sleeps.
    const ageMs = Math.max(clock.monotonicMs() - begun.monotonicMs, clock.wallMs() - begun.wallMs)
    const details = { reason: 'sessionForgotten' }
    const isUnapplied = ageMs < idleMs / 2
    for (const call of calls) {
      call.isInDoubt = !isUnapplied && call.method.isRead !== true
      if (!call.isInDoubt) this.#host.returned(call)
      else this.#fail(call, new RaftbaseError('OUTCOME_UNKNOWN', FORGOTTEN, { details }))
    }
  }

  async #report(calls: readonly Call[], results: readonly wire.CallResult[]): Promise<void> {
    if (results.length !== calls.length) {
      throw new RaftbaseError('INTERNAL', 'the response does not have a result for each call')
    }
    // A refused call cannot be retried once a write that had to follow it has been applied.
    const lastFollower = calls.findLastIndex(
      (call, i) => call.isLogged && results[i]!.status === undefined && this.#host.isBlocked(call),
    )
    const retried: Call[] = []
    for (let i = 0; i < calls.length; i++) {
      const call = calls[i]!
      if (call.hasEnded) continue
      const { response, status, sendAlone } = results[i]!
      if (status !== undefined) {
        const error = callErrorOf(status)
        const isRead = call.method.isRead === true
        call.isInDoubt = !isRead && mayHaveHappened(error)
        const mayRetry = i >= lastFollower && isRetryable(error, isRead)
        if (mayRetry && !this.#isLate(call, PAUSE_MS_MIN)) retried.push(call)
        else if (!mayRetry && i >= lastFollower) this.#refused(call, error)
        else this.#fail(call, error)
      } else if (sendAlone || (!call.isLogged && this.#host.isBlocked(call))) {
        call.isAlone = sendAlone
        this.#host.returned(call)
      } else this.#host.succeeded(call, responseOf(call, response))
    }
    if (retried.length > 0) await this.#sender.pause(PAUSE_MS_MIN)
    for (const call of retried) this.#host.returned(call)
  }

  /** A read may have been refused only because it travelled with writes. */
  #refused(call: Call, error: RaftbaseError): void {
    if (call.method.isRead !== true) return this.#fail(call, error)
    call.isAlone = true
    this.#host.returned(call)
  }

  #isLate({ timeoutAtMs }: Call, pauseMs: number): boolean {
    return (
      this.#sender.channel.isClosed || this.#sender.clock.monotonicMs() + pauseMs >= timeoutAtMs
    )
  }

  #fail(call: Call, error: RaftbaseError): void {
    if (!call.hasEnded) this.#host.failed(call, this.#sender.finalError(call, error))
  }
}

function markInDoubt(calls: readonly Batched[]): void {
  for (const call of calls) call.isInDoubt = call.method.isRead !== true
}

function wireCallOf({ method, bytes, isLogged, hasEnded }: Batched): wire.BatchCall {
  // A retry must not apply a write that has ended, and the others must keep their positions.
  if (isLogged && hasEnded) return { kind: wire.BatchCallKind.TXN, request: EMPTY_BYTES }
  if (!isLogged || method.isRead !== true) return { kind: method.batchKind!, request: bytes }
  const request = { type: 'requestRange', value: decodeRangeRequest(bytes) } as const
  return {
    kind: wire.BatchCallKind.TXN,
    request: TXN.encode(newTxnRequest({ success: [{ request }] })),
  }
}

function responseOf({ method, isLogged }: Batched, bytes: Uint8Array): unknown {
  if (!isLogged || method.isRead !== true) return method.decode(bytes)
  const { header, responses } = TXN.decode(bytes)
  return { ...responses[0]!.response!.value, header }
}

function callErrorOf({ code, message, hint, details }: wire.CallStatus): RaftbaseError {
  const extras = defined({ hint: hint || undefined, details: detailsOf(details) })
  return errorOf({ status: { code: code as Code, message, ...extras } })
}
