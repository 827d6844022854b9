// Sets up TLS for a running member: it loads the configured certificates, keeps them up to date,
// and provides the TLS servers for its listeners.

import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Registry } from '../../../../lib/telemetry/metrics.ts'
import { type CertificateRefusal, isValidFor } from '../../../../lib/tls/validation.ts'
import { hostOf, isSecureUrl, isSocketUrl } from '../../config/address.ts'
import type { MemberConfig } from '../../config/config.ts'
import { HANDSHAKE_TIMEOUT_MS } from '../../net/listener/listener.ts'
import type { TlsReport } from '../../store/node/types.ts'
import { plainClientUrls, type TlsUse } from '../../config/tls-config.ts'
import { ClientCertificates } from '../../net/tls/client-certificates.ts'
import { CertificateGate } from '../../net/tls/gate.ts'
import { TlsHolder } from '../../net/tls/holder.ts'
import { SecureServer } from '../../net/tls/secure-server.ts'
import {
  ensureSelfSigned,
  keepSelfSigned,
  type SelfSignedOptions,
} from '../../net/tls/self-signed.ts'
import type { PeerSecurity } from '../../store/transport/peer-transport.ts'
import { peerSecurity } from '../../store/transport/tls.ts'
import { planConnections, systemResources } from './connection-plan.ts'

/** The most addresses whose rejection is remembered, so that each is logged once per reason. */
const REJECTIONS_MAX = 64
const REJECTION_LOG_PERIOD_MS = 600_000

export interface MemberSecurity {
  readonly peer: PeerSecurity | undefined
  /** Returns the TLS server for one listener of clients, or undefined without certificates. */
  secureFront(protocols?: FrontProtocols): SecureServer | undefined
  /** Undefined if TLS is not configured. */
  readonly status: (() => TlsReport) | undefined
  stop(): void
}

/** The protocols that a server for clients offers. The default is HTTP/1.1 alone. */
type FrontProtocols = readonly ('h2' | 'http/1.1')[]

const NONE: MemberSecurity = {
  peer: undefined,
  secureFront: () => undefined,
  status: undefined,
  stop() {},
}

interface Opened {
  readonly use: TlsUse
  readonly holder: TlsHolder
}

/**
 * Rejects with CONFIG_INVALID if certificates cannot be used, and with DATA_DIR_UNUSABLE if they
 * cannot be created.
 */
export async function openSecurity(options: {
  readonly config: MemberConfig
  readonly log: Logger
  readonly registry: Registry
}): Promise<MemberSecurity> {
  const { config, log, registry } = options
  const { client, peer } = config.tls
  if (client === undefined && peer === undefined) return NONE
  const opened = {
    client: client === undefined ? undefined : await openUse('client', client, options),
    peer: peer === undefined ? undefined : await openUse('peer', peer, options),
  }
  registerExpiry(registry, () => holdersOf(opened))
  const clientCertificates = new ClientCertificates(systemClock)
  registerClientExpiry(registry, clientCertificates)
  if (peer?.inMemory === undefined) warnOfNames(config, opened, log)
  const renewals = (['client', 'peer'] as const)
    .filter((use) => config.tls[use]?.isSelfSigned)
    .map((use) =>
      keepSelfSigned(selfSignedOptions(config, use), systemTimers, (err) =>
        log.error({ err, use }, 'self-signed certificate cannot be reissued'),
      ),
    )
  return {
    peer: opened.peer === undefined ? undefined : securePeers(config, opened.peer, log),
    secureFront: frontSecurer(config, opened.client, { log, clientCertificates }),
    status: () => ({
      ...(opened.client === undefined ? {} : { client: opened.client.holder.status }),
      ...(opened.peer === undefined ? {} : { peer: opened.peer.holder.status }),
      ...(client?.requiresCertificate ? { clientCertificates: clientCertificates.earliest() } : {}),
    }),
    stop() {
      for (const renewal of renewals) renewal.cancel()
      for (const { holder } of holdersOf(opened)) holder.stop()
    },
  }
}

/** Registers a gauge with the expiry time of each certificate in use. */
export function registerExpiry(
  registry: Registry,
  read: () => readonly { readonly name: string; readonly holder: Pick<TlsHolder, 'material'> }[],
): void {
  registry.gaugeFrom(
    {
      name: 'raftbase_tls_certificate_expiry_seconds',
      help: 'Expiry time of the client or peer certificate, in seconds since the Unix epoch.',
      labelNames: ['use'],
    },
    () =>
      read().flatMap(({ name, holder }) => {
        const { server } = holder.material
        if (server === undefined) return []
        return [{ labels: [name], value: server.leaf.validToDate.getTime() / 1000 }]
      }),
  )
}

function registerClientExpiry(registry: Registry, certificates: ClientCertificates): void {
  registry.gaugeFrom(
    {
      name: 'raftbase_tls_presented_certificate_expiry_seconds',
      help: 'Earliest expiry time among the certificates that clients with this common name use, in seconds since the Unix epoch.',
      labelNames: ['common_name'],
    },
    () =>
      certificates.earliest().map(({ commonName, notAfter }) => ({
        labels: [commonName],
        value: Date.parse(notAfter) / 1000,
      })),
  )
}

type OpenedUses = Readonly<Record<'client' | 'peer', Opened | undefined>>

function holdersOf(opened: OpenedUses): { readonly name: string; readonly holder: TlsHolder }[] {
  return Object.entries(opened).flatMap(([name, found]) =>
    found === undefined ? [] : [{ name, holder: found.holder }],
  )
}

async function openUse(
  name: 'client' | 'peer',
  use: TlsUse,
  { config, log }: { readonly config: MemberConfig; readonly log: Logger },
): Promise<Opened> {
  if (use.isSelfSigned) await makeSelfSigned(name, use, { config, log })
  const { files } = use
  const isMutual = name === 'peer'
  const options = { use: name, files, isMutual, clock: systemClock, timers: systemTimers, log }
  return { use, holder: await TlsHolder.open({ ...options, inMemory: use.inMemory }) }
}

async function makeSelfSigned(
  name: 'client' | 'peer',
  { files }: TlsUse,
  { config, log }: { readonly config: MemberConfig; readonly log: Logger },
): Promise<void> {
  try {
    const isNew = await ensureSelfSigned(selfSignedOptions(config, name))
    const what = 'serving with a certificate that signs itself: nobody can tell who answers'
    log.warn({ use: name, isNew, certificate: files.certificate }, what)
  } catch (cause) {
    const details = { directory: config.dataDir, reason: (cause as NodeJS.ErrnoException).code }
    const message = 'certificates cannot be created in the data directory'
    throw new RaftbaseError('DATA_DIR_UNUSABLE', message, { details, cause })
  }
}

function selfSignedOptions(config: MemberConfig, name: 'client' | 'peer'): SelfSignedOptions {
  const { files } = config.tls[name]!
  return {
    certificatePath: files.certificate!,
    keyPath: files.key!,
    commonName: config.name,
    hosts: [...new Set(['localhost', '127.0.0.1', '::1', ...advertisedHosts(config, name)])],
    years: config.tls.selfSignedYears,
    clock: systemClock,
  }
}

function advertisedHosts(config: MemberConfig, name: 'client' | 'peer'): readonly string[] {
  const urls =
    name === 'peer'
      ? config.advertisePeerUrls
      : [...config.advertiseClientUrls, ...config.advertiseApiUrls]
  return [...new Set(urls.filter((url) => isSecureUrl(url) && !isSocketUrl(url)).map(hostOf))]
}

/**
 * A missing host name makes others reject this member. A new certificate file fixes that without a
 * restart.
 */
function warnOfNames(config: MemberConfig, opened: OpenedUses, log: Logger): void {
  for (const { name, holder } of holdersOf(opened)) {
    const { server } = holder.material
    const missing = advertisedHosts(config, name as 'client' | 'peer').filter(
      (host) => server === undefined || !isValidFor(server.leaf, host),
    )
    if (missing.length === 0) continue
    const certificate = server?.leaf.subjectAltName
    log.warn({ use: name, missing, certificate }, LOG_EVENTS.hostsNotCertified)
  }
  if (opened.peer !== undefined && !config.listenPeer.some(({ isSecure }) => isSecure)) {
    const peerUrls = config.listenPeer.map(({ url }) => url)
    log.warn({ peerUrls }, 'the peer certificates are unused, because no peer URL uses https')
  }
  const clientUrls = plainClientUrls(config)
  if (clientUrls.length > 0) {
    log.warn({ clientUrls }, 'these client URLs do not use the certificate: change them to https')
  }
}

function securePeers(config: MemberConfig, { use, holder }: Opened, log: Logger): PeerSecurity {
  const { versions, checksPeerHosts } = config.tls
  const { allowed, isSelfSigned, requiresCertificate } = use
  const options = { holder, versions, allowed, isSelfSigned, requiresCertificate, checksPeerHosts }
  const acceptsAnyHost = use.inMemory !== undefined
  return peerSecurity({ ...options, acceptsAnyHost, clock: systemClock, timers: systemTimers, log })
}

function frontSecurer(
  config: MemberConfig,
  opened: Opened | undefined,
  {
    log,
    clientCertificates,
  }: { readonly log: Logger; readonly clientCertificates: ClientCertificates },
): MemberSecurity['secureFront'] {
  if (opened === undefined) return () => undefined
  const { use, holder } = opened
  const { versions } = config.tls
  const cutMessage = 'cut client connections whose certificate was revoked'
  const options = { holder, allowed: use.allowed, clock: systemClock, log, cutMessage }
  const gate = new CertificateGate(options)
  const logRejection = rejectionLogger(log)
  const { handshakesMax } = planConnections(config, systemResources())
  return (protocols = ['http/1.1']) =>
    new SecureServer({
      protocols,
      holder,
      versions,
      requiresCertificate: use.requiresCertificate,
      ignoresCommonNames: use.ignoresCommonNames,
      clientCertificates,
      validate: (socket, presented) => gate.validate(socket, presented),
      refusalText,
      onRefused: (refusal, { remoteAddress, certificate }) => {
        logRejection({ ...refusal, remoteAddress, subject: certificate?.subject })
      },
      clock: systemClock,
      timers: systemTimers,
      handshakeTimeoutMs: HANDSHAKE_TIMEOUT_MS,
      handshakesMax,
    })
}

interface Rejection {
  readonly reason: string
  readonly detail: string
  readonly got?: string
  readonly remoteAddress: string | undefined
  readonly subject: string | undefined
}

/** Logs one warning in ten minutes for each address and reason, and not one for each attempt. */
function rejectionLogger(log: Logger): (rejection: Rejection) => void {
  const loggedAtMs = new Map<string, number>()
  return (rejection) => {
    const { reason, detail, remoteAddress, subject } = rejection
    const about = [remoteAddress, subject, reason, detail].join(' ')
    const nowMs = systemClock.monotonicMs()
    const before = loggedAtMs.get(about)
    // A client that connects and leaves at once is only probing the port.
    const isProbe = reason === 'handshake' && rejection.got === 'ECONNRESET'
    if (isProbe || (before !== undefined && nowMs - before < REJECTION_LOG_PERIOD_MS)) {
      log.debug(rejection, LOG_EVENTS.clientRejected)
      return
    }
    loggedAtMs.delete(about)
    loggedAtMs.set(about, nowMs)
    for (const oldest of loggedAtMs.keys()) {
      if (loggedAtMs.size <= REJECTIONS_MAX) break
      loggedAtMs.delete(oldest)
    }
    log.warn(rejection, LOG_EVENTS.clientRejected)
  }
}

function refusalText({ reason, detail, expected, got }: CertificateRefusal): Uint8Array {
  const code = 'CERTIFICATE_REFUSED'
  const type = `urn:raftbase:error:${code}`
  const head = { type, title: 'Certificate refused', status: 403, outcome: 'notApplied' }
  const body = JSON.stringify({ ...head, code, reason, detail, expected, got })
  return Buffer.from(
    `HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Type: application/problem+json\r\n` +
      `Content-Length: ${Buffer.byteLength(body)}\r\n\r\n${body}`,
  )
}
