// How a call ends: gRPC's codes, and the sentence that clients of etcd recognise an error by.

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
  /** A write certainly has not happened, although the sentence leaves that open. Clients of ours are told. */
  readonly isUndone?: true
  /** What varies, as RaftbaseError has it: the sentence stays etcd's. Clients of ours are told. */
  readonly details?: StatusDetails
  /** Another try is of no use before somebody has changed something. Only clients of ours say so, of their connections. */
  readonly isLasting?: true
  /** What it means and what to do about it, where etcd's sentence, which clients compare, leaves that open. */
  readonly hint?: string
}

export type StatusDetails = Readonly<Record<string, string | number>>

export const OK: Status = { code: CODES.ok, message: '' }

export function status(code: keyof typeof CODES, message: string): Status {
  return { code: CODES[code], message }
}

/** A bug of ours. */
export const FAILURE = status('internal', 'internal error in the member; see its log')

/** Of a message from a client, before anybody reads it. */
export function tooLarge(bytes: number, bytesMax: number): Status {
  const message = `grpc: received message larger than max (${bytes} vs. ${bytesMax})`
  return { ...status('resourceExhausted', message), details: { bytes, limitBytes: bytesMax } }
}

export const TOO_MANY_REQUESTS = status('resourceExhausted', 'etcdserver: too many requests')
