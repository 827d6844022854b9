// PURE: why a member cannot be used, for somebody who gave its address to `connect`: what is wrong, and what to give instead.

import { reasonOf } from '../../../lib/net/connection-reason.ts'
import { whyNotBelieved } from '../../../lib/tls/dialled-certificate.ts'
import { SPEAKS_NO_TLS, troubleOfDial } from '../../../lib/tls/handshake-failure.ts'
import { refusalOf } from '../../../lib/tls/judge.ts'
import type { Credentials } from './credentials.ts'

interface Attempt {
  readonly endpoint: string
  readonly credentials: Credentials
  /** Of the connection, if it had one. */
  readonly error: Error | undefined
  /** What the other side said as it hung up. */
  readonly goawayReason: string
  readonly nowMs: number
}

interface EndpointProblem {
  readonly text: string
  /** It does not pass by itself, as a member that starts anew does: an address or a certificate has to be another one. */
  readonly isPermanent: boolean
  /** The member has turned away what the program shows, which stays the same. */
  readonly isOurs: boolean
}

const GIVE_CLIENT_URL =
  "this is not a member's client URL: use its -client-url (port 2379 by default)"

export function diagnoseEndpoint(attempt: Attempt): EndpointProblem {
  const { endpoint, error } = attempt
  const permanent = permanentProblemOf(attempt)
  const { protocol, host } = new URL(endpoint)
  const https = protocol === 'https:' ? '' : `; if the member has certificates, try https://${host}`
  const transient = error === undefined ? `nobody answers${https}` : reasonOf(error)
  return {
    text: `${endpoint} cannot be used: ${permanent ?? transient}`,
    isPermanent: permanent !== undefined,
    isOurs: attempt.goawayReason !== '',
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
    const [trusted, cure] =
      credentials.ca === undefined
        ? ['that Node.js trusts', 'pass the issuing CA as tls.ca']
        : ['in tls.ca', 'add the issuing CA']
    return whyNotBelieved(refusal, { nowMs, trusted, cure })
  }
  const handshake = troubleOfDial(error)
  if (handshake === SPEAKS_NO_TLS) return `${handshake} (try http://${new URL(endpoint).host})`
  // Not HTTP/2, says its parser.
  const isOther = error !== undefined && 'code' in error && error.code === 'ERR_HTTP2_ERROR'
  return handshake ?? (isOther ? GIVE_CLIENT_URL : undefined)
}
