// The only file that reaches the network, beside tls.ts, which it is given: listening, connecting, and HTTP/1.1 on a
// connection.

import { type LookupAddress, type LookupOptions, lookup } from 'node:dns'
import {
  request,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type Server,
  type ServerResponse,
} from 'node:http'
import { type LookupFunction, type Socket, type TcpNetConnectOpts, connect } from 'node:net'
import type { CertificateRefusal } from '../../../lib/tls/judge.ts'
import { Listener, type ListenerOptions } from '../listener/listener.ts'
import type { SecureServer, SecureServerOptions } from '../tls/secure-server.ts'
import { AddressOrder } from './address-order.ts'

export { createServer } from 'node:http'
export type { ClientRequest, IncomingHttpHeaders, IncomingMessage, Server, ServerResponse, Socket }

export interface PeerNetwork {
  /** Returns a listener that has no address yet. It speaks TLS if `handshakes` is given. */
  createListener(options: ListenerOptions, handshakes: Handshakes | undefined): PeerPort
  /** Starts to connect to a peer URL; failures arrive as the socket's error. Throws for a URL it cannot serve. */
  connect(url: URL): Socket
  /** What is wrong with the certificate of an accepted connection for a member that is reached at these URLs. */
  judgePeer?(socket: Socket, peerUrls: readonly string[]): CertificateRefusal | undefined
}

export type PeerPort = Pick<Listener, 'listen' | 'address' | 'close'>

/** How TLS handshakes are bounded, and how refusals are answered and reported. */
export type Handshakes = Pick<
  SecureServerOptions,
  'onRefused' | 'refusalText' | 'handshakeTimeoutMs' | 'handshakesMax'
>

/** How TLS is put between; see tls.ts. */
export interface PeerSecurity {
  createServer(handshakes: Handshakes): SecureServer
  connect(options: TcpNetConnectOpts | { readonly path: string; readonly host: string }): Socket
  judgePeer(socket: Socket, peerUrls: readonly string[]): CertificateRefusal | undefined
}

/** TCP, with TLS where the URL says https. Names are resolved anew at each connect, never twice at the same time. */
export function tcpNetwork(security?: PeerSecurity, lookupOne?: Lookup): PeerNetwork {
  const lookupShared = sharedLookup(lookupOne)
  const order = new AddressOrder()
  const lookupSorted: LookupFunction = (host, options, callback) =>
    lookupShared(host, options, (error, address, family) => {
      callback(error, Array.isArray(address) ? order.sort(host, address) : address, family)
    })
  return {
    createListener(options, handshakes) {
      if (handshakes === undefined) return new Listener(options)
      if (security === undefined) throw new TypeError('a secure listener without certificates')
      return new Listener({ ...options, tls: security.createServer(handshakes) })
    },
    connect(url) {
      const isSecure = url.protocol === 'https:'
      if (url.protocol !== 'http:' && !isSecure) {
        throw new TypeError(`scheme of ${url.protocol}// is neither http nor https`)
      }
      const host = url.hostname.replace(/^\[|\]$/g, '')
      const port = url.port === '' ? (isSecure ? 443 : 80) : Number(url.port)
      const options = { host, port, noDelay: true, lookup: lookupSorted }
      const dialer = isSecure ? security : { connect }
      if (dialer === undefined) throw new TypeError('https without certificates')
      const onFailed = (address: string): void => order.failed(host, address)
      return dialer
        .connect(options)
        .on('connectionAttemptFailed', onFailed)
        .on('connectionAttemptTimeout', onFailed)
    },
    judgePeer: (socket, peerUrls) => security?.judgePeer(socket, peerUrls),
  }
}

/**
 * TCP and Unix sockets, for a member that listens on one itself. Peer URLs come from outside: they must not lead any other member
 * to the sockets of its machine.
 */
export function unixNetwork(security?: PeerSecurity): PeerNetwork {
  const tcp = tcpNetwork(security)
  return {
    ...tcp,
    connect(url) {
      const path = url.host + url.pathname
      if (url.protocol === 'unix:') return connect({ path })
      if (url.protocol !== 'unixs:') return tcp.connect(url)
      if (security === undefined) throw new TypeError('unixs without certificates')
      return security.connect({ path, host: certifiedHost(url) })
    },
  }
}

/** The host that the certificate behind a peer URL has to be valid for. An absolute path has none of its own. */
export function certifiedHost({ hostname }: URL): string {
  return hostname === '' ? 'localhost' : hostname.replace(/^\[|\]$/g, '')
}

/** An HTTP/1.1 request on `socket`, which it closes after the answer. No redirect is followed. */
export function requestOn(
  socket: Socket,
  options: { url: URL; method: string; path: string; headers: OutgoingHttpHeaders },
): ClientRequest {
  return request({
    createConnection: () => socket,
    method: options.method,
    path: options.path,
    headers: { Host: options.url.host || 'localhost', ...options.headers },
    maxHeaderSize: HEADER_BYTES_MAX,
  })
}

/** Bound of a request's or an answer's header; the largest part of it is the initial cluster. */
export const HEADER_BYTES_MAX = 16 * 1024

/** Dials of one name that wait for the same answer. */
const LOOKUP_CALLBACKS_MAX = 16

type LookupCallback = Parameters<LookupFunction>[2]

/** Names that are looked up at the same time: the pool has four threads, and the disk must find one. */
const LOOKUPS_MAX = 2

/** The system's lookup, or one that a test brings. */
export type Lookup = (
  hostname: string,
  options: LookupOptions,
  callback: (
    error: NodeJS.ErrnoException | null,
    address: string | LookupAddress[],
    family?: number,
  ) => void,
) => void

/**
 * A name server that does not answer holds a thread of libuv's pool, which the disk needs as well: one at a time for each
 * name, however often it is dialled, and two at a time altogether. The number of names is the number of peer URLs.
 */
export function sharedLookup(lookupOne: Lookup = lookup): LookupFunction {
  const waiting = new Map<string, LookupCallback[]>()
  const queue: (() => void)[] = []
  let running = 0
  const runNext = (): void => {
    if (running >= LOOKUPS_MAX) return
    const run = queue.shift()
    if (run === undefined) return
    running++
    run()
  }
  return (hostname: string, options: LookupOptions, callback: LookupCallback) => {
    const key = `${hostname} ${options.family ?? 0} ${options.all === true}`
    const callbacks = waiting.get(key)
    if (callbacks !== undefined) {
      // Those that came first belong to dials that have timed out.
      if (callbacks.length >= LOOKUP_CALLBACKS_MAX) callbacks.shift()
      callbacks.push(callback)
      return
    }
    waiting.set(key, [callback])
    queue.push(() => {
      lookupOne(hostname, options, (error, address, family) => {
        running--
        const answered = waiting.get(key) ?? []
        waiting.delete(key)
        runNext()
        for (const answer of answered) answer(error, address, family)
      })
    })
    runNext()
  }
}
