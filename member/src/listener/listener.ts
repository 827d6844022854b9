// The listener behind every port of a member: client URLs, REST, metrics and peers. It accepts a
// connection, has TLS terminated, picks the protocol and hands the socket to the server for it:
//
//   net.Server -> [TLS or plain?] -> [tls.Server] -> [HTTP/1.1 or HTTP/2?] -> node:http or http2/
//
// Only the `net.Server` listens. The other servers get sockets through their `connection` event.

import { once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { systemTimers } from '../../../lib/clock.ts'
import { listenError, listenHost, socketError } from '../../../lib/listen.ts'
import type { SecureServer } from '../tls/secure-server.ts'
import { detectProtocol, type Protocol } from './first-bytes.ts'

/** What a port serves. */
export interface Service {
  /** Serves HTTP/1.1. Its `maxConnections` and its `drop` event apply to all protocols. */
  readonly http: HttpServer
  /** Takes the connections that speak HTTP/2. Without it, `http` gets them and refuses them. */
  readonly serveHttp2?: (socket: Socket) => void
  /** How long a client may stay silent where its first bytes decide the protocol. */
  readonly firstByteTimeoutMs?: number
  readonly tls?: SecureServer | undefined
  /** Whether a port with `tls` also serves clients without it. */
  readonly allowsPlain?: boolean
}

export interface ListenerOptions extends Service {
  /** The setting that holds the address. Errors name it. */
  readonly field: string
  readonly onAcceptError: (error: Error) => void
}

interface Address {
  readonly host: string
  readonly port: number
  /** The path of a Unix socket, which takes the place of host and port. */
  readonly path?: string | undefined
}

/** This is Linux's default maximum. With Node.js' 511, a burst leaves connections half open. */
const BACKLOG = 4096
const FIRST_BYTE_TIMEOUT_MS = 10_000
const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true, keepAlive: true }

export class Listener {
  readonly #options: ListenerOptions
  readonly #servers: Server[] = []
  /** Accepted sockets that have reached no HTTP server yet. */
  readonly #pending = new Set<Socket>()
  /** Sockets that an HTTP server has taken. */
  readonly #served = new Set<Socket>()

  constructor(options: ListenerOptions) {
    this.#options = options
  }

  /** Adds an address. Rejects with ADDRESS_IN_USE or CONFIG_INVALID. */
  async listen({ host, port, path }: Address): Promise<void> {
    const { http, field, onAcceptError } = this.#options
    const server = createServer(SOCKET_OPTIONS, (socket) => {
      // A TCP connection without a remote port has been reset already.
      if (path === undefined && socket.remotePort === undefined) socket.destroy()
      else this.#accept(socket)
    })
    server.maxConnections = http.maxConnections
    server.on('drop', (dropped) => http.emit('drop', dropped))
    try {
      const place = path === undefined ? { host: listenHost(host), port } : { path }
      await once(server.listen({ ...place, backlog: BACKLOG }), 'listening')
    } catch (error) {
      throw path === undefined
        ? listenError(error, { field, host, port })
        : socketError(error, { field, path })
    }
    server.on('error', onAcceptError)
    // node:http enforces its header and request timeouts, and finds its idle connections, only
    // after this event.
    if (this.#servers.length === 0) http.emit('listening')
    this.#servers.push(server)
  }

  /** The first address. It is undefined for a Unix socket and after `close`. */
  address(): AddressInfo | undefined {
    const address = this.#servers[0]?.address() ?? undefined
    return typeof address === 'string' ? undefined : address
  }

  /** Stops accepting, closes pending and idle connections, and waits for the others to end. */
  async close(): Promise<void> {
    const closed = this.#servers.splice(0).map((server) => once(server.close(), 'close'))
    for (const socket of this.#pending) socket.destroy()
    this.#options.tls?.close()
    this.#options.http.close()
    await Promise.all(closed)
  }

  /** Like `close`, but it destroys every connection instead of waiting for it. */
  destroy(): Promise<void> {
    for (const socket of this.#served) socket.destroy()
    return this.close()
  }

  #accept(accepted: Socket): void {
    const { tls, serveHttp2, allowsPlain = false } = this.#options
    const { firstByteTimeoutMs = FIRST_BYTE_TIMEOUT_MS } = this.#options
    track(this.#pending, accepted)
    const serve = (socket: Socket, protocol: Protocol): void => {
      this.#pending.delete(accepted)
      this.#serve(socket, protocol)
    }
    const pickVersion = (socket: Socket): void => {
      if (serveHttp2 === undefined) serve(socket, 'http/1.1')
      else detectProtocol(socket, firstByteTimeoutMs, (protocol) => serve(socket, protocol))
    }
    if (tls === undefined) return pickVersion(accepted)
    if (!allowsPlain) return tls.accept(accepted, pickVersion)
    detectProtocol(accepted, firstByteTimeoutMs, (protocol) => {
      if (protocol !== 'tls') return serve(accepted, protocol)
      accepted.on('error', () => accepted.destroy())
      // The stream must notice that its reader has gone before TLS takes it over.
      systemTimers.endOfTurn(() => {
        if (!accepted.destroyed) tls.accept(accepted, pickVersion)
      })
    })
  }

  #serve(socket: Socket, protocol: Protocol): void {
    const { http, serveHttp2 } = this.#options
    track(this.#served, socket)
    if (protocol === 'h2' && serveHttp2 !== undefined) {
      // HTTP/2 has no half-closed connections.
      socket.allowHalfOpen = false
      serveHttp2(socket)
    } else http.emit('connection', socket)
  }
}

function track(sockets: Set<Socket>, socket: Socket): void {
  sockets.add(socket)
  socket.once('close', () => sockets.delete(socket))
}
