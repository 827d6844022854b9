// What somebody who speaks HTTP/2 and may not come in is told: a connection that begins, and ends with the reason in words. Clients of
// gRPC show it with the request that they have sent meanwhile; an answer of HTTP/1.1 they call a frame that is too large.

import { Buffer } from 'node:buffer'

const PREFACE_BYTES = 24
const FRAME_HEAD_BYTES = 9
const END_STREAM = 1
const END_HEADERS = 4
const DATA = 0
const HEADERS = 1
const SETTINGS = 4
const GOAWAY = 7
/** INADEQUATE_SECURITY: whatever was asked, nobody has looked at it. */
export const NOT_LET_IN = 12
const STREAM_MAX = 2 ** 31 - 1

/** Comes first: clients send no request before it. */
export const GREETING = frame(SETTINGS, Buffer.alloc(0))

export function farewell(reason: string): Buffer {
  const head = Buffer.alloc(8)
  // Clients try streams behind this one again elsewhere, and tell nobody why.
  head.writeUInt32BE(STREAM_MAX)
  head.writeUInt32BE(NOT_LET_IN, 4)
  return frame(GOAWAY, Buffer.concat([head, Buffer.from(reason)]))
}

/** Answers a request with status 403, for clients such as curl that do not show a farewell. */
export function forbidden(stream: number, problem: Buffer): Buffer {
  // HPACK's static table has `:status` at index 8 and `content-type` at 31.
  const fields = Buffer.from('\x08\x03403\x0f\x10\x18application/problem+json')
  // The connection ends without an error, which would make some clients discard the answer.
  const last = Buffer.alloc(8)
  last.writeUInt32BE(stream)
  return Buffer.concat([
    frame(HEADERS, fields, { stream, flags: END_HEADERS }),
    frame(DATA, problem, { stream, flags: END_STREAM }),
    frame(GOAWAY, last),
  ])
}

/**
 * Returns a function that takes a client's bytes until it returns the stream of the first request.
 * It reads only the headers of frames, and skips their content.
 */
export function firstRequestFinder(): (chunk: Buffer) => number | undefined {
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  let headBytes = 0
  let at = PREFACE_BYTES
  return (chunk) => {
    while (at < chunk.length) {
      head[headBytes++] = chunk[at++]!
      if (headBytes < FRAME_HEAD_BYTES) continue
      if (head[3] === HEADERS) return head.readUInt32BE(5) & STREAM_MAX
      headBytes = 0
      at += head.readUIntBE(0, 3)
    }
    at -= chunk.length
    return undefined
  }
}

function frame(type: number, payload: Buffer, { stream = 0, flags = 0 } = {}): Buffer {
  const head = Buffer.alloc(FRAME_HEAD_BYTES)
  head.writeUIntBE(payload.length, 0, 3)
  head[3] = type
  head[4] = flags
  head.writeUInt32BE(stream, 5)
  return Buffer.concat([head, payload])
}
