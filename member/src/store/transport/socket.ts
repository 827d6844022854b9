// Listens, connects and sends HTTP/1.1 requests. Only this file and the injected tls.ts give the
// transport access to the network.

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
import { isMainThread } from 'node:worker_threads'
import { type Lookup, sharedLookup } from '../../../../lib/net/shared-lookup.ts'
import type { CertificateRefusal } from '../../../../lib/tls/validation.ts'
import { Listener, type ListenerOptions } from '../../net/listener/listener.ts'
import type { SecureServer, SecureServerOptions } from '../../net/tls/secure-server.ts'
import { AddressOrder } from './address-order.ts'

/** libuv runs this many lookups at once, for all threads of a process together. */
const PROCESS_LOOKUPS_MAX = 2

export { createServer } from 'node:http'
export type { ClientRequest, IncomingHttpHeaders, IncomingMessage, Server, ServerResponse, Socket }

export interface PeerNetwork {
  /** Returns a listener that has no address yet. It speaks TLS if `handshakes` is given. */
  createListener(options: ListenerOptions, handshakes: Handshakes | undefined): PeerPort
  /**
   * Starts to connect to a peer URL. Failures arrive as socket errors, but an unsupported URL
   * throws.
   */
  connect(url: URL): Socket
  /** Returns a rejection unless the connection's certificate fits a member with these URLs. */
  validatePeer?(socket: Socket, peerUrls: readonly string[]): CertificateRefusal | undefined
}

export type PeerPort = Pick<Listener, 'listen' | 'address' | 'close'>

/** The limits of TLS handshakes, and how refusals are sent and reported. */
export type Handshakes = Pick<
  SecureServerOptions,
  'onRefused' | 'refusalText' | 'handshakeTimeoutMs' | 'handshakesMax'
>

/** The TLS layer of a PeerNetwork, which tls.ts implements. */
export interface PeerSecurity {
  createServer(handshakes: Handshakes): SecureServer
  connect(options: TcpNetConnectOpts | { readonly path: string; readonly host: string }): Socket
  validatePeer(socket: Socket, peerUrls: readonly string[]): CertificateRefusal | undefined
}

/**
 * Returns a TCP network that uses TLS for https URLs. Names are resolved again for each connection,
 * and concurrent lookups of a name are shared.
 */
export function tcpNetwork(security?: PeerSecurity, lookupOne?: Lookup): PeerNetwork {
  // Only a member in the main thread has its process to itself.
  const lookupShared = sharedLookup(lookupOne, isMainThread ? PROCESS_LOOKUPS_MAX : 1)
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
    validatePeer: (socket, peerUrls) => security?.validatePeer(socket, peerUrls),
  }
}

/**
 * Returns a network with TCP and Unix sockets, only for a member that listens on a Unix socket
 * itself. Peer URLs are external input, and must not lead other members to their machine's sockets.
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

/**
 * Returns the host that a peer URL's certificate must be valid for: localhost for an absolute path.
 */
export function certifiedHost({ hostname }: URL): string {
  return hostname === '' ? 'localhost' : hostname.replace(/^\[|\]$/g, '')
}

/**
 * Starts an HTTP/1.1 request on `socket`, which closes after the response. It ignores redirects.
 */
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

/** Limits the headers of a request or response. The initial cluster is the largest of them. */
export const HEADER_BYTES_MAX = 16 * 1024
