// Opens an HTTP/2 connection to a member's client URL, with TLS if the URL has https.

import net from 'node:net'
import tls from 'node:tls'
import { ADDRESS_TIMEOUT_MS } from '../../../lib/net/far-hosts.ts'
import { ClientConnection, type ClientEvents } from '../net/http2/client-connection.ts'
import type { AddressOrder } from './address-order.ts'
import type { Credentials } from './credentials.ts'
import { endOfTurn } from './end-of-turn.ts'

const WINDOW_BYTES = 4 * 1024 * 1024

export function openHttp2(
  endpoint: string,
  { credentials, addresses }: { credentials: Credentials; addresses: AddressOrder },
  events: ClientEvents,
): ClientConnection {
  const url = new URL(endpoint)
  const isSecure = url.protocol === 'https:'
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1')
  const port = url.port === '' ? (isSecure ? 443 : 80) : Number(url.port)
  const address = {
    host,
    port,
    lookup: addresses.lookupFor(port),
    autoSelectFamily: true,
    autoSelectFamilyAttemptTimeout: ADDRESS_TIMEOUT_MS,
  }
  const socket = isSecure
    ? tls.connect({
        ...address,
        ...credentials,
        ...(net.isIP(host) === 0 ? { servername: host } : {}),
        ALPNProtocols: ['h2'],
        // As in Go, a given CA is trusted even if it is an intermediate.
        allowPartialTrustChain: true,
      })
    : net.connect(address)
  socket.setNoDelay(true)
  socket.on('connectionAttempt', (ip: string) => addresses.tried(ip, port))
  // A pending write would turn the precise error of a failed TLS handshake into EPROTO.
  socket.cork()
  socket.once(isSecure ? 'secureConnect' : 'connect', () => socket.uncork())
  return new ClientConnection(socket, { ...events, streamWindowBytes: WINDOW_BYTES, endOfTurn })
}
