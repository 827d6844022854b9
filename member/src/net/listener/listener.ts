// The listener behind every port of a member: client URLs, REST, metrics and peers. It accepts a
// connection, has TLS terminated, picks the protocol and hands the socket to the server for it:
//
//   net.Server -> [TLS or plain?] -> [tls.Server] -> [HTTP/1.1 or HTTP/2?] -> node:http or net/http2/
//
// Only the `net.Server` listens. The other servers get sockets through their `connection` event.

import { once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { systemTimers, type TimerHandle, type Timers } from '../../../../lib/clock.ts'
import { listenError, listenHost, socketError } from '../../../../lib/net/listen.ts'
import type { SecureServer } from '../tls/secure-server.ts'
import type { ConnectionLimit } from './connection-limit.ts'
import { HANDSHAKE_BYTES, PREFACE_BYTES, SOCKET_BYTES, TLS_BYTES } from './connection-memory.ts'
import { detectProtocol, type Protocol } from './first-bytes.ts'

/** The servers and settings of a port. */
export interface Service {
  /** Serves HTTP/1.1. Its `maxConnections` and its `drop` event apply to all protocols. */
  readonly http: HttpServer
  /**
   * Makes the server that replaces `http`. It is called when the first connection has passed TLS,
   * and connections wait for it until their handshake times out.
   */
  readonly loadHttp?: () => Promise<HttpServer>
  /** Takes the connections that speak HTTP/2. Without it, `http` gets them and refuses them. */
  readonly serveHttp2?: (socket: Socket) => void
  /** What `serveHttp2` adds to the memory of an idle connection. */
  readonly http2Bytes?: number
  /** The time from accepting a connection to the end of its TLS handshake and HTTP/2 preface. */
  readonly handshakeTimeoutMs?: number
  readonly timers?: Timers
  /** The limit that this port shares with the other ports for clients. */
  readonly connections?: ConnectionLimit
  readonly tls?: SecureServer | undefined
  /** True if a port with `tls` also serves plain connections. */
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
export const HANDSHAKE_TIMEOUT_MS = 10_000
const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true, keepAlive: true }

export class Listener {
  readonly #options: ListenerOptions
  readonly #servers: Server[] = []
  /** Accepted sockets that have reached no HTTP server yet, with their deadlines. */
  readonly #pending = new Map<Socket, TimerHandle>()
  /** Sockets that an HTTP server has taken. */
  readonly #served = new Set<Socket>()
  /** Each resolves when a server that no longer accepts has lost its last connection. */
  readonly #closing: Promise<unknown>[] = []
  #openCount = 0
  #http: HttpServer
  #loading: Promise<void> | undefined

  constructor(options: ListenerOptions) {
    this.#options = options
    this.#http = this.#adopt(options.http)
  }

  /** Adds an address. Rejects with ADDRESS_IN_USE or CONFIG_INVALID. */
  async listen({ host, port, path }: Address): Promise<void> {
    const { field, onAcceptError } = this.#options
    const server = createServer(SOCKET_OPTIONS, (socket) => {
      // A TCP connection without a remote port has been reset already.
      if (path === undefined && socket.remotePort === undefined) socket.destroy()
      else if (this.#admit(socket)) this.#accept(socket)
    })
    server.maxConnections = this.#http.maxConnections
    server.on('drop', (dropped) => this.#http.emit('drop', dropped))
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
    if (this.#servers.length === 0) this.#http.emit('listening')
    this.#servers.push(server)
  }

  /** The first address. It is undefined for a Unix socket and after `close`. */
  address(): AddressInfo | undefined {
    const address = this.#servers[0]?.address() ?? undefined
    return typeof address === 'string' ? undefined : address
  }

  /** True while an accepted connection has not reached its HTTP server. */
  get hasPending(): boolean {
    return this.#pending.size > 0
  }

  /** Refuses new connections. Those that were accepted go on. */
  stopAccepting(): void {
    this.#closing.push(...this.#servers.splice(0).map((server) => once(server.close(), 'close')))
  }

  /** Stops accepting, closes pending and idle connections, and waits for the others to end. */
  async close(): Promise<void> {
    this.stopAccepting()
    for (const socket of this.#pending.keys()) socket.destroy()
    this.#options.tls?.close()
    this.#http.close()
    await Promise.all(this.#closing)
  }

  /** Like `close`, but it destroys every connection instead of waiting for it. */
  destroy(): Promise<void> {
    for (const socket of this.#served) socket.destroy()
    return this.close()
  }

  #adopt(http: HttpServer): HttpServer {
    const { connections, field } = this.#options
    connections?.reportDrops(http, field)
    connections?.memory.follow(http)
    return http
  }

  async #replaceHttp(load: () => Promise<HttpServer>): Promise<void> {
    const http = await load()
    if (this.#servers.length === 0) return
    this.#http.close()
    this.#http = this.#adopt(http)
    http.emit('listening')
  }

  /** Counts the connection until it closes, or drops it and returns false. */
  #admit(socket: Socket): boolean {
    const { connections } = this.#options
    if (connections?.take(this.#openCount) === false) {
      this.#http.emit('drop', { remoteAddress: socket.remoteAddress, isOverSharedLimit: true })
      socket.destroy()
      return false
    }
    this.#openCount++
    socket.on('close', () => {
      this.#openCount--
      connections?.release()
      this.#settle(socket)
    })
    return true
  }

  #settle(accepted: Socket): void {
    this.#pending.get(accepted)?.cancel()
    this.#pending.delete(accepted)
    this.#options.connections?.memory.remove(accepted)
  }

  #accept(accepted: Socket): void {
    const { tls, serveHttp2, connections, http2Bytes = 0, allowsPlain = false } = this.#options
    const { handshakeTimeoutMs = HANDSHAKE_TIMEOUT_MS, timers = systemTimers } = this.#options
    const deadline = timers.after(handshakeTimeoutMs, () => accepted.destroy())
    this.#pending.set(accepted, deadline)
    const serve = (socket: Socket, protocol: Protocol): void => {
      if (this.#options.loadHttp === undefined) serveNow(socket, protocol)
      else void this.#afterLoad(socket, () => serveNow(socket, protocol))
    }
    const serveNow = (socket: Socket, protocol: Protocol): void => {
      this.#settle(accepted)
      const tlsBytes = socket === accepted ? 0 : TLS_BYTES
      const idleBytes = SOCKET_BYTES + tlsBytes + (protocol === 'h2' ? http2Bytes : 0)
      if (!socket.destroyed) connections?.memory.add(socket, idleBytes)
      // Adding the socket may have closed it.
      if (!socket.destroyed) this.#serve(socket, protocol)
    }
    // None of this counts as idle, so that silent connections make way for new ones.
    const openingBytes = tls === undefined ? PREFACE_BYTES : TLS_BYTES + HANDSHAKE_BYTES
    connections?.memory.add(accepted, 0)
    connections?.memory.charge(accepted, SOCKET_BYTES + openingBytes)
    if (accepted.destroyed) return
    const pickVersion = (socket: Socket): void => {
      if (serveHttp2 === undefined) serve(socket, 'http/1.1')
      else detectProtocol(socket, (protocol) => serve(socket, protocol))
    }
    if (tls === undefined) return pickVersion(accepted)
    if (!allowsPlain) return tls.accept(accepted, pickVersion)
    detectProtocol(accepted, (protocol) => {
      if (protocol !== 'tls') return serve(accepted, protocol)
      accepted.on('error', () => accepted.destroy())
      // The stream must notice that its reader has gone before TLS takes it over.
      systemTimers.endOfTurn(() => {
        if (!accepted.destroyed) tls.accept(accepted, pickVersion)
      })
    })
  }

  /** Never rejects. A failed load is tried again for the next connection. */
  async #afterLoad(socket: Socket, serve: () => void): Promise<void> {
    const destroy = (): void => void socket.destroy()
    socket.on('error', destroy)
    try {
      await (this.#loading ??= this.#replaceHttp(this.#options.loadHttp!))
    } catch (error) {
      this.#loading = undefined
      this.#options.onAcceptError(error as Error)
      return destroy()
    }
    socket.off('error', destroy)
    serve()
  }

  #serve(socket: Socket, protocol: Protocol): void {
    const { serveHttp2, connections } = this.#options
    this.#served.add(socket)
    socket.on('close', () => {
      this.#served.delete(socket)
      connections?.memory.remove(socket)
    })
    if (protocol === 'h2' && serveHttp2 !== undefined) {
      // HTTP/2 has no half-closed connections.
      socket.allowHalfOpen = false
      serveHttp2(socket)
    } else this.#http.emit('connection', socket)
  }
}
