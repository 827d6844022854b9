// The users and roles of a cluster, and each user's permissions and tokens. They are part of the
// replicated state, so this module does no I/O, and a change is applied completely or refused.
// Passwords and tokens arrive as hashes, and store/node/auth/ decides when a token expires.

import { Buffer } from 'node:buffer'
import { unreachable } from '../../../../lib/assert.ts'
import { compareBytes, EMPTY_BYTES } from '../../../../lib/bytes.ts'
import { Coverage, isSameRange, isValidRange, type KeyRange } from './permissions.ts'
import {
  type AuthChange,
  type AuthRefusal,
  type AuthState,
  PASSWORD_LEVEL,
  PASSWORD_ROLE,
  type Principal,
  type Role,
  type RoleChange,
  ROOT_NAME,
  type Token,
  type User,
  type UserChange,
} from './records.ts'
import { TokenTable } from './token-table.ts'

export { isValidRange, type KeyRange, type Permission, PERMISSION_TYPES } from './permissions.ts'
export type { AuthChange, AuthRefusal, AuthState, Principal, Token } from './records.ts'
export { COMPACT_ROLE, ROOT_NAME } from './records.ts'
export { TOKENS_MAX, TokenTable } from './token-table.ts'

/** The limit for all users and roles together, because every snapshot has them in its header. */
export const AUTH_BYTES_MAX = 8 * 1024 * 1024
/** A user, role, grant or permission counts this many bytes in addition to its own. */
const RECORD_BYTES = 64
const FIRST_REVISION = 1

/** The effective permissions of one user on keys. */
export interface UserPermissions {
  readonly isRoot: boolean
  readonly read: { covers(range: KeyRange): boolean }
  readonly write: { covers(range: KeyRange): boolean }
}

const EVERY_KEY = { covers: () => true }
const ALL_PERMISSIONS: UserPermissions = { isRoot: true, read: EVERY_KEY, write: EVERY_KEY }
const NO_PERMISSIONS: UserPermissions = {
  isRoot: false,
  read: new Coverage([]),
  write: new Coverage([]),
}

export class AuthStore {
  readonly #users = new Map<string, User>()
  readonly #roles = new Map<string, Role>()
  /** The permissions by a user's list of roles. They are computed on first use after a change. */
  readonly #permissionCache = new Map<readonly string[], UserPermissions>()
  #tokens = new TokenTable()
  #isEnabled: boolean
  #revision: number
  #disabledRevision: number
  #bytes = 0

  constructor(state?: AuthState) {
    this.#isEnabled = state?.isEnabled ?? false
    this.#revision = state?.revision ?? FIRST_REVISION
    this.#disabledRevision = state?.disabledRevision ?? 0
    for (const user of state?.users ?? []) this.#put(this.#users, user)
    for (const role of state?.roles ?? []) this.#put(this.#roles, role)
    for (const token of state?.tokens ?? []) this.addToken(token)
  }

  get isEnabled(): boolean {
    return this.#isEnabled
  }

  /** The auth revision, which rises with every change except turning authentication on. */
  get revision(): number {
    return this.#revision
  }

  /** True once anything was changed. Until then, the log and the snapshots contain no auth data. */
  get isUsed(): boolean {
    return this.#revision > FIRST_REVISION
  }

  get users(): ReadonlyMap<string, User> {
    return this.#users
  }

  get roles(): ReadonlyMap<string, Role> {
    return this.#roles
  }

  /** The simple tokens. There are none below feature level 5. */
  get tokens(): Pick<TokenTable, 'size' | 'get' | 'values'> {
    return this.#tokens
  }

  /** A copy that later changes do not affect, or undefined if nothing was ever changed. */
  get state(): AuthState | undefined {
    if (!this.isUsed) return undefined
    return {
      isEnabled: this.#isEnabled,
      revision: this.#revision,
      disabledRevision: this.#disabledRevision,
      users: [...this.#users.values()],
      roles: [...this.#roles.values()],
      tokens: [...this.#tokens.values()],
    }
  }

  /**
   * Returns true if the user was deleted, the password was changed or authentication was turned off
   * since the caller's login.
   */
  isVoid({ user, revision }: Principal): boolean {
    if (revision === 0) return false
    const passwordRevision = this.#users.get(user)?.passwordRevision ?? Infinity
    return revision < passwordRevision || revision < this.#disabledRevision
  }

  /** An unknown user has no permissions. */
  permissionsOf(name: string): UserPermissions {
    const roles = this.#users.get(name)?.roles
    if (roles === undefined) return NO_PERMISSIONS
    let permissions = this.#permissionCache.get(roles)
    if (permissions === undefined)
      this.#permissionCache.set(roles, (permissions = this.#permissionsOfRoles(roles)))
    return permissions
  }

  /**
   * Returns the reason if the change is refused. It keeps no reference to the bytes of `change`.
   * `level` is the cluster's feature level.
   */
  apply(change: AuthChange, level = 0): AuthRefusal | undefined {
    if ('user' in change) {
      const refusal = this.#changeUser(change, level)
      const endsLogins = change.action === 'deleteUser' || change.action === 'changePassword'
      if (endsLogins && refusal === undefined) this.#tokens.deleteOf(change.user)
      return refusal
    }
    if ('role' in change) return this.#changeRole(change)
    return change.action === 'enable' ? this.#enable() : this.#disable()
  }

  addToken(token: Token): void {
    if (this.#users.has(token.caller.user)) this.#tokens.put(token)
  }

  /** Takes the indexes of tokens, skips unknown ones, and returns the tokens that it has renewed. */
  updateTokens(update: Readonly<Record<'renewed' | 'expired', readonly number[]>>): Token[] {
    for (const index of update.expired) this.#tokens.delete(index)
    const renewed = update.renewed.flatMap((index) => this.#tokens.get(index) ?? [])
    for (const token of renewed) this.#tokens.put(token)
    return renewed
  }

  #enable(): AuthRefusal | undefined {
    const root = this.#users.get(ROOT_NAME)
    if (root === undefined) return 'rootUserMissing'
    if (!root.roles.includes(ROOT_NAME)) return 'rootRoleMissing'
    this.#isEnabled = true
    return undefined
  }

  #disable(): undefined {
    if (!this.#isEnabled) return
    this.#isEnabled = false
    this.#tokens = new TokenTable()
    this.#changed()
    this.#disabledRevision = this.#revision
  }

  #changeUser(change: UserChange, level: number): AuthRefusal | undefined {
    const { user: name } = change
    const user = this.#users.get(name)
    if (change.action === 'addUser') {
      if (name === '') return 'userEmpty'
      if (user !== undefined) return 'userExists'
      const { hasNoPassword } = change
      const password = this.#password(hasNoPassword ? EMPTY_BYTES : change.passwordHash)
      return this.#save(this.#users, { name, hasNoPassword, roles: [], ...password })
    }
    if (user === undefined) return 'userNotFound'
    const isProtected = this.#isEnabled && name === ROOT_NAME
    switch (change.action) {
      case 'deleteUser':
        return isProtected ? 'invalidAuthChange' : this.#delete(this.#users, user)
      case 'changePassword': {
        const mayGainOne = level >= PASSWORD_LEVEL && user.roles.includes(PASSWORD_ROLE)
        const hasNoPassword = user.hasNoPassword && !mayGainOne
        const password = this.#password(hasNoPassword ? EMPTY_BYTES : change.passwordHash)
        return this.#save(this.#users, { ...user, hasNoPassword, ...password })
      }
      case 'grantRole':
        // The role root has its permissions even if it was never added.
        if (change.role !== ROOT_NAME && !this.#roles.has(change.role)) return 'roleNotFound'
        if (user.roles.includes(change.role)) return undefined
        return this.#save(this.#users, { ...user, roles: sorted([...user.roles, change.role]) })
      case 'revokeRole':
        if (isProtected && change.role === ROOT_NAME) return 'invalidAuthChange'
        if (!user.roles.includes(change.role)) return 'roleNotGranted'
        return this.#save(this.#users, withoutRole(user, change.role))
      default:
        return unreachable(change)
    }
  }

  #changeRole(change: RoleChange): AuthRefusal | undefined {
    const { role: name } = change
    const role = this.#roles.get(name)
    if ('permission' in change) return this.#changePermission(role, change)
    if (change.action === 'addRole') {
      if (name === '') return 'roleEmpty'
      return role === undefined ? this.#save(this.#roles, { name, permissions: [] }) : 'roleExists'
    }
    if (this.#isEnabled && name === ROOT_NAME) return 'invalidAuthChange'
    if (role === undefined) return 'roleNotFound'
    for (const user of this.#users.values()) {
      if (user.roles.includes(name)) this.#put(this.#users, withoutRole(user, name))
    }
    return this.#delete(this.#roles, role)
  }

  #changePermission(
    role: Role | undefined,
    { action, permission }: Extract<RoleChange, { permission: unknown }>,
  ): AuthRefusal | undefined {
    if (action === 'grantPermission' && !isValidRange(permission)) return 'invalidAuthChange'
    if (role === undefined) return 'roleNotFound'
    const others = role.permissions.filter((other) => !isSameRange(other, permission))
    if (action === 'revokePermission') {
      if (others.length === role.permissions.length) return 'permissionNotGranted'
      return this.#save(this.#roles, { ...role, permissions: others })
    }
    const { type, key, rangeEnd } = permission
    const granted = { type, key: Uint8Array.from(key), rangeEnd: Uint8Array.from(rangeEnd) }
    const permissions = [...others, granted].toSorted((a, b) => compareBytes(a.key, b.key))
    return this.#save(this.#roles, { ...role, permissions })
  }

  #password(hash: Uint8Array): Pick<User, 'passwordHash' | 'passwordRevision'> {
    return { passwordHash: Uint8Array.from(hash), passwordRevision: this.#revision + 1 }
  }

  #save<One extends User | Role>(records: Map<string, One>, one: One): 'authFull' | undefined {
    const addedBytes = bytesOf(one) - bytesOf(records.get(one.name))
    if (addedBytes > 0 && this.#bytes + addedBytes > AUTH_BYTES_MAX) return 'authFull'
    this.#put(records, one)
    this.#changed()
    return undefined
  }

  #put<One extends User | Role>(records: Map<string, One>, one: One): void {
    this.#bytes += bytesOf(one) - bytesOf(records.get(one.name))
    records.set(one.name, one)
  }

  #delete<One extends User | Role>(records: Map<string, One>, one: One): undefined {
    this.#bytes -= bytesOf(one)
    records.delete(one.name)
    this.#changed()
  }

  #changed(): void {
    this.#revision++
    this.#permissionCache.clear()
  }

  #permissionsOfRoles(roles: readonly string[]): UserPermissions {
    if (roles.includes(ROOT_NAME)) return ALL_PERMISSIONS
    const all = roles.flatMap((name) => this.#roles.get(name)?.permissions ?? [])
    return {
      isRoot: false,
      read: new Coverage(all.filter(({ type }) => type !== 'write')),
      write: new Coverage(all.filter(({ type }) => type !== 'read')),
    }
  }
}

/** Sorts names by their bytes, as etcd lists them. */
export function sorted(names: Iterable<string>): string[] {
  return Array.from(names, (name) => ({ name, bytes: Buffer.from(name) }))
    .toSorted((a, b) => compareBytes(a.bytes, b.bytes))
    .map(({ name }) => name)
}

function withoutRole(user: User, role: string): User {
  return { ...user, roles: user.roles.filter((name) => name !== role) }
}

function bytesOf(one: User | Role | undefined): number {
  if (one === undefined) return 0
  const parts =
    'roles' in one
      ? [one.passwordHash.length, ...one.roles.map((name) => Buffer.byteLength(name))]
      : one.permissions.map(({ key, rangeEnd }) => key.length + rangeEnd.length)
  const own = RECORD_BYTES + Buffer.byteLength(one.name)
  return parts.reduce((sum, bytes) => sum + RECORD_BYTES + bytes, own)
}
