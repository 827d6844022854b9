// Tells TLS, HTTP/2 and HTTP/1.1 apart by the first bytes of a connection, without consuming them.

import type { Socket } from 'node:net'

/** The connection preface of HTTP/2 begins like this, and no method of HTTP/1.1 does. */
const HTTP2_PREFIX = 'PRI '
/** This byte is the content type of a TLS handshake record. */
const TLS_PREFIX = '\x16'

export type Protocol = 'tls' | 'h2' | 'http/1.1'

/** Calls `onKnown` once, or destroys a connection that ends or stays silent for `timeoutMs`. */
export function detectProtocol(
  socket: Socket,
  timeoutMs: number,
  onKnown: (protocol: Protocol) => void,
): void {
  let received: Buffer = Buffer.alloc(0)
  const destroy = (): void => void socket.destroy()
  socket.setTimeout(timeoutMs, destroy).on('end', destroy).on('error', destroy)
  socket.on('readable', function read() {
    const chunk = socket.read() as Buffer | null
    if (chunk === null) return
    received = Buffer.concat([received, chunk])
    const prefix = received.toString('latin1', 0, HTTP2_PREFIX.length)
    if (prefix !== HTTP2_PREFIX && HTTP2_PREFIX.startsWith(prefix)) return
    socket.setTimeout(0).off('timeout', destroy).off('end', destroy).off('error', destroy)
    socket.off('readable', read).unshift(received)
    if (prefix.startsWith(TLS_PREFIX)) onKnown('tls')
    else onKnown(prefix === HTTP2_PREFIX ? 'h2' : 'http/1.1')
  })
}
