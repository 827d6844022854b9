// Pure functions that validate a presented certificate, and explain a rejection for the logs of
// both sides.

import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type { PresentedCertificates } from './presented.ts'

export type CertificateFault =
  | 'missing'
  | 'expired'
  | 'notYetValid'
  /** No trusted CA has signed the certificate. */
  | 'authority'
  | 'revoked'
  /** The extended key usage does not allow this use. */
  | 'usage'
  /** The certificate is valid for none of the required names or addresses. */
  | 'hostName'
  | 'commonName'

export interface CertificateRefusal {
  readonly reason: CertificateFault
  readonly detail: string
  readonly expected?: string
  readonly got?: string
}

/** Restrictions in addition to the CA. An empty list allows everything. */
export interface AllowedCertificates {
  readonly commonNames: readonly string[]
  readonly hostNames: readonly string[]
}

/** A dial failed because one of our own checks, not OpenSSL, rejected the server's certificate. */
export class CertificateError extends Error {
  readonly refusal: CertificateRefusal

  constructor(refusal: CertificateRefusal) {
    super(refusal.detail)
    this.refusal = refusal
  }
}

/** Matches OpenSSL's certificate verification errors in the `code` of a failed dial. */
const VERIFICATION_ERROR =
  /^(UNABLE_TO_(GET|VERIFY|DECRYPT|DECODE)_|CERT_|DEPTH_ZERO_|SELF_SIGNED_|INVALID_(CA|PURPOSE)|PATH_LENGTH_|AKID_|HOSTNAME_|ERR_TLS_CERT_)/

/**
 * Returns why the server's certificate was rejected, or undefined if the dial failed for another
 * reason.
 */
export function refusalOf(error: unknown): CertificateRefusal | undefined {
  if (error instanceof CertificateError) return error.refusal
  const { code, host, cert } = (error ?? {}) as {
    readonly code?: unknown
    readonly host?: string
    readonly cert?: { readonly subjectaltname?: string }
  }
  if (typeof code !== 'string' || !VERIFICATION_ERROR.test(code)) return undefined
  const refusal = explainVerificationError(code, 'server')
  if (refusal.reason !== 'hostName' || host === undefined) return refusal
  return { ...refusal, expected: host, got: cert?.subjectaltname || 'no names' }
}

/**
 * Turns OpenSSL's result for a client certificate into a rejection for that client, with details
 * from the certificate. Returns undefined if OpenSSL accepted it.
 */
export function validateClient(
  code: string | undefined,
  presented: PresentedCertificates | undefined,
  nowMs: number,
): CertificateRefusal | undefined {
  if (presented === undefined) return MISSING
  if (code === undefined) return undefined
  const refusal = explainVerificationError(code, 'client')
  if (refusal.reason === 'authority') {
    return { ...refusal, got: `signed by ${namesIn(presented.leaf.issuer)}` }
  }
  if (refusal.reason !== 'expired' && refusal.reason !== 'notYetValid') return refusal
  const wrong = [presented.leaf, ...presented.issuers].find(
    ({ validFromDate, validToDate }) =>
      nowMs < validFromDate.getTime() || validToDate.getTime() <= nowMs,
  )
  if (wrong === undefined) return refusal
  // The current time is omitted, because a rejection that differs each time is logged each time.
  const [from, to] = [wrong.validFromDate, wrong.validToDate].map((date) => date.toISOString())
  const got = `${namesIn(wrong.subject)}, valid from ${from} to ${to}`
  return { ...refusal, got }
}

/** Translates one of OpenSSL's verification errors. */
function explainVerificationError(
  code: string,
  presentedBy: 'client' | 'server',
): CertificateRefusal {
  switch (code) {
    case 'CERT_HAS_EXPIRED':
      return {
        reason: 'expired',
        detail: 'the certificate, or one in its chain, has expired according to the local clock',
      }
    case 'CERT_NOT_YET_VALID':
      return {
        reason: 'notYetValid',
        detail:
          'the certificate, or one in its chain, is not valid yet according to the local clock',
      }
    case 'INVALID_PURPOSE': {
      const detail = `the certificate is not valid for ${presentedBy}s (extended key usage ${presentedBy}Auth)`
      return { reason: 'usage', detail }
    }
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return { reason: 'hostName', detail: 'the certificate is for other hosts' }
    default: {
      const why = WHY_DISTRUSTED[code] ?? `OpenSSL says ${code}`
      return { reason: 'authority', detail: `${DISTRUSTED}: ${why}` }
    }
  }
}

const DISTRUSTED = 'the certificate is not signed by a trusted CA'
const UNKNOWN_ISSUER = 'its issuer is unknown, or an intermediate certificate is missing'

const WHY_DISTRUSTED: Readonly<Record<string, string>> = {
  DEPTH_ZERO_SELF_SIGNED_CERT: 'it is self-signed',
  SELF_SIGNED_CERT_IN_CHAIN: 'its chain ends at a different CA',
  UNABLE_TO_GET_ISSUER_CERT: UNKNOWN_ISSUER,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: UNKNOWN_ISSUER,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: UNKNOWN_ISSUER,
  CERT_SIGNATURE_FAILURE: 'the trusted CA has the same name but a different key',
  INVALID_CA: 'its issuer may not sign certificates',
  PATH_LENGTH_EXCEEDED: 'a CA in its chain may not issue intermediate CAs',
}

function namesIn(name: string): string {
  return name.replaceAll('\n', ', ')
}

/** Returns a rejection unless the certificate has an allowed common name and host name. */
export function validateNames(
  certificate: X509Certificate,
  { commonNames, hostNames }: AllowedCertificates,
): CertificateRefusal | undefined {
  const commonName = commonNameOf(certificate) ?? ''
  if (commonNames.length > 0 && !commonNames.includes(commonName)) {
    const detail = 'the common name of the certificate is not allowed'
    return { reason: 'commonName', detail, expected: commonNames.join(', '), got: commonName }
  }
  return hostNames.length === 0 ? undefined : validateHosts(certificate, hostNames)
}

/** Returns a rejection unless the certificate is valid for one of these names or addresses. */
export function validateHosts(
  certificate: X509Certificate,
  hosts: readonly string[],
): CertificateRefusal | undefined {
  if (hosts.some((host) => isValidFor(certificate, host))) return undefined
  return {
    reason: 'hostName',
    detail: 'the certificate is for other hosts',
    expected: hosts.join(', '),
    got: certificate.subjectAltName ?? certificate.subject,
  }
}

export function isValidFor(certificate: X509Certificate, host: string): boolean {
  const options = { subject: 'never' } as const
  return isIP(host) === 0
    ? certificate.checkHost(serverName(host), options) !== undefined
    : certificate.checkIP(host) !== undefined
}

/** Removes the final dot of an absolute name, which certificates and TLS do not use. */
export function serverName(host: string): string {
  return host.replace(/\.$/, '')
}

function commonNameOf(certificate: X509Certificate): string | undefined {
  return /(?:^|\n)CN=(.*)/.exec(certificate.subject)?.[1]
}

const MISSING: CertificateRefusal = {
  reason: 'missing',
  detail: 'a client certificate is required and none was presented',
}
