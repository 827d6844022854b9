// The status with which a call ends: a gRPC code, and the message by which etcd's clients recognize
// an error.

export const CODES = {
  ok: 0,
  canceled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  aborted: 10,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  dataLoss: 15,
  unauthenticated: 16,
} as const

export type Code = (typeof CODES)[keyof typeof CODES]

export interface Status {
  readonly code: Code
  readonly message: string
  /**
   * The write was certainly not applied, although the message leaves that open. This is sent in a
   * trailer for raftbase's own clients.
   */
  readonly isUndone?: true
  /**
   * The variable details, as in RaftbaseError, since the message must stay etcd's. They are sent in
   * a trailer for raftbase's own clients.
   */
  readonly details?: StatusDetails
  /**
   * A retry is useless until an administrator changes something. Only raftbase's own clients set
   * this, for errors of their connections.
   */
  readonly isLasting?: true
  /**
   * The explanation and remedy that do not fit into etcd's message, which clients compare exactly.
   */
  readonly hint?: string
}

export type StatusDetails = Readonly<Record<string, string | number>>

export const OK: Status = { code: CODES.ok, message: '' }

export function status(code: keyof typeof CODES, message: string): Status {
  return { code: CODES[code], message }
}

/** The status for a bug in the member. */
export const FAILURE = status('internal', 'internal error in the member; see its log')

/** Returns the status for a client's message that is refused unread because of its size. */
export function tooLarge(bytes: number, bytesMax: number): Status {
  const message = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`
  return { ...status('resourceExhausted', message), details: { bytes, limitBytes: bytesMax } }
}

export const TOO_MANY_REQUESTS = status('resourceExhausted', 'etcdserver: too many requests')
