// Auth requests to a member: querying whether auth is on and which passwords work, and executing
// the changes of a plan. Each change can be repeated from the start, wherever it was interrupted. A
// rejection is returned as a result, not thrown.

import { invariant, unreachable } from '../../../lib/assert.ts'
import { defined } from '../../../lib/defined.ts'
import { OPERATOR_USER, ROOT_USER } from '../api/auth.ts'
import type {
  AuthAnswer,
  AuthCaller,
  AuthRefusal,
  AuthRequest,
} from '../member-client/member-client.ts'
import { type AuthAction, type AuthUser, USER_NAMES } from './actions.ts'
import type { AuthReport } from './observed.ts'

export type Passwords = Readonly<Partial<Record<AuthUser, string>>>

interface Asking {
  readonly caller: AuthCaller
  readonly baseUrl: string
  readonly passwords: Passwords
  readonly signal: AbortSignal
}

/** Why a request got no usable response. */
interface Silence {
  readonly silence: string
}

/**
 * Reports whether auth is on and which passwords work. A login costs the member a password hash and
 * a log entry, so the results in `before`, which used the same passwords, are reused as long as no
 * user has changed.
 */
export async function askAbout(
  asking: Asking,
  before: AuthReport | undefined,
): Promise<AuthReport | Silence> {
  const status = await call(asking, { type: 'status' })
  if (status.kind !== 'done') return { silence: status.detail }
  const { isEnabled = false, revision = 0 } = status
  if (!isEnabled) return { isEnabled, revision }
  const isComplete = before?.root !== undefined || asking.passwords.root === undefined
  if (before?.isEnabled === true && before.revision === revision && isComplete) return before
  const [operator, root] = await Promise.all([tryOperator(asking), tryRoot(asking)])
  if (typeof operator === 'object') return operator
  if (typeof root === 'object') return root
  return { isEnabled, revision, ...defined({ operator, root }) }
}

async function tryRoot(asking: Asking): Promise<AuthReport['root'] | Silence> {
  if (asking.passwords.root === undefined) return undefined
  const answer = await login(asking, 'root')
  if (answer.kind === 'done') return 'accepted'
  if (reasonOf(answer) === 'wrongPassword') return 'rejected'
  return reasonOf(answer) === 'noPassword' ? 'noPassword' : { silence: answer.detail }
}

async function tryOperator(asking: Asking): Promise<AuthReport['operator'] | Silence> {
  if (asking.passwords.operator === undefined) return undefined
  const answer = await login(asking, 'operator')
  if (answer.kind !== 'done') {
    return reasonOf(answer) === undefined ? { silence: answer.detail } : 'rejected'
  }
  const user = await call(asking, { type: 'getUser', user: OPERATOR_USER }, answer.token)
  if (user.kind !== 'done') return { silence: user.detail }
  return user.roles?.includes(ROOT_USER) === true ? 'accepted' : 'rejected'
}

/** Returns undefined on success, and otherwise why the change failed or its outcome is unknown. */
export async function changeAuth(action: AuthAction, asking: Asking): Promise<string | undefined> {
  for (const [request, harmless] of requestsOf(action, asking.passwords)) {
    // Log in for each request, because changing a user may invalidate earlier tokens.
    const session = action.as === undefined ? undefined : await login(asking, action.as)
    if (session !== undefined && session.kind !== 'done') return session.detail
    const answer = await call(asking, request, session?.token)
    const isDone = harmless !== undefined && reasonOf(answer) === harmless
    if (answer.kind !== 'done' && !isDone) return answer.detail
  }
  return undefined
}

/** Returns the requests in order, each with the rejection that means it was already done. */
function requestsOf(
  { change, as }: AuthAction,
  passwords: Passwords,
): readonly (readonly [AuthRequest, AuthRefusal?])[] {
  const of = (user: AuthUser) => ({ user: USER_NAMES[user], password: passwordOf(passwords, user) })
  // If a password is set but does not work, the change must fail, or every reconcile would set it
  // again.
  const verified = (user: AuthUser) =>
    as === undefined ? [] : [[{ type: 'login', ...of(user) }] as const]
  switch (change.type) {
    case 'putUser': {
      // The user is recreated, because one that was created without a password can never get one.
      const user = USER_NAMES[change.user]
      return [
        [{ type: 'addRole', role: ROOT_USER }, 'exists'],
        [{ type: 'deleteUser', user }, 'noUser'],
        [{ type: 'addUser', ...of(change.user) }],
        [{ type: 'grantRole', user, role: ROOT_USER }],
        ...verified(change.user),
      ]
    }
    case 'setRootPassword':
      return [[{ type: 'setPassword', ...of('root') }], ...verified('root')]
    case 'deleteOperator':
      return [[{ type: 'deleteUser', user: OPERATOR_USER }, 'noUser']]
    case 'enable':
    case 'disable':
      return [[{ type: change.type }]]
    default:
      return unreachable(change)
  }
}

export function passwordOf(passwords: Passwords, user: AuthUser): string {
  const password = passwords[user]
  invariant(password !== undefined, 'a plan needs a password that was not observed', { user })
  return password
}

function login(asking: Asking, user: AuthUser): Promise<AuthAnswer> {
  const password = passwordOf(asking.passwords, user)
  return call(asking, { type: 'login', user: USER_NAMES[user], password })
}

function call(asking: Asking, request: AuthRequest, token?: string): Promise<AuthAnswer> {
  const { caller, baseUrl, signal } = asking
  return caller.call(baseUrl, request, { token, signal })
}

function reasonOf(answer: AuthAnswer): AuthRefusal | undefined {
  return answer.kind === 'refused' ? answer.reason : undefined
}
