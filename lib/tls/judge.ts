// PURE: whether the certificate that somebody shows is good enough, and if not, why, in words for both logs.

import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type { ShownCertificates } from './shown.ts'

export type CertificateFault =
  | 'missing'
  | 'expired'
  | 'notYetValid'
  /** No authority that is trusted here has signed it. */
  | 'authority'
  | 'revoked'
  /** Not meant for what it is used for (extended key usage). */
  | 'usage'
  /** Neither a name nor an address that it has to be valid for. */
  | 'hostName'
  | 'commonName'

export interface CertificateRefusal {
  readonly reason: CertificateFault
  readonly detail: string
  readonly expected?: string
  readonly got?: string
}

/** Restrictions beside the authority; each empty list allows everything. */
export interface AllowedCertificates {
  readonly commonNames: readonly string[]
  readonly hostNames: readonly string[]
}

/** A dial failed for what the other side's certificate is, found by a check beside OpenSSL's. */
export class CertificateError extends Error {
  readonly refusal: CertificateRefusal

  constructor(refusal: CertificateRefusal) {
    super(refusal.detail)
    this.refusal = refusal
  }
}

/** Names of OpenSSL's verdicts on a certificate, as errors of a dial have them in `code`. */
const VERDICT =
  /^(UNABLE_TO_(GET|VERIFY|DECRYPT|DECODE)_|CERT_|DEPTH_ZERO_|SELF_SIGNED_|INVALID_(CA|PURPOSE)|PATH_LENGTH_|AKID_|HOSTNAME_|ERR_TLS_CERT_)/

/** What is wrong with the certificate of the one who was dialled; undefined when the dial failed for another reason. */
export function refusalOf(error: unknown): CertificateRefusal | undefined {
  if (error instanceof CertificateError) return error.refusal
  const { code, host, cert } = (error ?? {}) as {
    readonly code?: unknown
    readonly host?: string
    readonly cert?: { readonly subjectaltname?: string }
  }
  if (typeof code !== 'string' || !VERDICT.test(code)) return undefined
  const refusal = judgeVerification(code, 'server')
  if (refusal.reason !== 'hostName' || host === undefined) return refusal
  return { ...refusal, expected: host, got: cert?.subjectaltname || 'no names' }
}

/** What somebody who calls is told whose certificate OpenSSL has found wrong, with what can be read in it. */
export function judgeCaller(
  code: string | undefined,
  shown: ShownCertificates | undefined,
  nowMs: number,
): CertificateRefusal | undefined {
  if (shown === undefined) return MISSING
  if (code === undefined) return undefined
  const refusal = judgeVerification(code, 'client')
  if (refusal.reason === 'authority') {
    return { ...refusal, got: `signed by ${namesIn(shown.leaf.issuer)}` }
  }
  if (refusal.reason !== 'expired' && refusal.reason !== 'notYetValid') return refusal
  const wrong = [shown.leaf, ...shown.above].find(
    ({ validFromDate, validToDate }) =>
      nowMs < validFromDate.getTime() || validToDate.getTime() <= nowMs,
  )
  if (wrong === undefined) return refusal
  // Without the time that it is: what differs with each attempt is logged with each.
  const [from, to] = [wrong.validFromDate, wrong.validToDate].map((date) => date.toISOString())
  const got = `${namesIn(wrong.subject)}, valid from ${from} to ${to}`
  return { ...refusal, got }
}

/** The verdict of OpenSSL, translated. */
function judgeVerification(code: string, shownBy: 'client' | 'server'): CertificateRefusal {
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
      const detail = `the certificate is not valid for ${shownBy}s (extended key usage ${shownBy}Auth)`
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

/** Whether the certificate is among the allowed ones. */
export function judgeNames(
  certificate: X509Certificate,
  { commonNames, hostNames }: AllowedCertificates,
): CertificateRefusal | undefined {
  const commonName = commonNameOf(certificate) ?? ''
  if (commonNames.length > 0 && !commonNames.includes(commonName)) {
    const detail = 'the common name of the certificate is not allowed'
    return { reason: 'commonName', detail, expected: commonNames.join(', '), got: commonName }
  }
  return hostNames.length === 0 ? undefined : judgeHosts(certificate, hostNames)
}

/** Whether the certificate is valid for at least one of these names or addresses. */
export function judgeHosts(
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

/** As certificates and TLS have a name: without the final dot that makes one absolute. */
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
