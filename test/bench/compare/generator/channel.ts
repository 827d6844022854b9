// The interface between a load and its connections.

/** Statuses of gRPC. */
export const OK = 0
/** Both systems refuse with this what they have no room for. The request had no effect. */
export const RESOURCE_EXHAUSTED = 8
export const UNAVAILABLE = 14

/** Hears of many calls, and tells them apart by their tags. */
export interface Receiver {
  /** The bytes are lent: they are overwritten after the return. A throw ends the connection. */
  onMessage(tag: number, bytes: Buffer, start: number, end: number): void
  /** Comes once for each call, and never before `call` has returned. */
  onEnd(tag: number, status: number, message: string): void
}

export interface Channel {
  /** The request may be overwritten after the return. */
  call(path: string, request: Uint8Array, receiver: Receiver, tag: number): void
  /** Calls under way end as UNAVAILABLE. */
  close(): void
}
