// The limits of a connection, and the error that closes it after a violation of the protocol.

import type { Buffer } from 'node:buffer'
import { PADDED, PROTOCOL_ERROR } from './frames.ts'

export interface Http2Limits {
  readonly streamsMax: number
  readonly headerBytesMax: number
  /** The flow control windows for data from the client, per stream and per connection. */
  readonly streamWindowBytes: number
  readonly windowBytes: number
}

/** These limits are the same for every connection. */
export const BOUNDS = {
  /** The most that a socket may buffer when its client sends a PING or SETTINGS to acknowledge. */
  unacknowledgedBytes: 1024 * 1024,
  /**
   * The most that a socket may ever buffer. Only headers can reach this, since they have no flow
   * control.
   */
  unreadBytes: 8 * 1024 * 1024,
  /**
   * No more data is written while a socket buffers this much. It is far below
   * `unacknowledgedBytes`.
   */
  writtenBytes: 256 * 1024,
  /**
   * The largest payload of a sent frame, even if the client allows more, because a frame is written
   * to the socket whole.
   */
  payloadBytes: 64 * 1024,
} as const

/** A connection error, with its HTTP/2 error code. */
export class Failure extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** Returns a frame's payload without its padding. */
export function unpadded(flags: number, payload: Buffer): Buffer {
  if ((flags & PADDED) === 0) return payload
  const end = payload.length - (payload[0] ?? 0)
  if (end < 1) throw new Failure(PROTOCOL_ERROR, 'padding exceeds the frame')
  return payload.subarray(1, end)
}
