// The TLS settings of a member with their types, and the checks that are possible before anything
// starts: the settings must fit the URLs and each other, and the files must be usable.

import type { InitialMember } from '../../../lib/contracts/identity.ts'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { REVOCATION_BYTES_MAX } from '../../../lib/pki/revocation.ts'
import { readMaterial, type TlsFiles } from '../../../lib/tls/material.ts'
import { type Parsed, splitList } from '../../../lib/config/typed-text.ts'
import { type FileContent, NOT_A_FILE } from '../../../lib/config/watched-files.ts'
import { isLoopback, isSecureUrl, type ListenAddress } from './address.ts'
import { START_PHRASES } from './etcd-phrases.ts'
import { oneOf, parsePath } from './setting-values.ts'
import type { SettingsReader } from './settings-reader.ts'
import { CIPHER_SUITES, TLS_VERSIONS, type TlsSettingName } from './tls-settings.ts'

/** The TLS configuration for either clients or peers. */
export interface TlsUse {
  readonly files: TlsFiles
  /**
   * With discovery, this has the PEM text for each name in `files`, and no file is read. Addresses
   * change there, so a certificate need not name its host.
   */
  readonly inMemory?: Readonly<Record<string, string>>
  /** True if the member creates the files itself. The other side is then not verified. */
  readonly isSelfSigned: boolean
  readonly requiresCertificate: boolean
  /** If set, a certificate admits its client but does not name a user. */
  readonly ignoresCommonNames?: true
  readonly allowed: {
    readonly commonNames: readonly string[]
    readonly hostNames: readonly string[]
  }
}

export interface MemberTls {
  /** This applies to the https client listeners and the REST API. */
  readonly client: TlsUse | undefined
  readonly peer: TlsUse | undefined
  /** A peer's certificate has to be valid for the host of its peer URL. */
  readonly checksPeerHosts: boolean
  readonly versions: {
    readonly minVersion: 'TLSv1.2' | 'TLSv1.3'
    readonly maxVersion: 'TLSv1.2' | 'TLSv1.3'
    /** The cipher suites, by OpenSSL's names. */
    readonly ciphers: readonly string[] | undefined
  }
  readonly selfSignedYears: number
}

type Kind = 'client' | 'peer'

/** The names of the corresponding settings for clients and for peers. */
const NAMES = {
  client: {
    certificate: 'cert-file',
    key: 'key-file',
    clientCertificate: undefined,
    clientKey: undefined,
    authorities: 'trusted-ca-file',
    revocations: 'client-crl-file',
    demand: 'client-cert-auth',
    commonNames: 'client-cert-allowed-cn',
    hostNames: 'client-cert-allowed-hostname',
    auto: 'auto-tls',
  },
  peer: {
    certificate: 'peer-cert-file',
    key: 'peer-key-file',
    clientCertificate: 'peer-client-cert-file',
    clientKey: 'peer-client-key-file',
    authorities: 'peer-trusted-ca-file',
    revocations: 'peer-crl-file',
    demand: 'peer-client-cert-auth',
    commonNames: 'peer-cert-allowed-cn',
    hostNames: 'peer-cert-allowed-hostname',
    auto: 'peer-auto-tls',
  },
} as const satisfies Record<Kind, Record<string, TlsSettingName | undefined>>

export function readTls(
  reader: SettingsReader,
  { dataDir, workingDirectory }: { dataDir: string; workingDirectory: string },
): MemberTls {
  const minVersion = reader.read('tls-min-version', 'TLS1.2', parseTlsVersion)
  const maxVersion = reader.read('tls-max-version', 'TLS1.3', parseTlsVersion)
  const ciphers = reader.read('cipher-suites', undefined, parseCipherSuites)
  if (minVersion > maxVersion && reader.areValid('tls-min-version', 'tls-max-version')) {
    const reason = `min version (${minVersion}) is greater than max version (${maxVersion})`
    reader.refuse('tls-min-version', reason)
  }
  if (ciphers !== undefined && minVersion === 'TLS1.3') {
    reader.refuse('cipher-suites', 'cipher suites cannot be configured when only TLS1.3 is enabled')
  }
  const folders = { dataDir, workingDirectory }
  return {
    client: readUse(reader, 'client', folders),
    peer: readUse(reader, 'peer', folders),
    checksPeerHosts: !reader.value('peer-skip-client-san-verification'),
    versions: { minVersion: openssl(minVersion), maxVersion: openssl(maxVersion), ciphers },
    selfSignedYears: reader.value('self-signed-cert-validity'),
  }
}

function readUse(
  reader: SettingsReader,
  kind: Kind,
  folders: { readonly dataDir: string; readonly workingDirectory: string },
): TlsUse | undefined {
  const names = NAMES[kind]
  const path = (name: TlsSettingName | undefined): string | undefined =>
    name === undefined
      ? undefined
      : reader.read(name, undefined, (text) => parsePath(text, folders.workingDirectory))
  const files: TlsFiles = {
    certificate: path(names.certificate),
    key: path(names.key),
    clientCertificate: path(names.clientCertificate),
    clientKey: path(names.clientKey),
    authorities: path(names.authorities),
    revocations: path(names.revocations),
  }
  const demands = reader.value(names.demand)
  const allowed = {
    commonNames: reader.read(names.commonNames, [], parseNames),
    hostNames: reader.read(names.hostNames, [], parseNames),
  }
  const isAuto = reader.value(names.auto)
  if (!isAuto || reader.isGiven(names.certificate) || reader.isGiven(names.key)) {
    checkUse(reader, kind, { files, demands, allowed })
    if (files.certificate === undefined) return undefined
    const requiresCertificate = files.authorities !== undefined
    const use = { files, isSelfSigned: false, requiresCertificate, allowed }
    const isTurnedOff = kind === 'client' && !demands && reader.isGiven(names.demand)
    return isTurnedOff ? { ...use, ignoresCommonNames: true } : use
  }
  for (const name of [names.authorities, names.revocations, names.commonNames, names.hostNames]) {
    if (reader.isGiven(name)) reader.refuse(name, `has no effect with ${reader.field(names.auto)}`)
  }
  if (demands) reader.refuse(names.demand, `has no effect with ${reader.field(names.auto)}`)
  // etcd keeps its self-signed certificates in the same place.
  const folder = join(folders.dataDir, 'fixtures', kind)
  const pair = { certificate: join(folder, 'cert.pem'), key: join(folder, 'key.pem') }
  const made = { ...pair, authorities: undefined, revocations: undefined }
  return { files: made, isSelfSigned: true, requiresCertificate: false, allowed }
}

function checkUse(
  reader: SettingsReader,
  kind: Kind,
  use: { readonly files: TlsFiles; readonly demands: boolean; readonly allowed: TlsUse['allowed'] },
): void {
  const names = NAMES[kind]
  const needs = (name: TlsSettingName, needed: TlsSettingName): void => {
    if (!reader.areValid(name, needed)) return
    if (reader.isGiven(name) && !reader.isGiven(needed)) {
      reader.refuse(name, `needs -${needed} as well`)
    }
  }
  needs(names.certificate, names.key)
  needs(names.key, names.certificate)
  needs(names.authorities, names.certificate)
  for (const name of [names.revocations, names.commonNames, names.hostNames]) {
    needs(name, names.authorities)
  }
  if (use.demands) needs(names.demand, names.authorities)
  if (use.allowed.commonNames.length > 0 && use.allowed.hostNames.length > 0) {
    const other = reader.field(names.commonNames)
    reader.refuse(names.hostNames, `and ${other} are mutually exclusive`)
  }
  if (kind === 'client') return
  needs(NAMES.peer.clientCertificate, NAMES.peer.clientKey)
  needs(NAMES.peer.clientKey, NAMES.peer.clientCertificate)
  needs(NAMES.peer.clientCertificate, NAMES.peer.certificate)
  // Without a CA, any host could connect as a peer.
  needs(names.certificate, names.authorities)
}

/** Checks that the URLs' schemes agree with the configured certificates. */
export function checkTlsUrls(
  config: {
    readonly tls: MemberTls
    readonly listenClient: readonly ListenAddress[]
    readonly listenClientHttp: readonly ListenAddress[]
    readonly listenPeer: readonly ListenAddress[]
    readonly listenMetrics: readonly ListenAddress[]
    readonly advertisePeerUrls: readonly string[]
    readonly initialCluster: readonly InitialMember[]
  },
  reader: SettingsReader,
): void {
  const { tls, listenClient, listenPeer } = config
  for (const [kind, setting, listen] of [
    ['client', 'client-url', listenClient],
    ['client', 'listen-client-http-urls', config.listenClientHttp],
    ['peer', 'peer-url', listenPeer],
  ] as const) {
    const { certificate, key, auto } = NAMES[kind]
    const secure = listen.find(({ isSecure }) => isSecure)
    const isValid = reader.areValid(setting, certificate, key, auto)
    if (secure === undefined || tls[kind] !== undefined || !isValid) continue
    const reason = `${START_PHRASES.noCertificate} (--${certificate}, --${key}) must be provided for ${kind} url ${secure.url} with HTTPS scheme`
    reader.refuse(setting, reason)
  }
  const metrics = config.listenMetrics.find(({ isSecure }) => isSecure)
  if (metrics !== undefined && tls.client === undefined) {
    const reason = `client ${START_PHRASES.noCertificate} (--cert-file, --key-file) must be provided for metrics secure url ${metrics.url}`
    reader.refuse('listen-metrics-urls', reason)
  }
  if (!reader.areValid('peer-url', 'advertise-peer-url', 'initial-cluster')) return
  const isListening = (url: string) => listenPeer.some((own) => own.isSecure === isSecureUrl(url))
  const unheard = config.advertisePeerUrls.find((url) => !isListening(url))
  if (unheard !== undefined) {
    const [own] = listenPeer
    const reason = `advertises ${unheard} while ${reader.field('peer-url')} listens on ${own?.url}`
    reader.refuse('advertise-peer-url', reason)
  }
  const secure = config.initialCluster.flatMap(({ peerUrls }) => peerUrls).find(isSecureUrl)
  if (secure === undefined || tls.peer !== undefined || !reader.isGiven('initial-cluster')) return
  if (!reader.areValid('peer-cert-file', 'peer-key-file', 'peer-trusted-ca-file')) return
  const reason = `has ${secure}, and no --peer-cert-file to connect to it with`
  reader.refuse('initial-cluster', reason)
}

/**
 * Returns the URLs at which remote clients connect without TLS although a certificate is
 * configured.
 */
export function plainClientUrls(config: {
  readonly tls: MemberTls
  readonly listenClient: readonly ListenAddress[]
  readonly listenClientHttp: readonly ListenAddress[]
}): readonly string[] {
  if (config.tls.client === undefined) return []
  const plain = [...config.listenClient, ...config.listenClientHttp].filter(
    ({ isSecure, host, path }) => !isSecure && path === undefined && !isLoopback(host),
  )
  return plain.map(({ url }) => url)
}

/** Reads the files once, so that their problems are reported together with all others. */
export function checkTlsFiles(tls: MemberTls, reader: SettingsReader): void {
  for (const kind of ['client', 'peer'] as const) {
    const use = tls[kind]
    if (use === undefined || use.isSelfSigned) continue
    const read = readMaterial(use.files, readNow)
    if (read.ok) continue
    for (const { role, reason } of read.problems) {
      const name = NAMES[kind][role]
      if (name !== undefined && reader.areValid(name)) reader.refuse(name, reason)
    }
  }
}

function readNow(path: string): FileContent {
  try {
    const found = statSync(path)
    // A pipe can be read only once, and its contents are needed again.
    if (!found.isFile()) return { error: found.isDirectory() ? 'EISDIR' : NOT_A_FILE }
    return found.size > REVOCATION_BYTES_MAX ? { error: 'EFBIG' } : { bytes: readFileSync(path) }
  } catch (error) {
    return { error: (error as NodeJS.ErrnoException).code ?? 'unknown' }
  }
}

function openssl(version: (typeof TLS_VERSIONS)[number]): 'TLSv1.2' | 'TLSv1.3' {
  return version === 'TLS1.2' ? 'TLSv1.2' : 'TLSv1.3'
}

function parseNames(text: string): Parsed<readonly string[]> {
  const names = splitList(text)
  if (names.length === 0) return { ok: false, reason: 'has nothing between its commas' }
  return { ok: true, value: names }
}

/** Accepts the names that etcd or OpenSSL uses. */
function parseCipherSuites(text: string): Parsed<readonly string[] | undefined> {
  const ciphers: string[] = []
  const known = [...CIPHER_SUITES.values()]
  for (const name of splitList(text).map((item) => item.toUpperCase())) {
    const cipher = CIPHER_SUITES.get(name) ?? known.find((one) => one === name)
    if (cipher === undefined) return { ok: false, reason: `unexpected TLS cipher suite ${name}` }
    ciphers.push(cipher)
  }
  if (ciphers.length === 0) return { ok: false, reason: 'has nothing between its commas' }
  return { ok: true, value: [...new Set(ciphers)] }
}

/** etcd writes TLS1.3. This also accepts TLSv1.3, TLS 1.3 and 1.3. */
function parseTlsVersion(text: string): Parsed<(typeof TLS_VERSIONS)[number]> {
  return oneOf(TLS_VERSIONS)(text.replace(/^(tls)?[ _v]*(?=1[._][0-9])/i, 'TLS').replace('_', '.'))
}
