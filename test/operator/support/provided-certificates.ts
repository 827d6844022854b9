// Certificates as users provide them in Secrets, valid for all members of `prod/demo` unless a test
// changes that. Their validity covers both the tests' clocks and the system clock, which is the
// only one that OpenSSL uses.

import {
  type CertificatePair,
  type CertificateRequest,
  createCa,
  issueCertificate,
} from '../../../lib/pki/certificate.ts'

export const LONG = {
  notBeforeMs: Date.parse('2026-01-01T00:00:00Z'),
  notAfterMs: Date.parse('2046-01-01T00:00:00Z'),
} as const

export const MEMBER_HOSTS = ['*.demo-peer.prod.svc.cluster.local'] as const
export const SERVER_HOSTS = [
  ...MEMBER_HOSTS,
  '*.demo-peer.prod.svc',
  'demo-client.prod.svc',
  'demo-client.prod.svc.cluster.local',
] as const

export function createCompanyCa(commonName = 'company'): CertificatePair {
  return createCa({ commonName, ...LONG })
}

export function memberLeaf(
  signer: CertificatePair,
  changed: Partial<CertificateRequest> = {},
): CertificatePair {
  const usages = ['server', 'client'] as const
  const request = { commonName: 'demo', usages, hosts: SERVER_HOSTS, ...LONG, ...changed }
  return issueCertificate(request, signer)
}

/** Returns the `data` of a TLS Secret. */
export function tlsSecretData(
  { certificate, key }: CertificatePair,
  trusted: readonly CertificatePair[],
): Record<string, string> {
  const caBundle = trusted.map((one) => one.certificate).join('')
  return { 'tls.crt': encode(certificate), 'tls.key': encode(key), 'ca.crt': encode(caBundle) }
}

export function encode(text: string): string {
  return Buffer.from(text).toString('base64')
}
