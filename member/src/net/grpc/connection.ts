// The interface between the services and the transport of a call: headers, messages, flow control
// and a final status. A call arrives over HTTP/2 (node-http2.ts or own-http2.ts), as JSON
// (server/client-url/json-call.ts), or from the program that embeds the member
// (sdk/embed/port-calls.ts).

import type { IncomingHttpHeaders } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Account } from '../budget/account.ts'
import type { VerifiedToken } from '../../wire/verified-token.ts'
import type { ByteBudget, CallShare } from '../budget/byte-budget.ts'
import type { GzipScheduler } from './gzip-reader.ts'
import type { Code, Status } from './status.ts'

/** One call of a client. */
export interface Call {
  /** The path has the form `/package.Service/Method`. */
  readonly path: string
  /** Returns the request header with this lower-case name. */
  header(name: string): string | undefined
  /** The common name of the client's certificate, if that was verified. */
  readonly commonName?: string | undefined
  /** Only the program in a member's own pod makes such a call, which needs no credentials. */
  readonly isTrusted?: boolean | undefined
  /** Its connection's part of the memory budget. Calls within the process have none. */
  readonly account?: Account | undefined
  /** The auth interceptor sets this once it has verified the call's JWT. */
  verifiedToken?: VerifiedToken | undefined
  /** The bytes charged to the budget for the call's HTTP/2 stream. */
  readonly chargedBytes?: number
  /** The auth interceptor sets this for a confined user, before the method sees the call. */
  share?: CallShare | undefined
  /** This is set once the caller has been identified, for the log of slow requests. */
  user?: string | undefined
  /**
   * Sends one message, whose first PREFIX_BYTES are left for the connection to fill in. Returns
   * false if the client is not keeping up, in which case the caller waits for `ready` before it
   * sends more. Only the prefix is modified, so several calls may share a message.
   */
  send(message: Uint8Array): boolean
  /**
   * Like `send`, for part of a message whose prefix is filled in. It is absent if the transport
   * carries only whole messages.
   */
  sendPiece?(bytes: Uint8Array): boolean
  /** The preferred size of a piece, for a transport that does more work per byte than gRPC. */
  readonly pieceBytes?: number
  /** Ends the call with `status`. A final `message` is sent together with it. */
  end(status: Status, message?: Uint8Array): void
}

/** Serves one call. The connection invokes these methods one at a time, and none may throw. */
export interface CallHandler {
  /**
   * True if the call cannot proceed without another message, for which the client has limited time.
   */
  readonly needsMessage: boolean
  /** The handler may keep the bytes. */
  message(bytes: Uint8Array): void
  /** The client has finished sending, but still reads. */
  halfClosed(): void
  /** The client keeps up again. */
  ready(): void
  /** This is the last method to run, whichever side ended the call. */
  closed(): void
}

/** Validates a new call and returns its handler. */
export type Accept = (call: Call) => CallHandler

/** An HTTP/2 request that is not gRPC. The stream reads its body and writes its response. */
export interface PlainRequest extends Duplex {
  /** True if the request has no body. */
  readonly endAfterHeaders: boolean
  readonly headersSent: boolean
  respond(headers: Record<string, string | number>, options?: { endStream: boolean }): void
  /** Resets the stream with an HTTP/2 error code. */
  close(code: number): void
}

/** The request headers, including the pseudo-headers. */
export type PlainHeaders = IncomingHttpHeaders & {
  readonly ':method'?: string | undefined
  readonly ':path'?: string | undefined
}

/** Serves a request that is not gRPC. It must not throw. */
export type ServePlain = (stream: PlainRequest, headers: PlainHeaders) => void

/** Counts the calls of one method. */
export interface CallMeter {
  /** Returns the time, for `ended`. */
  started(call: Pick<Call, 'header'>): number
  received(bytes: number): void
  sent(bytes: number): void
  ended(code: Code, startedMs: number, user: string | undefined): void
}

/** The limits that apply to every connection. */
export interface ConnectionLimits {
  /** The size limit of a message from a client. */
  readonly messageBytesMax: number
  /** All connections share this budget. */
  readonly budget: ByteBudget
  /** All connections share this too. Without it, compressed messages are refused. */
  readonly gzip?: GzipScheduler
  readonly callsMax: number
  readonly headerBytesMax: number
  /** A connection is closed after this many consecutive checks that find no call and no ping. */
  readonly idleChecksMax: number
}
