// Terminates TLS for a listener. A connection is passed on after its handshake, and only if its
// certificate is accepted. A refused client gets one response that says why, and none of its
// requests is parsed. Handshakes are bounded in number and time.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import type { Clock, TimerHandle, Timers } from '../../../../lib/clock.ts'
import { goAway, firstRequestFinder, forbidden, SERVER_PREFACE } from './http2-refusal.ts'
import { plainHttpResponse, whyNoHandshake } from '../../../../lib/tls/handshake-failure.ts'
import { type CertificateRefusal, validateClient } from '../../../../lib/tls/validation.ts'
import { readPresented, type PresentedCertificates } from '../../../../lib/tls/presented.ts'
import type { ClientCertificates } from './client-certificates.ts'
import { noteCommonName } from './common-name.ts'
import { serverOptions, type TlsVersions } from './context.ts'
import type { TlsHolder } from './holder.ts'
import { allowPartialTrustChain, keepIntermediates } from './node-internals.ts'
import { noteNames } from './verified-names.ts'

export interface SecureServerOptions {
  /** Rotated certificates apply to new handshakes. Open connections stay. */
  readonly holder: Pick<TlsHolder, 'material' | 'subscribe'>
  readonly versions: TlsVersions
  /** True if clients must present a certificate that a trusted CA has signed. */
  readonly requiresCertificate: boolean
  /** True if the certificate's common name must not be used as the caller's name. */
  readonly ignoresCommonNames?: boolean | undefined
  /** Receives each accepted certificate that has a common name. */
  readonly clientCertificates?: ClientCertificates
  /** Runs further checks on a certificate that OpenSSL has verified. */
  readonly validate: (
    socket: TLSSocket,
    presented: PresentedCertificates,
  ) => CertificateRefusal | undefined
  /** Returns the raw response, with head and body, for a refused client. */
  readonly refusalText: (refusal: CertificateRefusal) => Uint8Array
  readonly onRefused: (refusal: CertificateRefusal | HandshakeFailure, by: RefusedCaller) => void
  /** The supported protocols, in order of preference. */
  readonly protocols: readonly ('h2' | 'http/1.1')[]
  readonly clock: Pick<Clock, 'wallMs'>
  readonly timers: Timers
  readonly handshakeTimeoutMs: number
  /** Beyond this limit, the oldest handshake in progress is aborted. */
  readonly handshakesMax: number
}

export interface RefusedCaller {
  readonly remoteAddress: string | undefined
  /** The certificate that the client presented. */
  readonly certificate: X509Certificate | undefined
}

/**
 * A handshake failed before certificate validation: it was not TLS, had no common version or
 * cipher, timed out or was aborted.
 */
export interface HandshakeFailure {
  readonly reason: 'handshake'
  readonly detail: string
  /** OpenSSL's or the system's error code. It is `ECONNRESET` if the client only connected. */
  readonly got: string
}

interface Handshake {
  readonly accepted: Socket
  /** A closed socket no longer knows its address. */
  readonly remoteAddress: string | undefined
  readonly deadline: TimerHandle
  readonly onSecure: (socket: TLSSocket) => void
}

/** An HTTP/2 client gets this long to send a request, which then fails with the refusal. */
const GOAWAY_DELAY_MS = 100

export class SecureServer {
  readonly #options: SecureServerOptions
  readonly #server: Server
  /** The handshakes in progress, oldest first. */
  readonly #handshakes = new Set<Handshake>()
  /** The events of `tls.Server` do not name the accepted socket, but they run in its context. */
  readonly #current = new AsyncLocalStorage<Handshake>()
  /** These clients offered HTTP/1.1 too, which clients of gRPC do not. */
  readonly #webClients = new WeakSet<TLSSocket>()
  /** Stops following the rotation of certificates. */
  readonly close: () => void

  constructor(options: SecureServerOptions) {
    const { holder, versions, requiresCertificate, protocols } = options
    this.#options = options
    const webClients = this.#webClients
    const server = createServer({
      ...serverOptions(holder.material, versions),
      requestCert: requiresCertificate,
      // We refuse after the handshake instead, when the client can be sent the reason.
      rejectUnauthorized: false,
      ALPNCallback(this: TLSSocket, { protocols: offered }) {
        if (offered.includes('http/1.1')) webClients.add(this)
        return protocols.find((protocol) => offered.includes(protocol))
      },
    })
    this.#server = server
    allowPartialTrustChain(server)
    if (requiresCertificate) keepIntermediates(server)
    this.close = holder.subscribe((material) => {
      server.setSecureContext(serverOptions(material, versions))
      allowPartialTrustChain(server)
    })
    server.on('secureConnection', (socket) => this.#onSecure(socket))
    server.on('tlsClientError', (error, socket) => this.#onError(error, socket))
  }

  /** Runs the handshake, and calls `onSecure` unless it fails or the client is refused. */
  accept(accepted: Socket, onSecure: (socket: TLSSocket) => void): void {
    const { timers, handshakeTimeoutMs, handshakesMax } = this.#options
    for (const oldest of this.#handshakes) {
      if (this.#handshakes.size < handshakesMax) break
      this.#abort(oldest)
    }
    const deadline = timers.after(handshakeTimeoutMs, () => accepted.destroy())
    const handshake = { accepted, remoteAddress: accepted.remoteAddress, deadline, onSecure }
    this.#handshakes.add(handshake)
    accepted.once('close', () => this.#abort(handshake))
    this.#current.run(handshake, () => this.#server.emit('connection', accepted))
  }

  #onSecure(socket: TLSSocket): void {
    const handshake = this.#current.getStore()
    if (handshake === undefined || !this.#end(handshake)) {
      socket.destroy()
      return
    }
    try {
      this.#admit(socket, handshake)
    } catch (error) {
      // A malformed certificate ends its own connection and not the process.
      this.#report(handshake, String(error))
      socket.destroy()
    }
  }

  #admit(socket: TLSSocket, { remoteAddress, onSecure }: Handshake): void {
    const options = this.#options
    if (options.requiresCertificate) {
      const certificate = socket.getPeerCertificate(true)
      const presented = readPresented(certificate)
      const refusal = validate(socket, presented, options)
      if (refusal !== undefined) {
        options.onRefused(refusal, { remoteAddress, certificate: presented?.leaf })
        refuse(socket, refusal, { ...options, isWebClient: this.#webClients.has(socket) })
        return
      }
      if (options.ignoresCommonNames !== true) noteCommonName(socket, certificate.subject?.CN)
      const { leaf } = presented!
      noteNames(socket, leaf)
      const name = [certificate.subject?.CN ?? []].flat().at(-1)
      const [notBeforeMs, notAfterMs] = [leaf.validFromDate.getTime(), leaf.validToDate.getTime()]
      if (name) options.clientCertificates?.add(socket, name, { notBeforeMs, notAfterMs })
    }
    onSecure(socket)
  }

  #onError({ code, message }: NodeJS.ErrnoException, socket: TLSSocket): void {
    // A closed connection may be reported in the context of the code that closed it. `#abort`
    // handles that case.
    const handshake = code === 'ECONNRESET' ? undefined : this.#current.getStore()
    if (handshake !== undefined && this.#end(handshake)) {
      if (code === 'ERR_SSL_HTTP_REQUEST') handshake.accepted.write(plainHttpResponse())
      this.#report(handshake, code ?? message)
    }
    socket.destroy()
  }

  #abort(handshake: Handshake): void {
    if (this.#end(handshake)) this.#report(handshake, 'ECONNRESET')
    handshake.accepted.destroy()
  }

  /** Returns false if the handshake had ended already. */
  #end(handshake: Handshake): boolean {
    handshake.deadline.cancel()
    return this.#handshakes.delete(handshake)
  }

  #report({ remoteAddress }: Handshake, got: string): void {
    const failure = { reason: 'handshake', detail: whyNoHandshake(got), got } as const
    this.#options.onRefused(failure, { remoteAddress, certificate: undefined })
  }
}

function validate(
  socket: TLSSocket,
  presented: PresentedCertificates | undefined,
  options: SecureServerOptions,
): CertificateRefusal | undefined {
  const code = socket.authorized ? undefined : String(socket.authorizationError ?? 'UNSPECIFIED')
  const refusal = validateClient(code, presented, options.clock.wallMs())
  return refusal ?? options.validate(socket, presented!)
}

/** Sends the refusal and closes the connection, at the latest after the handshake timeout. */
function refuse(
  socket: TLSSocket,
  refusal: CertificateRefusal,
  options: SecureServerOptions & { readonly isWebClient: boolean },
): void {
  const { timers, handshakeTimeoutMs, refusalText, isWebClient } = options
  const cut = timers.after(handshakeTimeoutMs, () => socket.destroy())
  socket.once('close', () => cut.cancel())
  // The client may already be gone, and the 'close' event does the cleanup.
  socket.on('error', () => {})
  if (socket.alpnProtocol === 'h2') {
    const { detail, got } = refusal
    const reason = got === undefined ? detail : `${detail} (${got})`
    socket.write(SERVER_PREFACE)
    if (isWebClient) forbidFirstRequest(socket, Buffer.from(refusalText(refusal)))
    else {
      const last = timers.after(GOAWAY_DELAY_MS, () => socket.end(goAway(reason)))
      socket.once('close', () => last.cancel())
    }
  } else socket.end(refusalText(refusal))
  socket.resume()
}

/** Sends the body of an HTTP/1.1 refusal over HTTP/2. */
function forbidFirstRequest(socket: TLSSocket, refusal: Buffer): void {
  const problem = refusal.subarray(refusal.indexOf('\r\n\r\n') + 4)
  const find = firstRequestFinder()
  socket.on('data', (chunk: Buffer) => {
    const stream = socket.writableEnded ? undefined : find(chunk)
    if (stream !== undefined) socket.end(forbidden(stream, problem))
  })
}
