// Rejects an HTTP/2 client with a minimal connection: SETTINGS, and then a GOAWAY with the reason
// as text. gRPC clients report that text as the error of their pending request, whereas they would
// report an HTTP/1.1 response as an oversized frame.

import { Buffer } from 'node:buffer'

const PREFACE_BYTES = 24
const FRAME_HEAD_BYTES = 9
const END_STREAM = 1
const END_HEADERS = 4
const DATA = 0
const HEADERS = 1
const SETTINGS = 4
const GOAWAY = 7
/** The error code INADEQUATE_SECURITY. None of the client's requests was processed. */
export const INADEQUATE_SECURITY = 12
const STREAM_MAX = 2 ** 31 - 1

/** The server's SETTINGS frame. It comes first, because clients send no request before it. */
export const SERVER_PREFACE = frame(SETTINGS, Buffer.alloc(0))

export function goAway(reason: string): Buffer {
  const head = Buffer.alloc(8)
  // Clients silently retry streams above this ID elsewhere, which would hide the reason.
  head.writeUInt32BE(STREAM_MAX)
  head.writeUInt32BE(INADEQUATE_SECURITY, 4)
  return frame(GOAWAY, Buffer.concat([head, Buffer.from(reason)]))
}

/** Responds with status 403, for clients such as curl that do not display a GOAWAY's text. */
export function forbidden(stream: number, problem: Buffer): Buffer {
  // HPACK's static table has `:status` at index 8 and `content-type` at 31.
  const fields = Buffer.from('\x08\x03403\x0f\x10\x18application/problem+json')
  // The connection ends without an error, which would make some clients discard the response.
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
