// Tells TLS, HTTP/2 and HTTP/1.1 apart by the first bytes of a connection, without consuming them.
// HTTP/2 is reported only after its whole preface, so the listener's deadline covers the preface.

import type { Socket } from 'node:net'

/** The preface of HTTP/2 is this text and a SETTINGS frame (RFC 9113 §3.4). */
const MAGIC = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
/** No method of HTTP/1.1 begins like this. */
const HTTP2_PREFIX = 'PRI '
const FRAME_HEAD_BYTES = 9
const FRAME_PAYLOAD_BYTES_MAX = 16_384
const HEADERS = 1
const SETTINGS = 4
/** A client that waits for the server sends about 100 bytes. No more than this is buffered. */
const WAITING_BYTES_MAX = 1024
/** This byte is the content type of a TLS handshake record. */
const TLS_PREFIX = '\x16'

export type Protocol = 'tls' | 'h2' | 'http/1.1'

/** Calls `onKnown` once, or destroys a connection that ends first or has an invalid preface. */
export function detectProtocol(socket: Socket, onKnown: (protocol: Protocol) => void): void {
  let received: Buffer | undefined
  const destroy = (): void => void socket.destroy()
  socket.on('end', destroy).on('error', destroy)
  socket.on('readable', function read() {
    const chunk = socket.read() as Buffer | null
    if (chunk === null) return
    received = received === undefined ? chunk : Buffer.concat([received, chunk])
    const protocol = protocolOf(received)
    if (protocol === 'invalid') destroy()
    else if (protocol !== 'incomplete') {
      socket.off('end', destroy).off('error', destroy).off('readable', read).unshift(received)
      onKnown(protocol)
    }
  })
}

/**
 * Calls `proceed` once an HTTP/2 connection has begun a request, or when `signal` aborts. It
 * consumes nothing, and destroys a connection that ends first.
 */
export function awaitRequest(socket: Socket, signal: AbortSignal, proceed: () => void): void {
  let received = Buffer.alloc(0)
  const destroy = (): void => void socket.destroy()
  const finish = (): void => {
    signal.removeEventListener('abort', finish)
    if (socket.destroyed) return
    socket.off('end', destroy).off('error', destroy).off('readable', read).unshift(received)
    proceed()
  }
  const read = (): void => {
    const chunk = socket.read() as Buffer | null
    if (chunk !== null) received = Buffer.concat([received, chunk])
    if (received.length > WAITING_BYTES_MAX || hasRequest(received)) finish()
  }
  signal.addEventListener('abort', finish)
  socket.on('end', destroy).on('error', destroy).on('readable', read)
  read()
}

function hasRequest(bytes: Buffer): boolean {
  let offset = MAGIC.length
  while (offset + FRAME_HEAD_BYTES <= bytes.length) {
    if (bytes[offset + 3] === HEADERS) return true
    offset += FRAME_HEAD_BYTES + bytes.readUIntBE(offset, 3)
  }
  return false
}

function protocolOf(bytes: Buffer): Protocol | 'incomplete' | 'invalid' {
  const text = bytes.toString('latin1', 0, MAGIC.length)
  if (text.startsWith(TLS_PREFIX)) return 'tls'
  if (!MAGIC.startsWith(text)) return text.startsWith(HTTP2_PREFIX) ? 'invalid' : 'http/1.1'
  const frame = bytes.subarray(MAGIC.length)
  if (frame.length < FRAME_HEAD_BYTES) return 'incomplete'
  const payloadBytes = frame.readUIntBE(0, 3)
  if (frame[3] !== SETTINGS || payloadBytes > FRAME_PAYLOAD_BYTES_MAX) return 'invalid'
  return frame.length < FRAME_HEAD_BYTES + payloadBytes ? 'incomplete' : 'h2'
}
