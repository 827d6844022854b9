// Operational errors, with one code each. Branch on `code`, never on the message. A test checks
// that docs/errors.md describes every code, and each front end maps the codes with `satisfies
// Record<ErrorCode, …>`.

export const ERROR_CODES = [
  // Requests
  'INVALID_ARGUMENT',
  'NOT_FOUND',
  'ROUTE_NOT_FOUND',
  'METHOD_NOT_ALLOWED',
  'REQUEST_TOO_LARGE',
  'UNSUPPORTED_MEDIA_TYPE',
  'ORIGIN_REFUSED',
  'UNAUTHENTICATED',
  'PERMISSION_DENIED',
  'CONDITION_FAILED',
  'LOCK_LOST',
  'MACHINE_DAMAGED',
  'MACHINE_DIVERGED',
  'REVISION_COMPACTED',
  'REVISION_FUTURE',
  'NO_LEADER',
  'NOT_LEADER',
  'NOT_READY',
  'OVERLOADED',
  'TIMEOUT',
  'OUTCOME_UNKNOWN',
  'SHUTTING_DOWN',
  'NO_SPACE',
  'CLUSTER_CORRUPT',
  // Start and configuration
  'CONFIG_INVALID',
  'ADDRESS_IN_USE',
  'DATA_DIR_UNUSABLE',
  'DATA_DIR_LOCKED',
  'DATA_DIR_FOREIGN',
  'AWAITING_REPLACEMENT',
  // Disk
  'WAL_CORRUPT',
  'SNAPSHOT_CORRUPT',
  'METADATA_CORRUPT',
  'STATE_DIVERGED',
  'DISK_FAILED',
  // Peers
  'CLUSTER_MISMATCH',
  'MEMBER_MISMATCH',
  'PROTOCOL_MISMATCH',
  'MEMBER_REMOVED',
  'MEMBERSHIP_CONFLICT',
  'MEMBERSHIP_UNSAFE',
  'LEVEL_UNSUPPORTED',
  'CERTIFICATE_REFUSED',
  'PEER_UNREACHABLE',
  'SNAPSHOT_REFUSED',
  'WIRE_MALFORMED',
  // Bugs, as a front end reports them
  'INTERNAL',
] as const

export type ErrorCode = (typeof ERROR_CODES)[number]

interface ErrorOptionsWithDetails {
  /** The variable parts of the error. They never include keys, values, tokens or private keys. */
  readonly details?: Readonly<Record<string, unknown>>
  readonly cause?: unknown
}

/**
 * An operational error. Branch on `code`; `details` holds the values involved. After
 * OUTCOME_UNKNOWN or INTERNAL, a write may have been applied. After any other code it was not.
 * @example
 * import { RaftbaseError } from 'raftbase'
 *
 * try {
 *   await cluster.kv.put('users/ada', 'Ada', { ifRevision: 0 })
 * } catch (error) {
 *   if (!(error instanceof RaftbaseError) || error.code !== 'CONDITION_FAILED') throw error
 *   console.log('the name is taken')
 * }
 */
export class RaftbaseError extends Error {
  readonly code: ErrorCode
  readonly details: Readonly<Record<string, unknown>>
  /** The method of the library that failed, such as `kv.put`. */
  declare readonly call?: string
  /** The call's key, prefix or name. It is not enumerable, so that session IDs stay out of logs. */
  declare readonly key?: string | Uint8Array | undefined

  constructor(code: ErrorCode, message: string, options: ErrorOptionsWithDetails = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause })
    this.name = 'RaftbaseError'
    this.code = code
    this.details = options.details ?? {}
  }
}

/** True if `error` is a {@link RaftbaseError} with this code. */
export function hasCode(error: unknown, code: ErrorCode): boolean {
  return error instanceof RaftbaseError && error.code === code
}
