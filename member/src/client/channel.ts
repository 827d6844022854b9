// The interface of the transport that carries a client's calls to a member, either to another
// thread of this process or over the network.

import type { Status } from '../net/grpc/status.ts'

export interface CallOptions {
  /**
   * The call waits this long for a majority. The default is 10,000, and a client waits half a
   * second longer for a silent member. A write that times out may reject with OUTCOME_UNKNOWN.
   */
  readonly timeoutMs?: number | undefined
  /** Makes the call reject with the signal's reason. A write may still be applied. */
  readonly signal?: AbortSignal | undefined
}

export interface SendOptions extends CallOptions {
  /** The auth token from a login. */
  readonly token?: string | undefined
  /** True for a read of the member's local copy, which a member without a leader serves too. */
  readonly isLocal?: boolean | undefined
  /** True if the call is safe to repeat and is retried, so that it may be ended on a mere suspicion. */
  readonly isRepeatable?: boolean | undefined
  /** True if the call has already waited for the end of its turn, and must not wait for another. */
  readonly isLastOfTurn?: boolean | undefined
}

/** The result of a unary call. */
export interface Reply {
  readonly status: Status
  /** The response, if the status is OK. */
  readonly message?: Uint8Array
  /** True if no member has seen the request. */
  readonly isUnsent?: boolean
  /** True if the refused request did not cross the network, where a proxy may repeat it. */
  readonly isDirect?: true
  /** The connection's error, if one kept the request from being sent, or the member's failure. */
  readonly cause?: Error | undefined
  /** True if the member got the request and stopped without responding. `status` is then local. */
  readonly isUnanswered?: true
}

/** Receives the responses of a streaming call. None of its functions may throw. */
export interface Listener {
  /** If this is set, a call over the network stays open for more requests, which `send` takes. */
  readonly opened?: ((send: (request: Uint8Array) => void) => void) | undefined
  /** True for a stream that a member without a leader serves too. */
  readonly isLocal?: boolean | undefined
  /** True if the listener reconnects without loss, so the stream may be ended early. */
  readonly isResumable?: boolean | undefined
  message(bytes: Uint8Array): void
  /** This is called last, unless the client cancelled the call. */
  ended(ending: Status): void
}

export interface StreamingCall {
  /** Resumes or pauses the stream. Messages that are already in flight still arrive. */
  flow(isWanted: boolean): void
  cancel(): void
  /**
   * Handles a refusal that arrived inside a message. Returns true if the token was refused, in
   * which case the next call logs in again.
   */
  maybeRenewToken?(refusal: string): boolean
}

export interface Channel {
  /** True if no call can succeed any more. */
  readonly isClosed: boolean
  /** The failure of an embedded member, if that is what closed the channel. */
  readonly failure?: Error | undefined
  /** True if the member's latest report was that it has no leader. */
  readonly isLeaderless?: boolean | undefined
  /**
   * It changes when new calls go to another member. Only a channel over the network has one, and
   * it must call `opened` of its listeners.
   */
  readonly connectionId?: number | undefined
  /** Never rejects. */
  call(path: string, request: Uint8Array, options: SendOptions): Promise<Reply>
  /** Sends one message and then listens. */
  listen(path: string, request: Uint8Array, listener: Listener, token?: string): StreamingCall
  close(): void
}
