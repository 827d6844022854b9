// The parts from which routes build their schemas: query parameters and responses. The JSON
// documents themselves are in contract.ts.

import { type TProperties, Type } from 'typebox'
import {
  ActivateMachineRequestSchema,
  ActivateMachineResultSchema,
  AddMemberRequestSchema,
  ClusterSchema,
  CompactionRequestSchema,
  CompactionResultSchema,
  DeleteResultSchema,
  ExpirySchema,
  FinalizeRequestSchema,
  FinalizeResultSchema,
  IncrementResultSchema,
  KeyEntrySchema,
  KeyListSchema,
  MembershipSchema,
  NodesSchema,
  positiveInteger,
  ProblemSchema,
  PromoteRequestSchema,
  PutResultSchema,
  ReplaceRequestSchema,
  UpdateRequestSchema,
  StatusSchema,
  StatusEventSchema,
  TransferRequestSchema,
  TransferResultSchema,
  KeyHistorySchema,
  RevisionSchema,
  UsageSchema,
} from '../../../wire/rest-contract.ts'
import { REST_LIMITS } from '../limits.ts'
import { durationAccepted } from '../target.ts'

/** These are the named schemas of the OpenAPI document. */
export const SCHEMAS = {
  ActivateMachineRequest: ActivateMachineRequestSchema,
  ActivateMachineResult: ActivateMachineResultSchema,
  Cluster: ClusterSchema,
  CompactionRequest: CompactionRequestSchema,
  CompactionResult: CompactionResultSchema,
  DeleteResult: DeleteResultSchema,
  Expiry: ExpirySchema,
  FinalizeRequest: FinalizeRequestSchema,
  FinalizeResult: FinalizeResultSchema,
  IncrementResult: IncrementResultSchema,
  KeyEntry: KeyEntrySchema,
  KeyHistory: KeyHistorySchema,
  KeyList: KeyListSchema,
  AddMemberRequest: AddMemberRequestSchema,
  Membership: MembershipSchema,
  Nodes: NodesSchema,
  Problem: ProblemSchema,
  PromoteRequest: PromoteRequestSchema,
  PutResult: PutResultSchema,
  ReplaceRequest: ReplaceRequestSchema,
  Revision: RevisionSchema,
  UpdateRequest: UpdateRequestSchema,
  Usage: UsageSchema,
  Status: StatusSchema,
  StatusEvent: StatusEventSchema,
  TransferRequest: TransferRequestSchema,
  TransferResult: TransferResultSchema,
}

const PROBLEM_TITLES: Readonly<Record<number, string>> = {
  400: 'The request is malformed.',
  401: 'Authentication is on, and the credentials are missing or wrong; not applied.',
  403: 'No role of the user allows it, or a browser sent it for a page of another site; not applied.',
  404: 'There is no such key.',
  409: 'Not the leader, a stale epoch, too low a feature level, or a change that is not safe now; the problem says which.',
  410: 'The revision was compacted.',
  412: 'The If-Match or If-None-Match condition failed; not applied.',
  413: 'Key or body are too large.',
  500: 'The member failed; the outcome is unknown.',
  503: 'The member is temporarily unavailable; not applied. Try again.',
  504: 'The deadline passed; `outcome` says whether it may have been applied.',
  507: 'The space quota is used up; not applied.',
}

export const BINARY = Type.String({ format: 'binary' })

export const timeout = Type.String({
  pattern: '^[0-9]+(ms|s|m)$',
  default: `${REST_LIMITS.deadlineMsDefault / 1000}s`,
  description: `500ms, 5s or 1m; up to ${REST_LIMITS.deadlineMsMax / 1000}s, counted from the end of the request.`,
  'x-accepted': durationAccepted(REST_LIMITS.deadlineMsMin, REST_LIMITS.deadlineMsMax),
})

export const consistency = Type.Enum(['linearizable', 'serializable'], {
  default: 'linearizable',
  description: "A serializable read uses this member's local state, which may be stale.",
  'x-accepted': 'linearizable, serializable',
})

export const READ_PARAMETERS = {
  consistency,
  revision: positiveInteger('Read as of this revision.'),
  timeout,
}

export const NO_QUERY = query({})

/** Changes of the membership and of the leader take this query, and end with these problems. */
export const CHANGE_QUERY = query({
  expectedEpoch: Type.Integer({
    minimum: 0,
    maximum: Number.MAX_SAFE_INTEGER,
    description:
      'The expected membership epoch. The request is rejected with 409 if the epoch differs.',
    'x-accepted': 'a whole number from 0',
  }),
  timeout,
})
export const CHANGE_PROBLEMS = problems(409, 413, 500)

/** Every parameter is optional, and any other parameter is refused. */
export function query<Parameters extends TProperties>(parameters: Parameters) {
  return Type.Partial(Type.Object(parameters), { additionalProperties: false })
}

export function content(mediaType: string, schema: object, description: string) {
  return { description, content: { [mediaType]: { schema } } }
}

export function json(name: keyof typeof SCHEMAS, description: string) {
  return content('application/json', { $ref: name }, description)
}

export function events(name: keyof typeof SCHEMAS, description: string) {
  return content('text/event-stream', { $ref: name }, description)
}

/** A route lists only its own problems. openapi.ts adds those of validation and authentication. */
export function problems(...statuses: readonly number[]): Record<number, object> {
  return Object.fromEntries(
    statuses.map((status) => [
      status,
      content('application/problem+json', { $ref: 'Problem' }, PROBLEM_TITLES[status]!),
    ]),
  )
}
