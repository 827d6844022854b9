// Explains to a user why a peer is unreachable: which name or address failed, and how.

import type { RaftbaseError } from '../../../../lib/errors.ts'

/** The text for each system error code. DNS errors name the host, and the others host and port. */
const TEXTS: Readonly<Record<string, (at: { host: string; port: string }) => string>> = {
  ENOTFOUND: ({ host }) => `the name ${host} cannot be resolved: DNS does not know it`,
  EAI_AGAIN: ({ host }) => `the name ${host} cannot be resolved: DNS does not answer`,
  ECONNREFUSED: ({ host, port }) => `nothing listens at ${host}:${port}`,
  EHOSTUNREACH: ({ host, port }) => `no network path leads to ${host}:${port}`,
  ENETUNREACH: ({ host, port }) => `no network path leads to ${host}:${port}`,
  ETIMEDOUT: ({ host, port }) => `${host}:${port} does not answer`,
  timeout: ({ host, port }) => `${host}:${port} does not answer`,
}

/**
 * Describes a failed dial in one sentence without a full stop. It ends with the error code, so that
 * users can search for it.
 */
export function describeDialFailure({ code, message, details }: RaftbaseError): string {
  const { url, reason, detail } = details
  const where = URL.canParse(String(url)) ? new URL(String(url)) : undefined
  const text = TEXTS[String(reason)]
  if (
    code === 'PEER_UNREACHABLE' &&
    text !== undefined &&
    where?.protocol.startsWith('http') === true
  ) {
    return `${text({ host: where.hostname, port: where.port })} (${String(reason)})`
  }
  const why = [detail ?? reason].filter((part) => part !== undefined).map(String)
  return `${[`${String(url)}: ${message}`, ...why].join(', ')} (${code})`
}
