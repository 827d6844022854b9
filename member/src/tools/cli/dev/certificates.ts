// The certificates of `raftbase dev --tls`: a CA, one certificate for all members and one for
// clients. They are issued again at each start, so that none ever expires. The CA's key is never
// stored.

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from '../../../../../lib/clock.ts'
import { createCa, issueCertificate } from '../../../../../lib/pki/certificate.ts'

const VALIDITY_MS = 365 * 24 * 3_600_000
const HOSTS = ['localhost', '127.0.0.1', '::1']

/** The absolute paths of the files. */
export interface DevCertificates {
  readonly caFile: string
  readonly member: { readonly certificate: string; readonly key: string }
  readonly client: { readonly certificate: string; readonly key: string }
}

export function certificatePaths(dataDir: string): DevCertificates {
  const path = (name: string): string => join(dataDir, 'certificates', name)
  return {
    caFile: path('ca.crt'),
    member: { certificate: path('member.crt'), key: path('member.key') },
    client: { certificate: path('client.crt'), key: path('client.key') },
  }
}

/** Throws the system's error. */
export function makeCertificates(dataDir: string): void {
  const nowMs = systemClock.wallMs()
  const validity = { notBeforeMs: nowMs - 3_600_000, notAfterMs: nowMs + VALIDITY_MS }
  const ca = createCa({ commonName: 'raftbase dev', ...validity })
  const member = issueCertificate(
    { commonName: 'member', usages: ['server', 'client'], hosts: HOSTS, ...validity },
    ca,
  )
  const client = issueCertificate(
    { commonName: 'client', usages: ['client'], hosts: [], ...validity },
    ca,
  )
  const paths = certificatePaths(dataDir)
  mkdirSync(join(dataDir, 'certificates'), { recursive: true, mode: 0o700 })
  for (const [path, text] of [
    [paths.caFile, ca.certificate],
    [paths.member.certificate, member.certificate],
    [paths.member.key, member.key],
    [paths.client.certificate, client.certificate],
    [paths.client.key, client.key],
  ] as const) {
    writeFileSync(path, text, { mode: 0o600 })
  }
}

/** Returns the TLS flags that every member gets. */
export function certificateFlags(dataDir: string): Readonly<Record<string, string>> {
  const { caFile, member } = certificatePaths(dataDir)
  return {
    'cert-file': member.certificate,
    'key-file': member.key,
    'trusted-ca-file': caFile,
    'peer-cert-file': member.certificate,
    'peer-key-file': member.key,
    'peer-trusted-ca-file': caFile,
  }
}
