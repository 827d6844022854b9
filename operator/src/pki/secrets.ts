// Reads a cluster's certificates from Secrets, and issues new ones. Only the CA's Secret has a
// signing key: `tls.crt` and `tls.key` are the current CA, `next.*` the next one, and
// `previous.crt` the previous one. Every other Secret has a certificate, its key, and the currently
// trusted CAs in `ca.crt`.

import { X509Certificate } from 'node:crypto'
import {
  type CertificatePair,
  createCa,
  isSameIssuer,
  issueCertificate,
  redateCa,
  renewCa,
} from '../../../lib/pki/certificate.ts'
import { hasSigned } from '../../../lib/pki/chain.ts'
import { pemOf } from '../../../lib/pki/pair.ts'
import { BACKDATE_MS, type CaFacts, type LeafFacts, type LeafOrder } from '../api/certificates.ts'
import type { KubeObject } from '../api/kube-object.ts'
import {
  caCertificateFactsOf,
  encode,
  factsOf,
  fingerprintOf,
  hostsOf,
  mustReadPair,
  parsePair,
  readCertificates,
  readPair,
} from './secret-data.ts'

/** The values are base64, as in a Secret. A null removes the field. */
export type SecretData = Readonly<Record<string, string | null>>

const CA_LIFETIME_MS = 5 * 365 * 24 * 3_600_000

/** Returns undefined if the Secret does not hold a usable CA. */
export function readCa(secret: KubeObject): CaFacts | undefined {
  const current = parsePair(secret, 'tls')?.chain[0]
  if (current?.ca !== true) return undefined
  const next = parsePair(secret, 'next')?.chain[0]
  const [previous] = readCertificates(secret, 'previous.crt')
  return {
    current: caCertificateFactsOf(current),
    ...(next === undefined ? {} : { next: caCertificateFactsOf(next) }),
    ...(previous === undefined ? {} : { previous: factsOf(previous) }),
  }
}

/** `signers` are the CAs that may have signed the certificate. */
export function readLeaf(secret: KubeObject, signers: readonly X509Certificate[]): LeafFacts {
  const certificate = parsePair(secret, 'tls')?.chain[0]
  const trusts = readCertificates(secret, 'ca.crt').map(fingerprintOf)
  if (certificate === undefined)
    return { trusts, hosts: [], problem: 'no certificate with its key' }
  const signer = signers.find((one) => hasSigned(one, certificate))
  return {
    certificate: factsOf(certificate),
    hosts: hostsOf(certificate),
    trusts,
    ...(signer && {
      signer: fingerprintOf(signer),
      signerIdentity: caCertificateFactsOf(signer).identity,
    }),
  }
}

/** Generates a CA, or copies it from `given`. */
export function newCa(cluster: string, nowMs: number, provided?: KubeObject): SecretData {
  return pairFields('tls', copiedOrGenerated(cluster, nowMs, provided))
}

export function nextCa(cluster: string, nowMs: number, provided?: KubeObject): SecretData {
  return pairFields('next', copiedOrGenerated(cluster, nowMs, provided))
}

/** Makes the next CA the signing one. The previous CA stays trusted. */
export function promotedCa(caSecret: KubeObject): SecretData {
  const next = mustReadPair(caSecret, 'next')
  return {
    ...pairFields('tls', next),
    'previous.crt': encode(mustReadPair(caSecret, 'tls').certificate),
    'next.crt': null,
    'next.key': null,
  }
}

/** The validity only grows, so the CA stays usable if it is the operator's clock that is wrong. */
export function redatedCa(secret: KubeObject, field: 'tls' | 'next', nowMs: number): SecretData {
  const pair = mustReadPair(secret, field)
  const { validFromDate, validToDate } = new X509Certificate(pair.certificate)
  const notBeforeMs = Math.min(validFromDate.getTime(), nowMs - BACKDATE_MS)
  const notAfterMs = Math.max(validToDate.getTime(), nowMs + CA_LIFETIME_MS)
  return pairFields(field, redateCa(pair, { notBeforeMs, notAfterMs }))
}

/**
 * Copies the renewed certificate from `provided`, or signs one. An issuer may have changed the key
 * identifier, as Go 1.25 did. OpenSSL would take that for another CA, so only the dates are copied.
 */
export function renewedCa(
  secret: KubeObject,
  order: { readonly field: 'tls' | 'next'; readonly notBefore: string; readonly notAfter: string },
  provided?: KubeObject,
): SecretData {
  const pair = mustReadPair(secret, order.field)
  const copy = provided && copiedCa(provided)
  if (copy !== undefined && isSameIssuer(copy, pair)) return pairFields(order.field, copy)
  const dates = { notBeforeMs: Date.parse(order.notBefore), notAfterMs: Date.parse(order.notAfter) }
  return pairFields(order.field, renewCa(pair, dates))
}

export function withoutPrevious(): SecretData {
  return { 'previous.crt': null }
}

/** Issues a certificate and its key, without the trust bundle. */
export function newLeaf(caSecret: KubeObject, order: LeafOrder, nowMs: number): SecretData {
  const { commonName, usages, hosts, lifetimeMs } = order
  const signer = mustReadPair(caSecret, 'tls')
  const pair = issueCertificate(
    { commonName, usages, hosts, notBeforeMs: nowMs - BACKDATE_MS, notAfterMs: nowMs + lifetimeMs },
    signer,
  )
  return pairFields('tls', pair)
}

/** Copies the user's certificate, key and chain. */
export function leafOf(provided: KubeObject): SecretData {
  return pairFields('tls', mustReadPair(provided, 'tls'))
}

/** Builds a trust bundle from the CAs in the CA's Secret and those that `beside` already trusts. */
export function trustOf(caSecret: KubeObject, beside?: KubeObject): SecretData {
  return trustIn(trustedBy(caSecret), beside)
}

/**
 * Builds a trust bundle from the CAs in the user's Secret and those that `beside` already trusts.
 */
export function providedTrustOf(provided: KubeObject, beside?: KubeObject): SecretData {
  return trustIn(readCertificates(provided, 'ca.crt'), beside)
}

/** Each CA appears only once in the bundle. */
function trustIn(
  certificates: readonly X509Certificate[],
  beside: KubeObject | undefined,
): SecretData {
  const before = beside === undefined ? [] : readCertificates(beside, 'ca.crt')
  const all = [...before, ...certificates]
  const unique = new Map(all.map((one) => [fingerprintOf(one), one.toString()]))
  return { 'ca.crt': encode([...unique.values()].join('')) }
}

/** Returns the TLS options for connecting with this Secret, or undefined while it is incomplete. */
export function connectWith(
  secret: KubeObject,
): { readonly ca: string; readonly cert: string; readonly key: string } | undefined {
  const trusted = readCertificates(secret, 'ca.crt')
  const pair = readPair(secret, 'tls')
  return trusted.length === 0 || pair === undefined
    ? undefined
    : { ca: pemOf(trusted), cert: pair.certificate, key: pair.key }
}

function copiedOrGenerated(cluster: string, nowMs: number, provided?: KubeObject): CertificatePair {
  return provided === undefined ? generateCa(cluster, nowMs) : copiedCa(provided)
}

function copiedCa(provided: KubeObject): CertificatePair {
  const { certificate, key } = mustReadPair(provided, 'tls')
  // The field may also hold the chain up to the root, which must not be trusted here.
  return { certificate: new X509Certificate(certificate).toString(), key }
}

function generateCa(cluster: string, nowMs: number): CertificatePair {
  return createCa({
    commonName: `raftbase ${cluster}`,
    notBeforeMs: nowMs - BACKDATE_MS,
    notAfterMs: nowMs + CA_LIFETIME_MS,
  })
}

function pairFields(prefix: 'tls' | 'next', pair: CertificatePair): SecretData {
  return { [`${prefix}.crt`]: encode(pair.certificate), [`${prefix}.key`]: encode(pair.key) }
}

/** Returns the current, next and previous CA. */
export function trustedBy(caSecret: KubeObject): readonly X509Certificate[] {
  return ['tls.crt', 'next.crt', 'previous.crt'].flatMap((field) =>
    readCertificates(caSecret, field).slice(0, 1),
  )
}
