// What a client is held to: limits, and the failure that ends the connection of one that breaks the rules.

import type { Buffer } from 'node:buffer'
import { PADDED, PROTOCOL_ERROR } from './frames.ts'

export interface Http2Limits {
  readonly streamsMax: number
  readonly headerBytesMax: number
  /** Bytes a client may have on the way to us: of one stream, and of all streams. */
  readonly streamWindowBytes: number
  readonly windowBytes: number
}

/** The same for every connection. */
export const BOUNDS = {
  /** That a socket may hold when its client asks for the answer to a ping or to settings. */
  unansweredBytes: 1024 * 1024,
  /** That a socket may hold at all. Headers know no window, so only they can come so far. */
  unreadBytes: 8 * 1024 * 1024,
  /** That a socket is given before it has taken those before: far less than it takes to be called unanswered. */
  writtenBytes: 256 * 1024,
  /** Of a frame that we send, however large ones the client takes: a frame is given to the socket as a whole. */
  payloadBytes: 64 * 1024,
} as const

/** Ends the connection, with a code of HTTP/2. */
export class Failure extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/** What a frame carries, without what only makes it longer. */
export function unpadded(flags: number, payload: Buffer): Buffer {
  if ((flags & PADDED) === 0) return payload
  const end = payload.length - (payload[0] ?? 0)
  if (end < 1) throw new Failure(PROTOCOL_ERROR, 'padding exceeds the frame')
  return payload.subarray(1, end)
}
