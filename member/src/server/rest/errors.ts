// Defines what each error code means over HTTP, as an RFC 9457 problem document. A client always
// learns whether a write was certainly not applied or may have been, and only the listed details
// leave the process.

import { Buffer } from 'node:buffer'
import type { FastifyReply } from 'fastify'
import { DOCS_URL } from '../../../../lib/addresses.ts'
import { type ErrorCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { Problem } from '../../wire/rest-contract.ts'

/** A whole response, which Fastify, the probe listener or a bare socket can send. */
export interface BufferedResponse {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Uint8Array
}

interface Meaning {
  readonly status: number
  readonly title: string
  /**
   * `notApplied` means that the write was not applied and never will be, and `unknown` that it may
   * have been. It is absent for codes that a write cannot cause.
   */
  readonly outcome?: 'notApplied' | 'unknown'
  /** The client may retry the same request after this many seconds. */
  readonly retryAfterSeconds?: number
}

/**
 * Fatal errors, and failures of peers and disks. The outcome of a request that hits one is unknown.
 */
const BROKEN: Meaning = { status: 500, title: 'Member failed', outcome: 'unknown' }

const MEANINGS = {
  INVALID_ARGUMENT: { status: 400, title: 'Invalid argument', outcome: 'notApplied' },
  NOT_FOUND: { status: 404, title: 'Key not found' },
  ROUTE_NOT_FOUND: { status: 404, title: 'No such path' },
  METHOD_NOT_ALLOWED: { status: 405, title: 'Method not allowed', outcome: 'notApplied' },
  REQUEST_TOO_LARGE: { status: 413, title: 'Request too large', outcome: 'notApplied' },
  UNSUPPORTED_MEDIA_TYPE: { status: 415, title: 'Unsupported media type', outcome: 'notApplied' },
  ORIGIN_REFUSED: { status: 403, title: 'Origin refused', outcome: 'notApplied' },
  UNAUTHENTICATED: { status: 401, title: 'Not authenticated', outcome: 'notApplied' },
  PERMISSION_DENIED: { status: 403, title: 'Permission denied', outcome: 'notApplied' },
  CONDITION_FAILED: { status: 412, title: 'Condition failed', outcome: 'notApplied' },
  LOCK_LOST: { status: 409, title: 'Lock lost', outcome: 'notApplied' },
  REVISION_COMPACTED: { status: 410, title: 'Revision compacted', outcome: 'notApplied' },
  REVISION_FUTURE: { status: 400, title: 'Revision in the future', outcome: 'notApplied' },
  NO_LEADER: { status: 503, title: 'No leader', outcome: 'notApplied', retryAfterSeconds: 1 },
  NOT_LEADER: { status: 409, title: 'Not the leader', outcome: 'notApplied' },
  NOT_READY: { status: 503, title: 'Not ready', outcome: 'notApplied', retryAfterSeconds: 1 },
  OVERLOADED: { status: 503, title: 'Overloaded', outcome: 'notApplied', retryAfterSeconds: 1 },
  TIMEOUT: { status: 504, title: 'Deadline passed', outcome: 'notApplied', retryAfterSeconds: 1 },
  OUTCOME_UNKNOWN: { status: 504, title: 'Outcome unknown', outcome: 'unknown' },
  SHUTTING_DOWN: {
    status: 503,
    title: 'Shutting down',
    outcome: 'notApplied',
    retryAfterSeconds: 1,
  },
  NO_SPACE: { status: 507, title: 'No space', outcome: 'notApplied' },
  CLUSTER_CORRUPT: { status: 500, title: 'Cluster corrupt', outcome: 'notApplied' },
  CONFIG_INVALID: BROKEN,
  ADDRESS_IN_USE: BROKEN,
  DATA_DIR_UNUSABLE: BROKEN,
  DATA_DIR_LOCKED: BROKEN,
  DATA_DIR_FOREIGN: BROKEN,
  AWAITING_REPLACEMENT: BROKEN,
  WAL_CORRUPT: BROKEN,
  SNAPSHOT_CORRUPT: BROKEN,
  METADATA_CORRUPT: BROKEN,
  STATE_DIVERGED: BROKEN,
  MACHINE_DAMAGED: BROKEN,
  MACHINE_DIVERGED: BROKEN,
  DISK_FAILED: BROKEN,
  CLUSTER_MISMATCH: BROKEN,
  MEMBER_MISMATCH: BROKEN,
  PROTOCOL_MISMATCH: BROKEN,
  MEMBER_REMOVED: BROKEN,
  MEMBERSHIP_CONFLICT: { status: 409, title: 'Membership conflict', outcome: 'notApplied' },
  MEMBERSHIP_UNSAFE: { status: 409, title: 'Membership change is unsafe', outcome: 'notApplied' },
  LEVEL_UNSUPPORTED: { status: 409, title: 'Feature level not supported', outcome: 'notApplied' },
  CERTIFICATE_REFUSED: { status: 403, title: 'Certificate refused', outcome: 'notApplied' },
  PEER_UNREACHABLE: BROKEN,
  SNAPSHOT_REFUSED: BROKEN,
  WIRE_MALFORMED: BROKEN,
  INTERNAL: { status: 500, title: 'Internal error', outcome: 'unknown' },
} satisfies Record<ErrorCode, Meaning>

/** The details that may leave the process, wherever an error comes from. */
const PUBLIC_DETAILS = [
  'field',
  'accepted',
  'limitBytes',
  'reason',
  'revision',
  'compactRevision',
  'epoch',
  'expectedEpoch',
  'member',
  'match',
  'lastIndex',
  'lagMax',
  'voters',
  'level',
  'members',
  'answering',
  'silent',
  'instead',
  'leader',
  'leaderName',
  'leaderApiUrls',
] as const

const CHALLENGES = 'Basic realm="raftbase", charset="UTF-8", Bearer realm="raftbase"'

interface ProblemOptions {
  /** Overrides the code's status, because 408 and 431 have no error code of their own. */
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
}

/**
 * Returns the response for `error`. Any error but a RaftbaseError becomes INTERNAL, and its message
 * is withheld.
 */
export function problemResponse(error: unknown, options: ProblemOptions = {}): BufferedResponse {
  const known =
    error instanceof RaftbaseError ? error : new RaftbaseError('INTERNAL', 'internal error')
  const meaning: Meaning = MEANINGS[known.code]
  const status = options.status ?? meaning.status
  const isInternal = meaning === BROKEN || known.code === 'INTERNAL'
  const problem: Problem = {
    type: `urn:raftbase:error:${known.code}`,
    title: meaning.title,
    status,
    detail: isInternal ? 'internal error in the member; see its log' : known.message,
    code: known.code,
    see: `${DOCS_URL}/errors.md#${known.code.toLowerCase()}`,
    ...(meaning.outcome === undefined ? {} : { outcome: meaning.outcome }),
    ...(isInternal ? {} : publicDetails(known.details)),
  }
  const headers: Record<string, string> = { 'content-type': 'application/problem+json' }
  if (meaning.retryAfterSeconds !== undefined) {
    headers['retry-after'] = String(meaning.retryAfterSeconds)
  }
  if (status === 401) headers['www-authenticate'] = CHALLENGES
  return { status, headers: { ...headers, ...options.headers }, body: JSON.stringify(problem) }
}

/** True if the member itself is at fault, so that an administrator should investigate. */
export function isFault(error: unknown): boolean {
  if (!(error instanceof RaftbaseError)) return true
  return error.code === 'INTERNAL' || MEANINGS[error.code] === BROKEN
}

export function sendResponse(
  reply: FastifyReply,
  { status, headers, body }: BufferedResponse,
): void {
  // Fastify would add a charset to the media type of a string.
  reply.code(status).headers(headers).send(Buffer.from(body))
}

export function textResponse(
  text: string,
  contentType = 'text/plain; charset=utf-8',
): BufferedResponse {
  return { status: 200, headers: { 'content-type': contentType }, body: text }
}

function publicDetails(details: Readonly<Record<string, unknown>>): Record<string, PublicValue> {
  const result: Record<string, PublicValue> = {}
  for (const name of PUBLIC_DETAILS) {
    const value = Object.hasOwn(details, name) ? details[name] : undefined
    // The store uses -1 for "never compacted".
    if (name === 'compactRevision' && value === -1) continue
    if (isPublicValue(value)) result[name] = value
  }
  return result
}

type PublicValue = string | number | readonly string[]

function isPublicValue(value: unknown): value is PublicValue {
  if (Array.isArray(value)) return value.every((item) => typeof item === 'string')
  return typeof value === 'string' || typeof value === 'number'
}
