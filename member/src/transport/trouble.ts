// Why a peer cannot be reached, as a person would say it: which name or address, and what is wrong with it. Pure.

import type { RaftbaseError } from '../../../lib/errors.ts'

/** By the system's code; `at` is the name for those of resolving it, else name and port. */
const TEXTS: Readonly<Record<string, (at: { host: string; port: string }) => string>> = {
  ENOTFOUND: ({ host }) => `the name ${host} cannot be resolved: DNS does not know it`,
  EAI_AGAIN: ({ host }) => `the name ${host} cannot be resolved: DNS does not answer`,
  ECONNREFUSED: ({ host, port }) => `nothing listens at ${host}:${port}`,
  EHOSTUNREACH: ({ host, port }) => `no network path leads to ${host}:${port}`,
  ENETUNREACH: ({ host, port }) => `no network path leads to ${host}:${port}`,
  ETIMEDOUT: ({ host, port }) => `${host}:${port} does not answer`,
  timeout: ({ host, port }) => `${host}:${port} does not answer`,
}

/** `error`: of a dial that failed. One sentence without a full stop; the code is at its end, to search for. */
export function troubleText({ code, message, details }: RaftbaseError): string {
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
