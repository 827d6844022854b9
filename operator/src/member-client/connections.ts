// Supplies the REST client with the operator's connections to members, and turns a failed request
// into an observation.

import http from 'node:http'
import https from 'node:https'
import { codeOf } from '../../../lib/net/connection-reason.ts'
import { RequestError } from '../../../member/src/client/rest-client/request-error.ts'
import type { Connection } from '../../../member/src/client/rest-client/request.ts'
import type { MemberResponse } from './member-client.ts'
import type { MemberTrust } from './trust.ts'

/** The status of nine members with all their URLs takes a few kilobytes. */
export const RESPONSE_BYTES_MAX = 256 * 1024

/** Idle sockets outlast the steady poll, which comes every ten seconds. */
const POOL = { keepAlive: true, maxSockets: 2, maxFreeSockets: 512, timeout: 30_000 } as const

/** Describes a connection for one request. Throws for an https URL that `trust` does not know. */
export function connectionTo(baseUrl: string, trust: MemberTrust): Connection {
  const url = new URL(baseUrl)
  const headers = { accept: 'application/json', 'user-agent': 'raftbase-operator' }
  return { url, headers, agent: false, ...(url.protocol === 'https:' ? trust.of(url) : {}) }
}

export class ConnectionPool {
  readonly #plain = new http.Agent(POOL)
  readonly #secure = new https.Agent(POOL)

  /** Works like `connectionTo`, but the connection is kept alive. */
  to(baseUrl: string, trust: MemberTrust): Connection {
    const connection = connectionTo(baseUrl, trust)
    const agent = connection.url.protocol === 'https:' ? this.#secure : this.#plain
    return { ...connection, agent }
  }

  close(): void {
    this.#plain.destroy()
    this.#secure.destroy()
  }
}

/** Explains why a request got no response. */
export function noResponseOf(error: unknown): Extract<MemberResponse, { kind: 'silent' }> {
  const { kind, cause } = RequestError.from(error, 'connecting')
  if (kind === 'timeout') return { kind: 'silent', reason: 'timeout', detail: 'no answer in time' }
  if (kind === 'tooLarge') {
    return { kind: 'silent', reason: 'malformed', detail: 'its response is too large' }
  }
  const code = codeOf(cause) ?? 'unknown'
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') {
    return { kind: 'silent', reason: 'unresolved', detail: code }
  }
  return { kind: 'silent', reason: code === 'ECONNREFUSED' ? 'refused' : 'failed', detail: code }
}
