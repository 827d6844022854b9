// Puts TLS in front of an HTTP server: connections reach it after their handshake, and only if they may come in. The others
// are told why with one answer and closed; nothing that they sent is read. Handshakes are bounded in number and time.

import type { X509Certificate } from 'node:crypto'
import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { createSecureContext, type SecureContextOptions, TLSSocket } from 'node:tls'
import { invariant } from '../../../lib/assert.ts'
import type { Clock, TimerHandle, Timers } from '../../../lib/clock.ts'
import { farewell, GREETING } from '../../../lib/http2-farewell.ts'
import { noteCommonName } from './common-name.ts'
import { answerWithoutTls, whyNoHandshake } from '../../../lib/tls/handshake-failure.ts'
import { type CertificateRefusal, judgeCaller } from '../../../lib/tls/judge.ts'
import { readShown, type ShownCertificates } from '../../../lib/tls/shown.ts'
import { noteNames } from './verified-names.ts'

interface SecureServerOptions {
  readonly context: SecureContextOptions
  /** Whether a certificate that an authority of the context signed is demanded. */
  readonly requiresCertificate: boolean
  /** Whether its common name is not to be taken for the name of the caller. */
  readonly ignoresCommonNames?: boolean | undefined
  /** Judges a certificate that was verified. */
  readonly judge: (socket: TLSSocket, shown: ShownCertificates) => CertificateRefusal | undefined
  /** The whole answer, head and body, to somebody who may not come in. */
  readonly refusalText: (refusal: CertificateRefusal) => Uint8Array
  readonly onSecure?: (socket: TLSSocket) => void
  readonly onRefused: (refusal: CertificateRefusal | HandshakeFailure, by: RefusedCaller) => void
  /** What the server speaks, the best first. */
  readonly protocols: readonly ('h2' | 'http/1.1')[]
  readonly clock: Pick<Clock, 'wallMs'>
  readonly timers: Timers
  readonly handshakeTimeoutMs: number
  /** Beyond, the oldest handshake under way is cut. */
  readonly handshakesMax: number
}

export interface RefusedCaller {
  readonly remoteAddress: string | undefined
  /** What it has shown. */
  readonly certificate: X509Certificate | undefined
}

/** No certificate was judged: not TLS, no version or cipher in common, too slow, cut. */
export interface HandshakeFailure {
  readonly reason: 'handshake'
  readonly detail: string
  /** OpenSSL's or the system's; `ECONNRESET` when nothing but the connection came. */
  readonly got: string
}

export interface SecureServer {
  /** For handshakes from now on; connections that are open stay. Throws what OpenSSL finds wrong, and changes nothing then. */
  use(context: SecureContextOptions): void
}

/**
 * Node.js' own TLS server asks each new connection for its certificate, which takes the first one above it out of the chain, so that
 * nobody can tell any more whether that one is revoked. It leaves `allowPartialTrustChain` out of a new context as well: whoever
 * shows a certificate of an intermediate that is trusted without its root would be turned away here, and let in where we connect.
 * So connections are made secure one by one.
 */
export function secureServer(server: Server, options: SecureServerOptions): SecureServer {
  // The constructor's own; other listeners count connections.
  const [serve] = server.listeners('connection') as ((socket: Socket) => void)[]
  invariant(serve?.name === 'connectionListener', 'HTTP serves connections by another name', {})
  server.removeListener('connection', serve)
  const handshakes = new Handshakes(options)
  let secureContext = contextOf(options.context)
  server.on('connection', (socket) => {
    // It is gone already, and with it what it is known by. A Unix socket never has a port.
    if (socket.remotePort === undefined && typeof server.address() !== 'string') {
      socket.destroy()
      return
    }
    const { remoteAddress } = socket
    handshakes.add(socket)
    const secured = new TLSSocket(socket, {
      isServer: true,
      secureContext,
      requestCert: options.requiresCertificate,
      rejectUnauthorized: false,
      ALPNProtocols: [...options.protocols],
    })
    afterHandshake(secured, {
      onEnd: () => handshakes.end(socket),
      onFailed: (got) => {
        if (got === 'ERR_SSL_HTTP_REQUEST') socket.write(answerWithoutTls())
        const by = { remoteAddress, certificate: undefined }
        options.onRefused({ reason: 'handshake', detail: whyNoHandshake(got), got }, by)
      },
      onSecure: () => {
        const certificate = secured.getPeerCertificate(true)
        const shown = readShown(certificate)
        const refusal = judge(secured, shown, options)
        if (refusal !== undefined) {
          options.onRefused(refusal, { remoteAddress, certificate: shown?.leaf })
          refuse(secured, refusal, options)
          return
        }
        if (options.requiresCertificate && options.ignoresCommonNames !== true) {
          noteCommonName(secured, certificate.subject?.CN)
        }
        if (options.requiresCertificate) noteNames(secured, shown!.leaf)
        options.onSecure?.(secured)
        serve.call(server, secured)
      },
    })
  })
  cutWith(server, handshakes)
  return {
    use(context) {
      secureContext = contextOf(context)
    },
  }
}

function contextOf(context: SecureContextOptions): ReturnType<typeof createSecureContext> {
  return createSecureContext({ ...context, sessionIdContext: SESSION_ID_CONTEXT })
}

/** For a client of HTTP/2 to send the request that it is told the reason with. */
const FAREWELL_MS = 100

/** OpenSSL demands one where clients show certificates; no session is ever resumed. */
const SESSION_ID_CONTEXT = 'raftbase'

/** What Node.js' own server does with its sockets, and names to nobody else. */
interface ServerSocket {
  readonly ssl: { verifyError(): NodeJS.ErrnoException | null }
  secureConnecting: boolean
  /** From then on errors are told as those of any socket. */
  _releaseControl(): boolean
}

/** Calls `onEnd`, and then one of the others, once. */
function afterHandshake(
  socket: TLSSocket,
  callbacks: {
    readonly onEnd: () => void
    readonly onFailed: (code: string) => void
    readonly onSecure: () => void
  },
): void {
  const { onEnd, onFailed, onSecure } = callbacks
  const inside = socket as unknown as ServerSocket
  let isOver = false
  const end = (then: () => void): void => {
    if (isOver) return
    isOver = true
    onEnd()
    then()
  }
  const fail = (error: NodeJS.ErrnoException): void => {
    end(() => onFailed(error.code ?? error.message))
    socket.destroy()
  }
  socket.on('error', fail)
  socket.once('close', () => end(() => onFailed('ECONNRESET')))
  socket.once('secure', () => {
    socket.removeListener('error', fail)
    invariant(inside._releaseControl(), 'TLS keeps the errors of its sockets to itself', {})
    inside.secureConnecting = false
    end(() => {
      try {
        onSecure()
      } catch (error) {
        // Whatever a certificate holds, it ends its own connection and not the process.
        onFailed(String(error))
        socket.destroy()
      }
    })
  })
}

function judge(
  socket: TLSSocket,
  shown: ShownCertificates | undefined,
  options: SecureServerOptions,
): CertificateRefusal | undefined {
  if (!options.requiresCertificate) return undefined
  const error = (socket as unknown as ServerSocket).ssl.verifyError()
  const code = error === null ? undefined : (error.code ?? 'UNSPECIFIED')
  const refusal = judgeCaller(code, shown, options.clock.wallMs())
  return refusal ?? options.judge(socket, shown!)
}

/** Answers and closes, at the latest after the time that a handshake may take. */
function refuse(
  socket: TLSSocket,
  refusal: CertificateRefusal,
  { timers, handshakeTimeoutMs, refusalText }: SecureServerOptions,
): void {
  const cut = timers.after(handshakeTimeoutMs, () => socket.destroy())
  socket.once('close', () => cut.cancel())
  // The other side may be gone already; that it is closed says it all.
  socket.on('error', () => {})
  if (socket.alpnProtocol === 'h2') {
    const { detail, got } = refusal
    const reason = got === undefined ? detail : `${detail} (${got})`
    socket.write(GREETING)
    const last = timers.after(FAREWELL_MS, () => socket.end(farewell(reason)))
    socket.once('close', () => last.cancel())
  } else socket.end(refusalText(refusal))
  socket.resume()
}

/** A server that stops waits for every connection it accepted; it does not know those in a handshake. */
function cutWith(server: Server, handshakes: Handshakes): void {
  const close = server.close.bind(server)
  const closeAll = server.closeAllConnections.bind(server)
  server.close = (callback) => {
    handshakes.cut()
    return close(callback)
  }
  server.closeAllConnections = () => {
    handshakes.cut()
    closeAll()
  }
}

/** Connections whose handshake has not ended, oldest first. */
class Handshakes {
  readonly #options: Pick<SecureServerOptions, 'timers' | 'handshakeTimeoutMs' | 'handshakesMax'>
  readonly #pending = new Map<Socket, TimerHandle>()

  constructor(
    options: Pick<SecureServerOptions, 'timers' | 'handshakeTimeoutMs' | 'handshakesMax'>,
  ) {
    this.#options = options
  }

  add(socket: Socket): void {
    const { timers, handshakeTimeoutMs, handshakesMax } = this.#options
    for (const oldest of this.#pending.keys()) {
      if (this.#pending.size < handshakesMax) break
      this.end(oldest)
      oldest.destroy()
    }
    this.#pending.set(
      socket,
      timers.after(handshakeTimeoutMs, () => socket.destroy()),
    )
  }

  end(socket: Socket): void {
    this.#pending.get(socket)?.cancel()
    this.#pending.delete(socket)
  }

  cut(): void {
    for (const socket of this.#pending.keys()) socket.destroy()
  }
}
