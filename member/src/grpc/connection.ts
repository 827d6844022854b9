// What the services know of a call, whatever carries it: headers, messages, flow control and an end. It comes over HTTP/2
// (node-http2.ts has that of Node.js, own-http2.ts our own), as JSON (client-url/json-call.ts), or from the program
// that the member runs in (sdk/embed/port-calls.ts).

import type { IncomingHttpHeaders } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Account } from '../budget/account.ts'
import type { VerifiedToken } from '../node/auth-node.ts'
import type { ByteBudget, CallShare } from '../budget/byte-budget.ts'
import type { GzipScheduler } from './gzip-reader.ts'
import type { Code, Status } from './status.ts'

/** One call of a client. */
export interface Call {
  /** `/package.Service/Method` */
  readonly path: string
  /** Of the request, by its lower-case name. */
  header(name: string): string | undefined
  /** Of the client's certificate, if that was verified. */
  readonly commonName?: string | undefined
  /** Only the program in a member's own pod makes such a call, which needs no credentials. */
  readonly isTrusted?: boolean | undefined
  /** Its connection's part of the memory budget. Calls within the process have none. */
  readonly account?: Account | undefined
  /** The auth interceptor sets this once it has verified the call's JWT. */
  verifiedToken?: VerifiedToken | undefined
  /** What the budget is charged for its HTTP/2 stream. */
  readonly chargedBytes?: number
  /** The auth interceptor sets this for a confined user, before the method sees the call. */
  share?: CallShare | undefined
  /** This is set once the caller has been identified, for the log of slow requests. */
  user?: string | undefined
  /**
   * Sends one message, whose first PREFIX_BYTES are free for the connection to fill in. Returns whether the client keeps up:
   * if not, a caller with more to send waits for `ready`. Several calls may be given the same message: none changes the rest of it.
   */
  send(message: Uint8Array): boolean
  /** As `send`, for some bytes of a message whose prefix is filled in. Absent where only whole messages can be carried. */
  sendPiece?(bytes: Uint8Array): boolean
  /** How long a piece should be, where each byte is more work than it is for gRPC. */
  readonly pieceBytes?: number
  /** The last thing that is sent; with the message before it in one go if there is one. */
  end(status: Status, message?: Uint8Array): void
}

/** Who serves a call. The connection calls these, one at a time; none may throw. */
export interface CallHandler {
  /** Whether nothing can happen before another message has come: the client has only so long for it. */
  readonly needsMessage: boolean
  /** The bytes are the handler's to keep. */
  message(bytes: Uint8Array): void
  /** The client has no more to send; it still reads. */
  halfClosed(): void
  /** The client keeps up again. */
  ready(): void
  /** The last of all, on whichever side the call was ended. */
  closed(): void
}

/** Judges a new call; what it returns serves it. */
export type Accept = (call: Call) => CallHandler

/** A request on a connection of HTTP/2 that is not gRPC: its body, and its answer. */
export interface PlainRequest extends Duplex {
  /** Whether it came without a body. */
  readonly endAfterHeaders: boolean
  readonly headersSent: boolean
  respond(headers: Record<string, string | number>, options?: { endStream: boolean }): void
  /** Breaks it off, with a code of HTTP/2. */
  close(code: number): void
}

/** With the pseudo-headers. */
export type PlainHeaders = IncomingHttpHeaders & {
  readonly ':method'?: string | undefined
  readonly ':path'?: string | undefined
}

/** May not throw. */
export type AnswerPlainly = (stream: PlainRequest, headers: PlainHeaders) => void

/** Counts the calls of one method. */
export interface CallMeter {
  /** Returns the time, for `ended`. */
  started(call: Pick<Call, 'header'>): number
  received(bytes: number): void
  sent(bytes: number): void
  ended(code: Code, startedMs: number, user: string | undefined): void
}

/** Bounds of every connection. */
export interface ConnectionLimits {
  /** Largest message taken from a client. */
  readonly messageBytesMax: number
  /** Shared by all connections. */
  readonly budget: ByteBudget
  /** All connections share this too. Without it, compressed messages are refused. */
  readonly gzip?: GzipScheduler
  readonly callsMax: number
  readonly headerBytesMax: number
  /** In a row that find neither a call nor a ping. */
  readonly idleLooksMax: number
}
