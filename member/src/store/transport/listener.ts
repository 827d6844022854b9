// The accepting side of the transport: an HTTP/1.1 server for peer link upgrades, snapshot uploads
// and bootstrap requests. It limits connections and handshakes in number and time. handshake.ts
// validates the peers, and the callbacks take over accepted connections.

import { Buffer } from 'node:buffer'
import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import type { CertificateRefusal } from '../../../../lib/tls/validation.ts'
import type { HandshakeFailure, RefusedCaller } from '../../net/tls/secure-server.ts'
import type { OpenedLink } from './dialer.ts'
import {
  type HandshakeResult,
  validateHello,
  type KnownMembers,
  PEER_PATH,
  type Refusal,
  SNAPSHOT_PATH,
  UPGRADE_TOKEN,
  welcomeFields,
} from './handshake.ts'
import type {
  ListenAddress,
  PeerIdentity,
  TransportLimits,
  TransportLog,
  TransportMetrics,
} from './options.ts'
import { describeDifference } from './other-cluster.ts'
import { CLUSTER_PATH, type ClusterView, queriedMember, sendResponse } from './bootstrap-query.ts'
import { encodeProblem, PROBLEM_TYPE, titleOf } from './problem.ts'
import {
  createServer,
  type Handshakes,
  HEADER_BYTES_MAX,
  type IncomingMessage,
  type PeerNetwork,
  type PeerPort,
  type ServerResponse,
  type Socket,
} from './socket.ts'

interface PeerListenerOptions {
  readonly self: PeerIdentity
  readonly known: KnownMembers
  readonly network: PeerNetwork
  readonly timers: Timers
  readonly log: TransportLog
  readonly limits: TransportLimits
  readonly metrics: TransportMetrics
  readonly onLink: (opened: OpenedLink) => void
  /** Receives an accepted peer's snapshot, and sends the response itself. */
  readonly onSnapshot: (from: PeerIdentity, upload: Upload) => void
  /**
   * True if there is evidence that the member has participated before. If this is undefined,
   * bootstrap requests are not served.
   */
  readonly hasTakenPart: ((member: MemberId) => boolean) | undefined
  readonly isBlank: () => boolean
  readonly describeCluster: (() => ClusterView | undefined) | undefined
  readonly onOtherOrigin: (peer: PeerIdentity) => void
}

export interface Upload {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  /** True if the sender waits for 100 Continue before it sends the body. */
  readonly expectsContinue: boolean
}

export class PeerListener {
  readonly #options: PeerListenerOptions
  readonly #ports: PeerPort[] = []
  /** Every accepted connection that is not closed. */
  readonly #sockets = new Set<Socket>()
  /** The connections that are in a handshake, oldest first, with their deadlines. */
  readonly #pending = new Map<Socket, TimerHandle>()
  /** The last refusal logged for each claimed member, oldest first. */
  readonly #loggedRefusals = new Map<string, string>()
  #closed = false

  constructor(options: PeerListenerOptions) {
    this.#options = options
  }

  /**
   * Rejects with ADDRESS_IN_USE, or CONFIG_INVALID for an unusable address, and then leaves nothing
   * open.
   */
  async open(addresses: readonly ListenAddress[]): Promise<void> {
    try {
      for (const address of addresses) await this.#listen(address)
    } catch (error) {
      await this.close()
      throw error
    }
  }

  /** Returns the listening addresses, with their actual ports. */
  addresses(): ListenAddress[] {
    return this.#ports.flatMap((port) => {
      const address = port.address()
      return address === undefined ? [] : [{ host: address.address, port: address.port }]
    })
  }

  /** Stops accepting and aborts pending handshakes. Resolves when all connections are closed. */
  async close(): Promise<void> {
    this.#closed = true
    const closing = this.#ports.map((port) => port.close())
    for (const socket of this.#pending.keys()) socket.destroy()
    await Promise.all(closing)
  }

  /** Destroys every accepted connection. */
  destroy(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  async #listen(address: ListenAddress): Promise<void> {
    const { network, limits, log } = this.#options
    const handshakes: Handshakes = {
      onRefused: (refusal, by) => this.#onTlsRefused(refusal, by),
      refusalText: (refusal) => rawProblem(certificateRefusal(refusal)),
      handshakeTimeoutMs: limits.handshakeTimeoutMs,
      handshakesMax: limits.maxPendingHandshakes,
    }
    const server = createServer(SERVER_OPTIONS)
    server.maxConnections = limits.maxConnections
    server.on('connection', (socket) => this.#onConnection(socket))
    server.on('upgrade', (request, socket, head) => {
      this.#guard(socket as Socket, () => this.#onUpgrade(request, socket as Socket, head))
    })
    server.on('request', (request, response) => {
      const upload = { request, response, expectsContinue: false }
      this.#guard(request.socket, () => this.#onRequest(upload))
    })
    server.on('checkContinue', (request, response) => {
      const upload = { request, response, expectsContinue: true }
      this.#guard(request.socket, () => this.#onRequest(upload))
    })
    server.on('clientError', (error, socket) => {
      this.#options.metrics.refused('WIRE_MALFORMED')
      this.#options.log.debug({ err: error }, 'closed a connection that does not speak HTTP')
      socket.destroy()
    })
    const onAcceptError = (err: Error): void => log.error({ err }, 'peer listener failed')
    const port = network.createListener(
      { http: server, field: 'peer-url', onAcceptError },
      address.isSecure === true ? handshakes : undefined,
    )
    this.#ports.push(port)
    await port.listen(address)
  }

  /** Runs a handler so that an exception ends only the connection, and not the process. */
  #guard(socket: Socket, act: () => void): void {
    try {
      act()
    } catch (err) {
      this.#options.log.error({ err, remoteAddress: socket.remoteAddress }, 'request failed')
      socket.write(rawProblem(FAILED))
      socket.destroySoon()
    }
  }

  #onConnection(socket: Socket): void {
    if (this.#closed) {
      socket.destroy()
      return
    }
    const { limits, timers } = this.#options
    // Close the oldest handshake. A real peer finishes in milliseconds, so a client that fills the
    // table cannot lock it out.
    if (this.#pending.size >= limits.maxPendingHandshakes) {
      for (const oldest of this.#pending.keys()) {
        this.#settle(oldest)
        oldest.destroy()
        break
      }
    }
    this.#sockets.add(socket)
    this.#pending.set(
      socket,
      timers.after(limits.handshakeTimeoutMs, () => socket.destroy()),
    )
    // The 'close' event follows, and does the cleanup.
    socket.on('error', () => {})
    socket.on('close', () => {
      this.#settle(socket)
      this.#sockets.delete(socket)
    })
  }

  /** Cancels the deadline of a finished handshake, and stops counting it. */
  #settle(socket: Socket): void {
    this.#pending.get(socket)?.cancel()
    this.#pending.delete(socket)
  }

  #onUpgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    // Members send no body with an upgrade. For an unfinished body, Node.js 26 passes a wrapper of
    // the socket, whose errors would be unhandled.
    if (this.#closed || socket.destroyed || socket !== request.socket) {
      socket.destroy()
      return
    }
    const result = this.#validateUpgrade(request)
    if (!result.accepted) {
      this.#logRefusal(request, result)
      // Its deadline stays in force until it is closed.
      socket.end(rawProblem(result.refusal))
      socket.resume()
      return
    }
    this.#settle(socket)
    this.#forgetRefusals(result.identity.memberId, socket.remoteAddress)
    const { self, known } = this.#options
    const evidence = known.evidenceOf(result.identity.memberId)
    const fields = { Connection: 'Upgrade', Upgrade: UPGRADE_TOKEN }
    socket.write(
      rawHead(101, 'Switching Protocols', { ...fields, ...welcomeFields(self, evidence) }),
    )
    this.#options.onLink({ socket, head, identity: result.identity })
  }

  #validateUpgrade(request: IncomingMessage): HandshakeResult {
    if (request.url !== PEER_PATH || request.method !== 'GET') {
      return { accepted: false, refusal: NOT_SERVED }
    }
    if (request.headers.upgrade !== UPGRADE_TOKEN) return { accepted: false, refusal: NOT_UPGRADED }
    return this.#validateIdentity(request)
  }

  /** Validates the identity in the headers, and that the certificate matches it. */
  #validateIdentity({ headers, socket }: IncomingMessage): HandshakeResult {
    const { self, known, network } = this.#options
    const result = validateHello(self, headers, known)
    if (!result.accepted) return result
    const { identity } = result
    // Use the URLs from the membership. Only an unknown member's own claim is used.
    const peerUrls = known.peerUrlsOf(identity.memberId) ?? identity.peerUrls ?? []
    const fault = network.validatePeer?.(socket, peerUrls)
    if (fault === undefined) return result
    return { accepted: false, refusal: certificateRefusal(fault), identity }
  }

  #onRequest(upload: Upload): void {
    const { request, response } = upload
    if (this.#serveBootstrapRequest(request, response)) return
    const result = this.#validateRequest(request)
    if (!result.accepted) {
      this.#logRefusal(request, result)
      sendProblem(response, result.refusal)
      request.resume()
      return
    }
    this.#settle(request.socket)
    this.#options.onSnapshot(result.identity, upload)
  }

  /**
   * Serves the bootstrap requests of a member with an empty disk, and returns whether it did. Any
   * caller may send them, and learns IDs, names and peer URLs.
   */
  #serveBootstrapRequest(request: IncomingMessage, response: ServerResponse): boolean {
    const { self, hasTakenPart, isBlank, describeCluster } = this.#options
    if (hasTakenPart === undefined || request.method !== 'GET') return false
    const view = request.url === CLUSTER_PATH ? describeCluster?.() : undefined
    if (view !== undefined) {
      sendResponse(response, { clusterId: self.clusterId, ...view })
      return true
    }
    const about = queriedMember(request.url ?? '')
    if (about === undefined) return false
    const { clusterId, memberId, name } = self
    const answer = { clusterId, memberId, name, takenPart: hasTakenPart(about) }
    sendResponse(response, isBlank() ? { ...answer, isBlank: true } : answer)
    return true
  }

  #validateRequest(request: IncomingMessage): HandshakeResult {
    const { url, method } = request
    if (url === PEER_PATH) return { accepted: false, refusal: NOT_UPGRADED }
    if (url !== SNAPSHOT_PATH || method !== 'POST') return { accepted: false, refusal: NOT_SERVED }
    return this.#validateIdentity(request)
  }

  /**
   * Logs a refusal once per claimed member and reason. Callers that are not members are only
   * counted.
   */
  #logRefusal(request: IncomingMessage, result: HandshakeResult & { accepted: false }): void {
    const { refusal, identity } = result
    const { log, metrics, self, known, onOtherOrigin } = this.#options
    metrics.refused(refusal.code)
    const { code, reason, detail, expected, got } = refusal
    const { remoteAddress } = request.socket
    const fields = { remoteAddress, code, reason, detail, expected, got }
    // This member's dialler logs its own attempts.
    if (reason === 'self') return
    if (reason === 'malformed') {
      log.debug(fields, 'refused a peer connection')
      return
    }
    const claimed = identity?.memberId ?? remoteAddress ?? ''
    if (!this.#isNewRefusal(claimed, [code, reason, expected, got].join(' '))) return
    const there = reason === 'cluster' ? identity?.initialCluster : undefined
    const difference = describeDifference(detail, self.initialCluster, there)
    const peer = { peer: identity?.memberId, peerName: identity?.name }
    log.warn({ ...peer, ...fields, ...difference }, 'refused a peer connection')
    if (difference.differs?.length === 0 && known.isPeer(identity!.memberId))
      onOtherOrigin(identity!)
  }

  /** Records a message about a caller, and returns true if it differs from the last one. */
  #isNewRefusal(about: string, refusal: string): boolean {
    if (this.#loggedRefusals.get(about) === refusal) return false
    this.#loggedRefusals.delete(about)
    this.#loggedRefusals.set(about, refusal)
    if (this.#loggedRefusals.size > LOGGED_REFUSALS_MAX) {
      for (const oldest of this.#loggedRefusals.keys()) {
        this.#loggedRefusals.delete(oldest)
        break
      }
    }
    return true
  }

  /** Forgets an accepted peer's refusals, so that a later one is logged again. */
  #forgetRefusals(member: MemberId, remoteAddress: string | undefined): void {
    this.#loggedRefusals.delete(member)
    for (const about of this.#loggedRefusals.keys()) {
      if (about.startsWith(`${remoteAddress} `)) this.#loggedRefusals.delete(about)
    }
  }

  /**
   * Logs a connection that failed in TLS, before any HTTP. Only its address identifies the caller.
   */
  #onTlsRefused(
    refusal: CertificateRefusal | HandshakeFailure,
    { remoteAddress, certificate }: RefusedCaller,
  ): void {
    const { log, metrics } = this.#options
    const fields = { remoteAddress, ...refusal, subject: certificate?.subject }
    metrics.refused('CERTIFICATE_REFUSED')
    const { reason, detail } = refusal
    // A client that connects and immediately disconnects is a port probe.
    const isProbe = reason === 'handshake' && refusal.got === 'ECONNRESET'
    const about = [remoteAddress, certificate?.fingerprint256, reason, detail].join(' ')
    if (isProbe || !this.#isNewRefusal(about, '')) {
      log.debug(fields, LOG_EVENTS.peerRejected)
    } else {
      log.warn(fields, LOG_EVENTS.peerRejected)
    }
  }
}

const LOGGED_REFUSALS_MAX = 64

const SERVER_OPTIONS = {
  maxHeaderSize: HEADER_BYTES_MAX,
  // We enforce our own deadlines, for the whole handshake and for each chunk of a snapshot.
  headersTimeout: 0,
  requestTimeout: 0,
  keepAliveTimeout: 0,
} as const

function certificateRefusal(refusal: CertificateRefusal): Refusal {
  return { status: 403, code: 'CERTIFICATE_REFUSED', ...refusal }
}

const NOT_SERVED: Refusal = {
  status: 404,
  code: 'NOT_FOUND',
  reason: 'malformed',
  detail: 'peers are served here and nothing else',
}
const NOT_UPGRADED: Refusal = {
  status: 426,
  code: 'PROTOCOL_MISMATCH',
  reason: 'malformed',
  detail: `an upgrade to ${UPGRADE_TOKEN} is required`,
}

const FAILED: Refusal = {
  status: 500,
  code: 'INTERNAL',
  reason: 'failed',
  detail: 'internal error in the member; see its log',
}

/** Responds with a problem document and closes the connection. */
export function sendProblem(response: ServerResponse, refusal: Refusal): void {
  const body = encodeProblem(refusal)
  response.writeHead(refusal.status, {
    Connection: 'close',
    'Content-Type': PROBLEM_TYPE,
    'Content-Length': body.length,
  })
  response.end(body)
}

function rawProblem(refusal: Refusal): Buffer {
  const body = encodeProblem(refusal)
  const { status } = refusal
  const upgrade = status === 426 ? { Upgrade: UPGRADE_TOKEN } : {}
  const head = rawHead(status, titleOf(status), {
    Connection: 'close',
    'Content-Type': PROBLEM_TYPE,
    'Content-Length': String(body.length),
    ...upgrade,
  })
  return Buffer.concat([Buffer.from(head), body])
}

/** The values are our own or percent-encoded, so they cannot inject a line break. */
function rawHead(status: number, title: string, fields: Readonly<Record<string, string>>): string {
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`)
  return `HTTP/1.1 ${status} ${title}\r\n${lines.join('')}\r\n`
}
