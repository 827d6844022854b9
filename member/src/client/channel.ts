// What a client needs of whatever carries its calls to a member: another thread of this process, or the network.

import type { Status } from '../grpc/status.ts'

export interface CallOptions {
  /** The default is 10,000. A write that times out may reject with OUTCOME_UNKNOWN. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export interface SendOptions extends CallOptions {
  /** Of a login. */
  readonly token?: string | undefined
}

/** How a call with one answer has ended. */
export interface Reply {
  readonly status: Status
  /** With status OK. */
  readonly message?: Uint8Array
  /** Whether no member has seen the request. */
  readonly isUnsent?: boolean
  /** The connection's error, if one kept the request from being sent, or the member's failure. */
  readonly cause?: Error | undefined
  /** The member had the request and has gone without a word: `status` is not its answer. */
  readonly isUnanswered?: true
}

/** Takes what comes back on a call that lasts. None of its functions may throw. */
export interface Listener {
  /** If this is set, a call over the network stays open for more requests, which `send` takes. */
  readonly opened?: ((send: (request: Uint8Array) => void) => void) | undefined
  message(bytes: Uint8Array): void
  /** The last of all, unless the client cancelled the call. */
  ended(ending: Status): void
}

export interface StreamingCall {
  /** Whether messages shall come; those under way still do. */
  flow(isWanted: boolean): void
  cancel(): void
  /** For a refusal that came inside a message. Returns whether it is one of the token, which the next call has renewed. */
  maybeRenewToken?(refusal: string): boolean
}

export interface Channel {
  /** Whether no call can succeed any more. */
  readonly isClosed: boolean
  /** The failure of an embedded member, if that is what closed the channel. */
  readonly failure?: Error | undefined
  /** Never rejects. */
  call(path: string, request: Uint8Array, options: SendOptions): Promise<Reply>
  /** Sends one message and then listens. */
  listen(path: string, request: Uint8Array, listener: Listener, token?: string): StreamingCall
  close(): void
}
