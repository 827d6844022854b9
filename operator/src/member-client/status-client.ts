// Requests the status of a member, an archiver or a client pod. The response is external input, so
// it is bounded in size and time, and validated before any decision depends on it.

import type { ArchiveReport } from '../../../lib/contracts/archive-report.ts'
import { CLIENT_PATHS, type ClientStatus } from '../../../lib/contracts/client-pod.ts'
import type { Timers } from '../../../lib/clock.ts'
import { isRecord } from '../../../lib/record.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { request } from '../../../member/src/client/rest-client/request.ts'
import { RESPONSE_BYTES_MAX, ConnectionPool, noResponseOf } from './connections.ts'
import type { MemberTrust } from './trust.ts'
import type {
  ArchiverResponse,
  ArchiverClient,
  ClientPodClient,
  ClientPodResponse,
  MemberResponse,
  MemberClient,
} from './member-client.ts'

const STATUS_TIMEOUT_MS = 2000

interface StatusClientOptions {
  readonly timers: Timers
  readonly trust: MemberTrust
  readonly timeoutMs?: number | undefined
}

export class StatusClient implements MemberClient, ArchiverClient, ClientPodClient {
  readonly #options: StatusClientOptions
  readonly #pool = new ConnectionPool()

  constructor(options: StatusClientOptions) {
    this.#options = options
  }

  async status(
    baseUrl: string,
    { signal }: { readonly signal: AbortSignal },
  ): Promise<MemberResponse> {
    const { timers, trust, timeoutMs = STATUS_TIMEOUT_MS } = this.#options
    const restRequest = {
      path: '/v1/status',
      bytesMax: RESPONSE_BYTES_MAX,
      timers,
      timeoutMs,
      signal,
    }
    try {
      const { status, body } = await request(this.#pool.to(baseUrl, trust), restRequest)
      return status === 200 ? readStatus(body.toString()) : malformed(`it answers ${status}`)
    } catch (error) {
      if (signal.aborted) throw error
      return noResponseOf(error)
    }
  }

  async archive(baseUrl: string): Promise<ArchiverResponse> {
    const response = await this.#get(baseUrl, '/status', ARCHIVE_FIELDS)
    if (response.kind === 'silent') return response
    return { kind: 'answered', report: response.content as ArchiveReport }
  }

  async clientStatus(baseUrl: string): Promise<ClientPodResponse> {
    const response = await this.#get(baseUrl, CLIENT_PATHS.status, CLIENT_FIELDS)
    if (response.kind === 'silent') return response
    return { kind: 'answered', status: response.content as ClientStatus }
  }

  async #get(baseUrl: string, path: string, fields: typeof FIELDS) {
    const { timers, trust, timeoutMs = STATUS_TIMEOUT_MS } = this.#options
    const restRequest = { path, bytesMax: RESPONSE_BYTES_MAX, timers, timeoutMs }
    try {
      const { status, body } = await request(this.#pool.to(baseUrl, trust), restRequest)
      if (status !== 200) return malformed(`it answers ${status}`)
      const content: unknown = JSON.parse(body.toString())
      const problem = problemOf(content, fields)
      return problem === undefined ? ({ kind: 'answered', content } as const) : malformed(problem)
    } catch (error) {
      return error instanceof SyntaxError
        ? malformed('its response is not JSON')
        : noResponseOf(error)
    }
  }

  close(): void {
    this.#pool.close()
  }
}

function readStatus(text: string): MemberResponse {
  let content: unknown
  try {
    content = JSON.parse(text)
  } catch {
    return malformed('its response is not JSON')
  }
  const problem = problemOf(content, FIELDS)
  if (problem !== undefined) return malformed(problem)
  return { kind: 'answered', status: content as Status }
}

type Check = (value: unknown) => boolean

const isText: Check = (value) => typeof value === 'string'
const isCount: Check = (value) => Number.isSafeInteger(value) && Number(value) >= 0
const isFlag: Check = (value) => typeof value === 'boolean'
const recordOf =
  (fields: Readonly<Record<string, Check>>): Check =>
  (value) =>
    isRecord(value) && hasFields(value, fields)
const listOf =
  (fields: Readonly<Record<string, Check>>): Check =>
  (value) =>
    Array.isArray(value) && value.every(recordOf(fields))
const optional =
  (check: Check): Check =>
  (value) =>
    value === undefined || check(value)
const oneOf =
  (...accepted: readonly string[]): Check =>
  (value) =>
    accepted.some((one) => one === value)

/**
 * The fields on which decisions depend. An unknown value in a known field is rejected. Unknown
 * fields come from a newer member and are ignored.
 */
const FIELDS: Readonly<Record<string, Check>> = {
  name: isText,
  version: isText,
  clusterId: optional(isText),
  memberId: optional(isText),
  incarnation: optional(isCount),
  state: oneOf('starting', 'recovering', 'running', 'parked', 'stopping', 'failed'),
  startupPhase: isText,
  ready: isFlag,
  slow: optional(isFlag),
  role: optional(oneOf('follower', 'preCandidate', 'candidate', 'leader', 'learner')),
  term: optional(isCount),
  leader: optional(isText),
  committed: optional(isCount),
  applied: optional(isCount),
  lastIndex: optional(isCount),
  lastLogTerm: optional(isCount),
  ageSeconds: optional(isCount),
  membershipEpoch: optional(isCount),
  featureLevel: optional(isCount),
  knownFeatureLevel: optional(isCount),
  quotaBytes: optional(isCount),
  quotaUsedBytes: optional(isCount),
  liveBytes: optional(isCount),
  historyBytes: optional(isCount),
  compactsAtQuota: optional(isFlag),
  diskBytes: optional(isCount),
  diskFreeBytes: optional(isCount),
  configFile: optional(recordOf({ epoch: optional(isCount), problem: optional(isText) })),
  application: optional(
    recordOf({
      notReady: optional(isText),
      openRequests: optional(isCount),
      machines: listOf({
        name: isText,
        knownVersion: isCount,
        activeVersion: isCount,
        isVerified: isFlag,
        failure: optional(recordOf({ code: isText, message: isText })),
      }),
    }),
  ),
  tls: optional(
    recordOf({
      clientCertificates: optional(
        listOf({ commonName: isText, notBefore: isText, notAfter: isText }),
      ),
    }),
  ),
  dataDirectory: (value) => isRecord(value) && isText(value['state']),
  members: listOf({ id: isText, name: isText, role: oneOf('voter', 'learner') }),
  peers: listOf({
    id: isText,
    connected: isFlag,
    problem: optional(isText),
    match: optional(isCount),
  }),
  alarms: (value) => Array.isArray(value) && value.every(isText),
}

const CLIENT_FIELDS: typeof FIELDS = {
  name: isText,
  version: isText,
  application: (value) => value !== undefined && FIELDS['application']!(value),
  user: optional(isText),
  tls: optional(
    recordOf({
      client: recordOf({
        certificate: optional(recordOf({ sha256: isText })),
        trusts: optional((value) => Array.isArray(value) && value.every(isText)),
      }),
    }),
  ),
}

const isWord: Check = (value) => typeof value === 'string' && value.length <= 64
const isSeconds: Check = (value) =>
  typeof value === 'number' && isCount(Math.round(Math.abs(value)))
const isPoint = recordOf({ revision: isCount, time: isWord })
const isSpan = recordOf({ from: isPoint, to: isPoint })

/**
 * The fields of an archiver's report. They are validated because a value that the CRD refuses would
 * block every write of the cluster's status.
 */
const ARCHIVE_FIELDS: typeof FIELDS = {
  timeline: optional(isWord),
  window: optional(isSpan),
  earliest: optional(isPoint),
  gapCount: isCount,
  lastGap: optional(isSpan),
  needsBase: isFlag,
  isReplaced: optional(isFlag),
  lagSeconds: isSeconds,
  intervalSeconds: optional(isSeconds),
  clockSkewSeconds: isSeconds,
  sizeBytes: isCount,
  failures: listOf({ task: isText, code: isText, detail: isText, cure: isText }),
}

function problemOf(content: unknown, fields: typeof FIELDS): string | undefined {
  if (!isRecord(content)) return 'its response is not an object'
  const wrong = Object.entries(fields).find(([field, check]) => !check(content[field]))
  return wrong === undefined ? undefined : `its ${wrong[0]} is invalid`
}

function hasFields(item: object, fields: Readonly<Record<string, Check>>): boolean {
  const record = item as Readonly<Record<string, unknown>>
  return Object.entries(fields).every(([field, check]) => check(record[field]))
}

function malformed(detail: string): Extract<MemberResponse, { kind: 'silent' }> {
  return { kind: 'silent', reason: 'malformed', detail }
}
