// Users, roles and the changes to them, as data. Records are immutable, so that a snapshot can keep
// references to them.

import type { Permission } from './permissions.ts'

/**
 * The user that must exist before authentication is turned on, and the role that may do anything.
 */
export const ROOT_NAME = 'root'

/** The role with this name lets its users compact the history. */
export const COMPACT_ROLE = 'raftbase-compact'

/**
 * As in etcd, a user that was created without a password ignores a new one. From `PASSWORD_LEVEL`
 * on, a user with this role accepts it, and so need not be recreated, which would fail its calls.
 */
export const PASSWORD_ROLE = 'raftbase-password'
export const PASSWORD_LEVEL = 5

export interface User {
  readonly name: string
  /** The bcrypt hash. If it is empty, no password matches. */
  readonly passwordHash: Uint8Array
  /** Such a user can authenticate only with a certificate. */
  readonly hasNoPassword: boolean
  /**
   * The auth revision at which the user was added or the password changed. Older logins are
   * invalid.
   */
  readonly passwordRevision: number
  /** Sorted. */
  readonly roles: readonly string[]
}

export interface Role {
  readonly name: string
  /** Sorted by key. */
  readonly permissions: readonly Permission[]
}

/** A simple token, without its secret letters. */
export interface Token {
  /** The log index of the login. */
  readonly index: number
  /** SHA-256 of the letters, in base64. */
  readonly digest: string
  readonly caller: Principal
  readonly ttlSeconds: number
}

export interface AuthState {
  readonly isEnabled: boolean
  readonly revision: number
  /** The auth revision at which authentication was last turned off. Older logins are invalid. */
  readonly disabledRevision: number
  /**
   * Users and roles are in the order in which they were added, which is the same on all members.
   */
  readonly users: readonly User[]
  readonly roles: readonly Role[]
  /** The least recently renewed comes first. Each belongs to one of `users`. */
  readonly tokens?: readonly Token[]
}

/** The identity that makes a request. */
export interface Principal {
  readonly user: string
  /** The auth revision at which the password was checked; 0 for a certificate. */
  readonly revision: number
  /**
   * If true, access to keys is refused at any later auth revision. This is etcd's rule for a JWT.
   */
  readonly isPinned?: boolean
  /** True if the caller is the member itself, which may do anything. */
  readonly isOwn?: boolean
  /** The index of the simple token that the caller presented. It is not logged. */
  readonly tokenIndex?: number
}

export type UserChange =
  | {
      readonly action: 'addUser'
      readonly user: string
      readonly passwordHash: Uint8Array
      readonly hasNoPassword: boolean
    }
  | { readonly action: 'deleteUser'; readonly user: string }
  | { readonly action: 'changePassword'; readonly user: string; readonly passwordHash: Uint8Array }
  | { readonly action: 'grantRole' | 'revokeRole'; readonly user: string; readonly role: string }

export type RoleChange =
  | { readonly action: 'addRole' | 'deleteRole'; readonly role: string }
  | {
      /** The type of a permission that is revoked does not matter. */
      readonly action: 'grantPermission' | 'revokePermission'
      readonly role: string
      readonly permission: Permission
    }

export type AuthChange = { readonly action: 'enable' | 'disable' } | UserChange | RoleChange

export type AuthRefusal =
  // These reasons refuse a caller.
  | 'userEmpty'
  | 'invalidToken'
  | 'authFailed'
  | 'noPassword'
  | 'oldRevision'
  | 'permissionDenied'
  | 'authNotEnabled'
  /** This member has no private key for tokens. */
  | 'cannotSign'
  // These reasons refuse a change.
  | 'rootUserMissing'
  | 'rootRoleMissing'
  | 'userExists'
  | 'userNotFound'
  | 'roleEmpty'
  | 'roleExists'
  | 'roleNotFound'
  | 'roleNotGranted'
  | 'permissionNotGranted'
  | 'invalidAuthChange'
  /** Users and roles have reached their size limit. */
  | 'authFull'
