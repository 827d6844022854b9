// Identifies a DER value by its structure. File names and PEM labels are unreliable: Windows uses
// .cer for both PEM and DER, and some CAs label PKCS #7 as CERTIFICATE.

import type { Buffer } from 'node:buffer'
import { contextTag, type DerValue, objectIdentifier, readAll, readInside, TAG } from './der.ts'

export type DerKind =
  | 'certificate'
  | 'revocationList'
  | 'request'
  | 'publicKey'
  /** Private keys, named as in `createPrivateKey`. */
  | 'pkcs8'
  | 'pkcs1'
  | 'sec1'
  | 'encryptedKey'
  | 'pkcs7'
  | 'pkcs12'

const SIGNED_DATA = objectIdentifier('1.2.840.113549.1.7.2')

/** Returns undefined if the bytes are not DER, or are of another kind. */
export function kindOfDer(bytes: Buffer): DerKind | undefined {
  if (bytes[0] !== TAG.sequence) return undefined
  try {
    const [value] = readAll(bytes)
    const [first, second, third] = readInside(value, TAG.sequence)
    if (first?.tag === TAG.integer) return kindOfVersioned(first, second)
    if (first?.tag === TAG.objectIdentifier) {
      return first.bytes.equals(SIGNED_DATA) ? 'pkcs7' : undefined
    }
    if (first?.tag !== TAG.sequence) return undefined
    if (second?.tag === TAG.octetString) return 'encryptedKey'
    if (second?.tag === TAG.bitString) return 'publicKey'
    return third?.tag === TAG.bitString ? kindOfSigned(first) : undefined
  } catch {
    // The bytes are not DER, or are truncated.
    return undefined
  }
}

function kindOfVersioned(version: DerValue, second: DerValue | undefined): DerKind | undefined {
  const number = version.content.length === 1 ? version.content[0] : undefined
  if (number === 3) return 'pkcs12'
  if (second?.tag === TAG.integer) return 'pkcs1'
  if (second?.tag === TAG.octetString) return 'sec1'
  return second?.tag === TAG.sequence ? 'pkcs8' : undefined
}

function kindOfSigned(body: DerValue): DerKind | undefined {
  const fields = readAll(body.content)
  // Only certificates have a tagged version. Version 1 certificates omit it, and begin with the
  // serial number.
  if (fields[0]?.tag === contextTag(0)) return 'certificate'
  const [first, second, third, fourth] = fields
  if (first?.tag === TAG.integer) {
    // A request has version, subject and key. A revocation list has version, algorithm, issuer and
    // date. A certificate has serial number, algorithm, issuer and validity.
    if (isTime(fourth)) return 'revocationList'
    if (third?.tag !== TAG.sequence || second?.tag !== TAG.sequence) return undefined
    return fourth?.tag === TAG.sequence ? 'certificate' : 'request'
  }
  return isTime(third) ? 'revocationList' : undefined
}

function isTime(value: DerValue | undefined): boolean {
  return value?.tag === TAG.utcTime || value?.tag === TAG.generalizedTime
}

/**
 * Returns the certificates and revocation lists in a PKCS #7 file (RFC 2315 section 9.1). Throws a
 * TypeError for other input.
 */
export function withinPkcs7(
  bytes: Buffer,
): readonly { readonly der: Buffer; readonly kind: DerKind }[] {
  const [, content] = readInside(readAll(bytes)[0], TAG.sequence)
  const [signed] = readInside(content, contextTag(0))
  return readInside(signed, TAG.sequence)
    .filter(({ tag }) => tag === contextTag(0) || tag === contextTag(1))
    .flatMap(({ content: parts }) => readAll(parts))
    .flatMap(({ bytes: der }) => {
      const kind = kindOfDer(der)
      return kind === 'certificate' || kind === 'revocationList' ? [{ der, kind }] : []
    })
}
