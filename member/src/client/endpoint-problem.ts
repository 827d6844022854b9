// Explains to the caller of `connect` why an endpoint cannot be used, and what to pass instead. It
// does no I/O.

import { reasonOf } from '../../../lib/net/connection-reason.ts'
import { whyUntrusted } from '../../../lib/tls/dialled-certificate.ts'
import { SPEAKS_NO_TLS, dialProblem } from '../../../lib/tls/handshake-failure.ts'
import { refusalOf } from '../../../lib/tls/validation.ts'
import { Failure } from '../net/http2/failure.ts'
import type { Credentials } from './credentials.ts'

interface Attempt {
  readonly endpoint: string
  readonly credentials: Credentials
  /** The connection's error, if there was one. */
  readonly error: Error | undefined
  /** The reason that the member gave in its GOAWAY frame. */
  readonly goawayReason: string
  readonly nowMs: number
  /** True if a member has answered this client before, so that the scheme is not in doubt. */
  readonly hasWorked: boolean
}

interface EndpointProblem {
  readonly text: string
  /** True if the address or a certificate must change. A restarting member is not permanent. */
  readonly isPermanent: boolean
  /** True if the member rejected the credentials that the program presents, which do not change. */
  readonly isClientRejected: boolean
}

const GIVE_CLIENT_URL =
  "this is not a member's client URL: use its -client-url (port 2379 by default)"

export function diagnoseEndpoint(attempt: Attempt): EndpointProblem {
  const { endpoint, error, hasWorked } = attempt
  const permanent = permanentProblemOf(attempt)
  const { protocol, host } = new URL(endpoint)
  const https =
    protocol === 'https:' || hasWorked
      ? ''
      : `; if the member has certificates, try https://${host}`
  const transient = error === undefined ? `nobody answers${https}` : reasonOf(error)
  return {
    text: `${endpoint} cannot be used: ${permanent ?? transient}`,
    isPermanent: permanent !== undefined,
    isClientRejected: attempt.goawayReason !== '',
  }
}

function permanentProblemOf({
  endpoint,
  credentials,
  error,
  goawayReason,
  nowMs,
}: Attempt): string | undefined {
  if (goawayReason !== '') return goawayReason
  const refusal = refusalOf(error)
  if (refusal !== undefined) {
    const [trusted, remedy] =
      credentials.ca === undefined
        ? ['that Node.js trusts', 'pass the issuing CA as tls.ca']
        : ['in tls.ca', 'add the issuing CA']
    return whyUntrusted(refusal, { nowMs, trusted, remedy })
  }
  const handshake = dialProblem(error)
  if (handshake === SPEAKS_NO_TLS) return `${handshake} (try http://${new URL(endpoint).host})`
  // The server does not speak HTTP/2.
  const isOther = error instanceof Failure
  return handshake ?? (isOther ? GIVE_CLIENT_URL : undefined)
}
