// The interface between a load and its connections.

/** gRPC status codes. */
export const OK = 0
/**
 * Both systems use this status when they lack capacity for a request. The request had no effect.
 */
export const RESOURCE_EXHAUSTED = 8
export const UNAVAILABLE = 14

/** Receives the results of many calls, which it distinguishes by their tags. */
export interface Receiver {
  /** The bytes are overwritten after this returns. An exception closes the connection. */
  onMessage(tag: number, bytes: Buffer, start: number, end: number): void
  /** Called once for each call, and never before `call` has returned. */
  onEnd(tag: number, status: number, message: string): void
}

export interface Channel {
  /** The caller may overwrite the request after this returns. */
  call(path: string, request: Uint8Array, receiver: Receiver, tag: number): void
  /** Closes the channel. Calls in flight end as UNAVAILABLE. */
  close(): void
}
