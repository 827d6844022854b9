// Keeps the tunnels to one member open between requests, with TLS inside them if the member uses
// it.

import { Agent } from 'node:http'
import type { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import { Failure } from '../failure.ts'
import type { Certificates } from './login.ts'

const CONNECTIONS_MAX = 8
const HANDSHAKE_TIMEOUT_MS = 20_000

export class TunnelAgent extends Agent {
  readonly #open: () => Promise<Duplex>

  constructor(open: () => Promise<Duplex>) {
    super({ keepAlive: true, maxSockets: CONNECTIONS_MAX })
    this.#open = open
  }

  override createConnection(
    _options: unknown,
    done?: (error: Error | null, stream: Duplex) => void,
  ): undefined {
    const settle = done as (error: Error | null, stream?: Duplex) => void
    this.#open().then(
      (stream) => settle(null, stream),
      (error: Error) => settle(error),
    )
  }
}

/**
 * Adds end-to-end TLS and verifies the member's certificate, so the API server and the node cannot
 * read the traffic.
 */
export function secured(
  tunnel: Duplex,
  options: Partial<Certificates> & { readonly servername: string },
): Promise<Duplex> {
  // The trusted CA may itself be an intermediate.
  const socket = connect({ ...options, socket: tunnel, allowPartialTrustChain: true })
  const timer = setTimeout(() => socket.destroy(new Error('no answer')), HANDSHAKE_TIMEOUT_MS)
  socket.once('close', () => tunnel.destroy())
  return new Promise<Duplex>((resolve, reject) => {
    socket.on('error', (error: Error) => {
      reject(new Failure('unreachable', `TLS has failed (${error.message.trim()})`))
    })
    socket.once('secureConnect', () => resolve(socket))
  }).finally(() => clearTimeout(timer))
}
