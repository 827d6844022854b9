// Reads certificates and keys from the fields of a Secret. They are base64-encoded, in whatever
// format users saved them, and none of the content is trusted.

import { Buffer } from 'node:buffer'
import { createHash, type X509Certificate } from 'node:crypto'
import type { CertificatePair } from '../../../lib/pki/certificate.ts'
import { hasSigned } from '../../../lib/pki/chain.ts'
import { type CredentialFile, readCredentials } from '../../../lib/pki/credential-file.ts'
import { type Pair, pemOf, readPair as readPairOf } from '../../../lib/pki/pair.ts'
import type { CaCertificateFacts, CertificateFacts } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'

export function mustReadPair(secret: KubeObject, prefix: string): CertificatePair {
  const pair = readPair(secret, prefix)
  if (pair === undefined) throw new TypeError(`Secret ${secret.metadata.name} has no ${prefix}.crt`)
  return pair
}

/** The certificate chain starts with the key's own certificate, followed by its issuers. */
export function readPair(secret: KubeObject, prefix: string): CertificatePair | undefined {
  const pair = parsePair(secret, prefix)
  return pair && { certificate: pemOf(pair.chain), key: pair.keyPem }
}

/** Like {@link readPair}, but with the certificates parsed. */
export function parsePair(secret: KubeObject, prefix: string): Pair | undefined {
  const [name, keyName] = [`${prefix}.crt`, `${prefix}.key`]
  const [file, key] = [readField(secret, name), readField(secret, keyName)]
  if (file === undefined || key === undefined) return undefined
  const read = readPairOf({ file, name }, key)
  return read.ok ? read.pair : undefined
}

/** Returns the contents of a field, or undefined if it is missing or empty. */
export function readField(secret: KubeObject, field: string): CredentialFile | undefined {
  const data = secret['data'] as Readonly<Record<string, unknown>> | undefined
  const value = data !== undefined && Object.hasOwn(data, field) ? data[field] : undefined
  if (typeof value !== 'string' || value === '') return undefined
  return readCredentials(Buffer.from(value, 'base64'), field)
}

/** Returns the readable certificates in a field, or none if it is missing. */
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

export function caCertificateFactsOf(ca: X509Certificate): CaCertificateFacts {
  const key = ca.publicKey.export({ type: 'spki', format: 'der' })
  // Contrary to its type, an empty subject is undefined.
  const subject = (ca.subject as string | undefined) ?? ''
  const identity = createHash('sha256').update(key).update(subject).digest('hex')
  return { ...factsOf(ca), identity, isSelfSigned: hasSigned(ca, ca) }
}

/** This is the format in which members report fingerprints. */
export function fingerprintOf(certificate: X509Certificate): string {
  return certificate.fingerprint256.replaceAll(':', '').toLowerCase()
}

export function hostsOf({ subjectAltName }: X509Certificate): readonly string[] {
  if (subjectAltName === undefined) return []
  return subjectAltName
    .split(', ')
    .map((name) => name.replace(/^(DNS|IP Address):/, '').toLowerCase())
}
