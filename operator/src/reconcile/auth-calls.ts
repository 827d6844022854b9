// What the operator asks a member about users: whether auth is on and which passwords it takes, and the changes of a plan. Each
// change can be repeated from its beginning, wherever it was cut off. A refusal is an answer, not an error.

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

/** Why a question has no answer. */
interface Silence {
  readonly silence: string
}

/**
 * A login costs the member a hash and an entry of its log. So the logins of `before`, which were made with the same passwords,
 * count as long as no user has changed.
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

/** Why it did not happen, or why that is not known; undefined when it did. */
export async function changeAuth(action: AuthAction, asking: Asking): Promise<string | undefined> {
  for (const [request, harmless] of requestsOf(action, asking.passwords)) {
    // A change of a user may end the tokens given out before it.
    const session = action.as === undefined ? undefined : await login(asking, action.as)
    if (session !== undefined && session.kind !== 'done') return session.detail
    const answer = await call(asking, request, session?.token)
    const isDone = harmless !== undefined && reasonOf(answer) === harmless
    if (answer.kind !== 'done' && !isDone) return answer.detail
  }
  return undefined
}

/** In order, each with the refusal that says that it was done before. */
function requestsOf(
  { change, as }: AuthAction,
  passwords: Passwords,
): readonly (readonly [AuthRequest, AuthRefusal?])[] {
  const of = (user: AuthUser) => ({ user: USER_NAMES[user], password: passwordOf(passwords, user) })
  // A password that is set and not taken must end as a refusal, or each pass would set it again.
  const verified = (user: AuthUser) =>
    as === undefined ? [] : [[{ type: 'login', ...of(user) }] as const]
  switch (change.type) {
    case 'putUser': {
      // Made anew, because a user who was made without a password never gets one.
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
