// Certificates and keys as they lie in the fields of a Secret: in base64, and otherwise as people save them. Read without trusting
// any of it.

import { Buffer } from 'node:buffer'
import type { X509Certificate } from 'node:crypto'
import type { CertificatePair } from '../../../lib/pki/certificate.ts'
import { type CredentialFile, readCredentials } from '../../../lib/pki/credential-file.ts'
import { type Pair, pemOf, readPair as readPairOf } from '../../../lib/pki/pair.ts'
import type { CertificateFacts } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'

export function mustReadPair(secret: KubeObject, prefix: string): CertificatePair {
  const pair = readPair(secret, prefix)
  if (pair === undefined) throw new TypeError(`Secret ${secret.metadata.name} has no ${prefix}.crt`)
  return pair
}

/** The certificate of the key first, then those above it. */
export function readPair(secret: KubeObject, prefix: string): CertificatePair | undefined {
  const pair = parsePair(secret, prefix)
  return pair && { certificate: pemOf(pair.chain), key: pair.keyPem }
}

/** The same, with its certificates parsed. */
export function parsePair(secret: KubeObject, prefix: string): Pair | undefined {
  const [name, keyName] = [`${prefix}.crt`, `${prefix}.key`]
  const [file, key] = [readField(secret, name), readField(secret, keyName)]
  if (file === undefined || key === undefined) return undefined
  const read = readPairOf({ file, name }, key)
  return read.ok ? read.pair : undefined
}

/** What a field holds; undefined when it is missing or empty. */
export function readField(secret: KubeObject, field: string): CredentialFile | undefined {
  const data = secret['data'] as Readonly<Record<string, unknown>> | undefined
  const value = data !== undefined && Object.hasOwn(data, field) ? data[field] : undefined
  if (typeof value !== 'string' || value === '') return undefined
  return readCredentials(Buffer.from(value, 'base64'), field)
}

/** Those that can be read; none where there is no such field. */
export function readCertificates(secret: KubeObject, field: string): readonly X509Certificate[] {
  return readField(secret, field)?.certificates ?? []
}

export function encode(text: string): string {
  return Buffer.from(text).toString('base64')
}

export function factsOf(certificate: X509Certificate): CertificateFacts {
  return {
    sha256: fingerprintOf(certificate),
    notBefore: certificate.validFromDate.toISOString(),
    notAfter: certificate.validToDate.toISOString(),
  }
}

/** As members tell theirs. */
export function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(':', '').toLowerCase()
}

export function hostsOf({ subjectAltName }: X509Certificate): readonly string[] {
  if (subjectAltName === undefined) return []
  return subjectAltName
    .split(', ')
    .map((name) => name.replace(/^(DNS|IP Address):/, '').toLowerCase())
}
