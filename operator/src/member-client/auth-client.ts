// Asks a member about users, by etcd's Auth service. It speaks gRPC, because the JSON gateway refuses a certificate with a common
// name while auth is on. Only the operator that leads at the moment the request leaves may change something.

import { unreachable } from '../../../lib/assert.ts'
import type { Timers } from '../../../lib/clock.ts'
import { defined } from '../../../lib/defined.ts'
import { Deadline } from '../deadline.ts'
import { callGrpc, type Fields, type GrpcAnswer } from './grpc-call.ts'
import { silenceOf } from './connections.ts'
import type { AuthAnswer, AuthCaller, AuthRefusal, AuthRequest } from './member-client.ts'
import type { MemberTrust } from './trust.ts'

/** A pass waits for it, like for the status of a member. */
const STATUS_TIMEOUT_MS = 2000
/** A member with little CPU needs a while for the hash of a password. */
const TIMEOUT_MS = 8000

/** gRPC's Canceled, DeadlineExceeded and Unavailable: the change may happen yet. */
const UNKNOWN_STATUSES: ReadonlySet<number> = new Set([1, 4, 14])

/** etcd's clients tell its errors apart by their texts, so these never change. */
const REFUSALS: ReadonlyMap<string, AuthRefusal> = new Map([
  ['etcdserver: user name already exists', 'exists'],
  ['etcdserver: role name already exists', 'exists'],
  ['etcdserver: user name not found', 'noUser'],
  ['etcdserver: authentication failed, invalid user ID or password', 'wrongPassword'],
  ['auth: authentication failed, password was given for no password user', 'noPassword'],
])

const READS: ReadonlySet<AuthRequest['type']> = new Set(['status', 'login', 'getUser'])

interface AuthClientOptions {
  readonly timers: Timers
  readonly trust: MemberTrust
  /** Throws when this process does not lead: asked right before each change. */
  readonly mustLead: () => void
  readonly timeoutMs?: number | undefined
}

export class AuthClient implements AuthCaller {
  readonly #options: AuthClientOptions

  constructor(options: AuthClientOptions) {
    this.#options = options
  }

  async call(
    baseUrl: string,
    request: AuthRequest,
    { token, signal }: Parameters<AuthCaller['call']>[2],
  ): Promise<AuthAnswer> {
    const usualMs = request.type === 'status' ? STATUS_TIMEOUT_MS : TIMEOUT_MS
    const { timers, trust, mustLead, timeoutMs = usualMs } = this.#options
    const [method, ...texts] = callOf(request)
    const url = new URL(`/etcdserverpb.Auth/${method}`, baseUrl)
    if (!READS.has(request.type)) mustLead()
    const deadline = new Deadline({ timers, timeoutMs, signal })
    try {
      return answerOf(
        request,
        await callGrpc(url, { texts, token, trust, signal: deadline.signal }),
      )
    } catch (error) {
      if (signal.aborted) throw error
      return { kind: 'unknown', detail: silenceOf(error, deadline.hasPassed).detail }
    } finally {
      deadline.cancel()
    }
  }
}

/** The method, then the fields of its request. */
function callOf(request: AuthRequest): readonly [string, ...string[]] {
  switch (request.type) {
    case 'status':
      return ['AuthStatus']
    case 'login':
      return ['Authenticate', request.user, request.password]
    case 'getUser':
      return ['UserGet', request.user]
    case 'addRole':
      return ['RoleAdd', request.role]
    case 'addUser':
      return ['UserAdd', request.user, request.password]
    case 'deleteUser':
      return ['UserDelete', request.user]
    case 'setPassword':
      return ['UserChangePassword', request.user, request.password]
    case 'grantRole':
      return ['UserGrantRole', request.user, request.role]
    case 'enable':
      return ['AuthEnable']
    case 'disable':
      return ['AuthDisable']
    default:
      return unreachable(request)
  }
}

function answerOf({ type }: AuthRequest, answer: GrpcAnswer): AuthAnswer {
  if (!answer.isOk) {
    const { status, message: detail } = answer
    if (UNKNOWN_STATUSES.has(status)) return { kind: 'unknown', detail }
    return { kind: 'refused', detail, ...defined({ reason: REFUSALS.get(detail) }) }
  }
  const { fields } = answer
  if (type === 'status') {
    return { kind: 'done', isEnabled: numberIn(fields, 2) !== 0, revision: numberIn(fields, 3) }
  }
  if (type === 'login') return { kind: 'done', ...defined({ token: textsIn(fields, 2)[0] }) }
  return type === 'getUser' ? { kind: 'done', roles: textsIn(fields, 2) } : { kind: 'done' }
}

function numberIn(fields: Fields, field: number): number {
  return fields.get(field)?.findLast((value) => typeof value === 'number') ?? 0
}

function textsIn(fields: Fields, field: number): readonly string[] {
  const values = fields.get(field) ?? []
  return values.flatMap((value) => (typeof value === 'number' ? [] : [value.toString('utf8')]))
}
