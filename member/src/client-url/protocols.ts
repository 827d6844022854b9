// One port for HTTP/1.1 and HTTP/2, with TLS and without: the first bytes of a connection say which it speaks.

import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { invariant } from '../../../lib/assert.ts'
import { systemTimers } from '../../../lib/clock.ts'

/** What every HTTP/2 connection begins with; no method of HTTP/1.1 does. */
const HTTP2_BEGINNING = 'PRI '
/** The record of a handshake. */
const TLS_BEGINNING = '\x16'

interface SplitOptions {
  /** Takes over connections that speak HTTP/2. */
  readonly serveHttp2: (socket: Socket) => void
  /** How long a client may take to say its first word. */
  readonly firstByteTimeoutMs: number
}

/**
 * Lets `server` serve the connections that speak HTTP/1.1, and hands over the others. To be called before TLS is put in front of
 * it. `closeAllConnections` cuts all of them.
 */
export function splitProtocols(server: Server, options: SplitOptions): void {
  const [serve] = server.listeners('connection') as ((socket: Socket) => void)[]
  invariant(serve !== undefined, 'HTTP does not listen to connections', {})
  server.removeListener('connection', serve)
  const open = new Set<Socket>()
  // TLS looks for the listener by this name.
  server.on('connection', function connectionListener(socket: Socket) {
    open.add(socket)
    socket.once('close', () => open.delete(socket))
    firstWord(socket, options.firstByteTimeoutMs, (word) => {
      if (word !== HTTP2_BEGINNING) {
        serve.call(server, socket)
        return
      }
      // HTTP/2 knows no half of a connection: one whose client has ended it is over.
      socket.allowHalfOpen = false
      options.serveHttp2(socket)
    })
  })
  server.closeAllConnections = () => {
    for (const socket of open) socket.destroy()
  }
}

/** Calls `secure`, which puts TLS in front of `server`, and leads connections that begin with no handshake around it. */
export function splitTls(server: Server, secure: () => void, firstByteTimeoutMs: number): void {
  const servePlainly = onlyListener(server)
  secure()
  const serveSecurely = onlyListener(server)
  server.removeListener('connection', serveSecurely)
  const open = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    open.add(socket)
    socket.once('close', () => open.delete(socket))
    firstWord(socket, firstByteTimeoutMs, (word) => {
      const serve = word.startsWith(TLS_BEGINNING) ? serveSecurely : servePlainly
      socket.on('error', () => socket.destroy())
      // A stream takes until then to note that its reader has gone.
      systemTimers.endOfTurn(() => {
        if (!socket.destroyed) serve.call(server, socket)
      })
    })
  })
  const closeAll = server.closeAllConnections.bind(server)
  server.closeAllConnections = () => {
    closeAll()
    for (const socket of open) socket.destroy()
  }
}

function onlyListener(server: Server): (socket: Socket) => void {
  const listeners = server.listeners('connection') as ((socket: Socket) => void)[]
  invariant(listeners.length === 1, 'connections have not one listener', {
    count: listeners.length,
  })
  return listeners[0]!
}

/** Calls `known` once it is clear, with everything still to be read; never for a client that says nothing. */
function firstWord(socket: Socket, timeoutMs: number, known: (word: string) => void): void {
  let heard: Buffer = Buffer.alloc(0)
  const cut = (): void => {
    socket.destroy()
  }
  socket.setTimeout(timeoutMs, cut)
  socket.on('error', cut)
  socket.on('end', cut)
  socket.on('readable', function hear() {
    const chunk = socket.read() as Buffer | null
    if (chunk === null) return
    heard = heard.length === 0 ? chunk : Buffer.concat([heard, chunk])
    const beginning = heard.toString('latin1', 0, HTTP2_BEGINNING.length)
    if (beginning.length < HTTP2_BEGINNING.length && HTTP2_BEGINNING.startsWith(beginning)) return
    socket.removeListener('readable', hear)
    socket.removeListener('error', cut)
    socket.removeListener('end', cut)
    socket.setTimeout(0)
    socket.removeListener('timeout', cut)
    socket.unshift(heard)
    known(beginning)
  })
}
