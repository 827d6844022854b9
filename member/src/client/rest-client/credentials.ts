// Describes the certificates and the login of a command or a backup tool, and explains which flag
// to change when they do not work. No message here ever shows a password.

import { whyUntrusted } from '../../../../lib/tls/dialled-certificate.ts'
import { SPEAKS_NO_TLS, dialProblem } from '../../../../lib/tls/handshake-failure.ts'
import { refusalOf } from '../../../../lib/tls/validation.ts'
import type { Problem } from '../../wire/rest-contract.ts'

export interface ClientTls {
  /** The CAs in PEM format. If this is undefined, those of Node.js are trusted. */
  readonly ca: Buffer | undefined
  readonly cert: Buffer | undefined
  readonly key: Buffer | undefined
  /** This is set with discovery, whose certificates name no host. */
  readonly checkServerIdentity?: () => undefined
}

export interface ClientLogin {
  readonly user: string
  readonly password: string
}

/** Explains a TLS failure and its remedy. Returns undefined if the error is unrelated to TLS. */
export function explainTls(
  error: unknown,
  about: { readonly url: URL; readonly tls: ClientTls | undefined; readonly nowMs: number },
): string | undefined {
  const { url, tls, nowMs } = about
  if (url.protocol === 'http:') {
    const isCut = (error as NodeJS.ErrnoException).code === 'ECONNRESET'
    return isCut
      ? `closed the connection without an answer, as a member with certificates does to http: try https://${url.host}`
      : undefined
  }
  const refusal = refusalOf(error)
  if (refusal === undefined) {
    const problem = dialProblem(error)
    return problem === SPEAKS_NO_TLS ? `${problem} (try http://${url.host})` : problem
  }
  if (tls?.checkServerIdentity !== undefined) {
    const remedy =
      "give this cluster's secret or certificates, or unset RAFTBASE_SECRET if it has none"
    return whyUntrusted(refusal, { nowMs, trusted: 'of RAFTBASE_SECRET or -cacert', remedy })
  }
  const [trusted, remedy] =
    tls?.ca === undefined
      ? ['that Node.js trusts', "pass the issuing CA's certificate with -cacert"]
      : ['in the file of -cacert', 'add the issuing CA to that file']
  return whyUntrusted(refusal, { nowMs, trusted, remedy })
}

const REMEDIES: Readonly<Record<string, string>> = {
  userEmpty:
    'authentication is on: give -user NAME with -password-file FILE, or set RAFTBASE_USER and RAFTBASE_PASSWORD',
  authFailed:
    'the user or the password is wrong: check both; root sets a new password with "etcdctl user passwd NAME"',
  noPassword: 'the user has no password: give its certificate with -cert and -key, without -user',
  userNotFound:
    'no user has the common name of -cert: give -user, or have root add it with "etcdctl user add NAME --no-password"',
}

/** Rewords a member's refusal of credentials for a user who gave them as flags. */
export function withFlags(problem: Problem & { readonly got?: string }): Problem {
  const { code, reason = '', detail, got } = problem
  if (code === 'UNAUTHENTICATED' || code === 'PERMISSION_DENIED') {
    return Object.hasOwn(REMEDIES, reason) ? { ...problem, detail: REMEDIES[reason]! } : problem
  }
  if (code !== 'CERTIFICATE_REFUSED') return problem
  if (reason === 'missing') return { ...problem, detail: `${detail}: name one with -cert and -key` }
  const presented = got === undefined ? '' : ` (${got})`
  return { ...problem, detail: `refuses the certificate of -cert, and says: ${detail}${presented}` }
}
