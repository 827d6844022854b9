// Fetches one page of the log from one member, checks it, and explains why members gave none.

import { reasonOf } from '../../../../lib/net/connection-reason.ts'
import { denialOf, unreachable } from '../backup/cluster-source.ts'
import { BackupFailure } from '../backup/failure.ts'
import { MESSAGE_BYTES_MAX } from '../../config/limits.ts'
import { decodePage, PAGE_BYTES_MAX } from '../../store/node/feed/page-codec.ts'
import type { LogPage, LogRequest } from '../../store/node/log-page.ts'
import { readBody } from '../../client/rest-client/body.ts'
import { RESPONSE_GRACE_MS, type Failed } from '../../client/rest-client/cluster-client.ts'
import {
  lacksRoute,
  type MemberClient,
  ProblemError,
} from '../../client/rest-client/member-client.ts'

export const HEAD_ONLY: LogRequest = { after: undefined, bytesMax: 0, keepAfter: undefined }

/** The last entry of a page may be as large as a message. */
const BODY_BYTES_MAX = PAGE_BYTES_MAX + MESSAGE_BYTES_MAX

export interface PageCall {
  readonly request: LogRequest
  readonly signal: AbortSignal
  /** This is called whenever bytes of the page arrive. */
  readonly onProgress?: () => void
}

/** `timeoutMs` bounds the wait for the first byte. Rejects as `MemberClient.download` does. */
export async function fetchPage(
  members: MemberClient,
  call: PageCall & { readonly apiUrl: string; readonly timeoutMs: number },
): Promise<{ readonly page: LogPage; readonly isLeader: boolean }> {
  const { apiUrl, request, signal, timeoutMs, onProgress } = call
  const query = new URLSearchParams({ timeout: `${timeoutMs}ms` })
  for (const name of ['after', 'bytesMax', 'keepAfter'] as const) {
    if (request[name] !== undefined) query.set(name, String(request[name]))
  }
  const { headers, chunks } = await members.download({
    apiUrl,
    path: `/v1/log?${query.toString()}`,
    signal,
    timeoutMs: timeoutMs + RESPONSE_GRACE_MS,
  })
  async function* reported(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      onProgress?.()
      yield chunk
    }
  }
  const page = decodePage(await readBody(reported(), BODY_BYTES_MAX))
  const first = (request.after ?? page.head.index) + 1
  if (page.entries.some(({ index }, at) => index !== first + at || index > page.head.index)) {
    throw new Error('the log page has other entries than were asked for')
  }
  return { page, isLeader: headers['raftbase-is-leader'] === 'true' }
}

/**
 * Explains why no member returned a page. A refusal takes precedence over an unreachable member.
 */
export function whyNoPage(failed: readonly Failed[]): BackupFailure {
  const denial = failed.map(({ error }) => denialOf(error)).find((one) => one !== undefined)
  if (denial !== undefined) return denial
  const old = failed.find(({ error }) => isTooOld(error))
  if (old === undefined) {
    return unreachable(failed.map(({ url, error }) => `${url}: ${reasonOf(error)}`).join('; '))
  }
  const detail = `the cluster of ${old.url} is below feature level 2, which an archive needs`
  const remedy = 'upgrade every member, then run "raftbase finalize"'
  return new BackupFailure('CLUSTER_TOO_OLD', detail, { remedy, cause: old.error })
}

function isTooOld(error: unknown): boolean {
  if (!(error instanceof ProblemError)) return false
  return error.problem.code === 'LEVEL_UNSUPPORTED' || lacksRoute(error)
}
