// Simulates a cluster's users by those of etcd's rules that affect the operator.
// auth.process.test.ts checks the same behaviour on real members.

import type { Grant } from '../../../operator/src/api/users.ts'
import type {
  AuthResponse,
  AuthRefusal,
  AuthRequest,
} from '../../../operator/src/member-client/member-client.ts'

const DONE = { kind: 'done' } as const

export class SimAuth {
  readonly users = new Map<string, { password?: string; isRoot: boolean; roles?: string[] }>()
  readonly roles = new Map<string, readonly Grant[]>()
  isEnabled = false
  loginCount = 0
  /** The users whose logins a `setPassword` has ended, once for each time. */
  readonly loggedOut: string[] = []
  /** The cluster's feature level. */
  level = 0
  #revision = 1
  readonly #tokens = new Map<string, string>()

  /** True if `USER:PASSWORD` is a valid login with the root role. */
  admits(login = ''): boolean {
    const [name = '', ...rest] = login.split(':')
    const user = this.users.get(name)
    return user?.isRoot === true && user.password === rest.join(':')
  }

  /** Returns the widest access that the user's roles give to an ASCII key, if any. */
  accessOf(user: string, key: string): Grant['access'] | undefined {
    const accesses = (this.users.get(user)?.roles ?? [])
      .flatMap((role) => this.roles.get(role) ?? [])
      .filter((grant) => grant.key <= key && (grant.rangeEnd === '\0' || key < grant.rangeEnd))
      .map(({ access }) => access)
    return accesses.includes('readWrite') ? 'readWrite' : accesses[0]
  }

  /** Applies a request as an administrator would with etcdctl. */
  byHand(request: AuthRequest): void {
    const answer = this.#change(request)
    if (answer.kind !== 'done') throw new Error(answer.detail)
  }

  call(request: AuthRequest, token: string | undefined): AuthResponse {
    const { isEnabled } = this
    if (request.type === 'status') return { ...DONE, isEnabled, revision: this.#revision }
    if (request.type === 'login') return this.#login(request.user, request.password)
    const caller = this.users.get(this.#tokens.get(token ?? '') ?? '')
    if (isEnabled && caller === undefined) return refused('invalid auth token')
    if (request.type === 'getUser') {
      const { isRoot = false, roles = [] } = this.users.get(request.user) ?? {}
      return { ...DONE, roles: isRoot ? ['root', ...roles] : roles }
    }
    if (isEnabled && caller?.isRoot !== true) return refused('permission denied')
    if (request.type === 'listUsers') return { ...DONE, users: [...this.users.keys()] }
    if (request.type === 'listRoles') return { ...DONE, roles: [...this.roles.keys()] }
    if (request.type !== 'getRole') return this.#change(request)
    const grants = this.roles.get(request.role)
    return grants === undefined ? refused('role name not found') : { ...DONE, grants }
  }

  #login(name: string, password: string): AuthResponse {
    if (!this.isEnabled) return refused('authentication is not enabled')
    this.loginCount += 1
    const user = this.users.get(name)
    if (user !== undefined && user.password === undefined) return refused('none', 'noPassword')
    if (password === '' || user?.password !== password) return refused('failed', 'wrongPassword')
    const token = `token.${this.loginCount}`
    this.#tokens.set(token, name)
    return { ...DONE, token }
  }

  #change(request: AuthRequest): AuthResponse {
    if (request.type === 'enable') {
      if (this.users.get('root')?.isRoot !== true) return refused('root user does not exist')
      this.isEnabled = true
      return DONE
    }
    const refusal =
      'user' in request ? this.#changeUser(request) : 'role' in request && this.#changeRole(request)
    if (refusal) return refusal
    if (request.type === 'disable') {
      this.isEnabled = false
      this.#tokens.clear()
    }
    this.#revision += 1
    return DONE
  }

  #changeRole(request: Extract<AuthRequest, { role: string }>): AuthResponse | undefined {
    const { role } = request
    const grants = this.roles.get(role)
    if (request.type === 'addRole') {
      if (grants !== undefined) return refused('role name already exists', 'exists')
      this.roles.set(role, [])
    } else if (grants === undefined) return refused('role name not found')
    else if (request.type === 'deleteRole') {
      this.roles.delete(role)
      for (const user of this.users.values())
        user.roles &&= user.roles.filter((one) => one !== role)
    } else if ('grant' in request) {
      const { key, rangeEnd } = request.grant
      const others = grants.filter((one) => one.key !== key || one.rangeEnd !== rangeEnd)
      if (request.type === 'revoke' && others.length === grants.length)
        return refused('not granted')
      this.roles.set(role, request.type === 'grant' ? [...others, request.grant] : others)
    }
    return undefined
  }

  #changeUser(request: Extract<AuthRequest, { user: string }>): AuthResponse | undefined {
    const user = this.users.get(request.user)
    if (request.type === 'addUser' || request.type === 'addCertificateUser') {
      if (user !== undefined) return refused('user name already exists', 'exists')
      const password = 'password' in request ? { password: request.password } : {}
      this.users.set(request.user, { ...password, isRoot: false })
      return undefined
    }
    if (user === undefined) return refused('user name not found', 'noUser')
    if (request.type === 'grantRole') {
      if (request.role === 'root') user.isRoot = true
      else if (!this.roles.has(request.role)) return refused('role name not found')
      else user.roles = [...new Set(user.roles).add(request.role)]
      return undefined
    }
    if (request.type === 'revokeRole') {
      if (request.role === 'root') user.isRoot = false
      else user.roles &&= user.roles.filter((one) => one !== request.role)
      return undefined
    }
    if (request.type === 'setPassword' || request.type === 'clearPassword') {
      const mayGainOne = this.level >= 5 && user.roles?.includes('raftbase-password') === true
      if (user.password !== undefined || mayGainOne)
        user.password = request.type === 'setPassword' ? request.password : ''
      if (this.isEnabled) this.loggedOut.push(request.user)
    } else if (this.isEnabled && request.user === 'root') return refused('invalid auth management')
    else this.users.delete(request.user)
    for (const [token, name] of this.#tokens) if (name === request.user) this.#tokens.delete(token)
    return undefined
  }
}

function refused(detail: string, reason?: AuthRefusal): AuthResponse {
  return { kind: 'refused', detail, ...(reason === undefined ? {} : { reason }) }
}
