// Explains why the API server did not respond, with a remedy for the user who configured its
// address.

import { dialProblem } from '../../../lib/tls/handshake-failure.ts'
import { refusalOf } from '../../../lib/tls/validation.ts'

/** Returns one sentence about the address, or undefined if only the system error code is known. */
export function describeConnectionError(
  { host, hostname, protocol }: URL,
  error: unknown,
): string | undefined {
  const refusal = refusalOf(error)
  switch (refusal?.reason) {
    case undefined:
      break
    case 'hostName':
      return `the certificate of ${host} is for ${refusal?.got}: use an address that it is for`
    case 'expired':
    case 'notYetValid':
      return `${refusal?.detail} (${host}): renew it, or set the clock`
    default:
      return `${refusal?.detail} (${host}): name its CA in the kubeconfig (certificate-authority)`
  }
  const problem = dialProblem(error)
  if (problem !== undefined) return `${host}: ${problem}`
  switch ((error as { readonly code?: unknown } | undefined)?.code) {
    case 'ECONNREFUSED':
      return `nothing listens at ${host}: start the API server, or correct its address`
    case 'ENOTFOUND':
      return `there is no host ${hostname}: correct the address of the API server, or the DNS`
    case 'EAI_AGAIN':
      return `the name ${hostname} cannot be looked up now: the DNS does not answer`
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
    case 'ETIMEDOUT':
      return `${host} cannot be reached from here: look at the network and its policies`
    case 'ECONNRESET':
      return protocol === 'http:'
        ? `${host} closed the connection without an answer: if it speaks TLS, its address begins with https://`
        : undefined
    default:
      return undefined
  }
}
