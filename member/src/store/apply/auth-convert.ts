// Converts callers, auth changes and the auth state to and from their messages in the log and in
// snapshots.

import { Buffer } from 'node:buffer'
import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import {
  type AuthChange,
  type AuthState,
  type Principal,
  type Permission,
  PERMISSION_TYPES,
  type Token,
} from '../auth/auth-store.ts'
import type * as etcd from '../../wire/auth.gen.ts'
import type * as wire from '../../wire/request.gen.ts'
import type * as stored from '../../wire/state.gen.ts'
import type { Login } from './operations.ts'

/** The actions are in the order of their numbers in request.proto. */
const ACTIONS = [
  'enable',
  'disable',
  'addUser',
  'deleteUser',
  'changePassword',
  'grantRole',
  'revokeRole',
  'addRole',
  'deleteRole',
  'grantPermission',
  'revokePermission',
] as const satisfies readonly AuthChange['action'][]

export function fromCaller({ user, revision, isPinned, isOwn }: Principal): wire.Principal {
  return { user, revision, isPinned: isPinned === true, isOwn: isOwn === true }
}

/** Returns the token of the login in the entry at `entryIndex`. */
export function tokenOf(login: Login, { user, revision }: Principal, entryIndex: number): Token {
  const index = login.tokenIndex || entryIndex
  const digest = Buffer.from(login.digest).toString('base64')
  const caller = { user, revision, tokenIndex: index }
  return { index, digest, caller, ttlSeconds: login.ttlSeconds }
}

export function fromPermission({ type, key, rangeEnd }: Permission): etcd.Permission {
  return { permType: PERMISSION_TYPES.indexOf(type), key, rangeEnd }
}

/** Returns undefined for a type that this version does not know. */
export function toPermission({ permType, key, rangeEnd }: etcd.Permission): Permission | undefined {
  const type = PERMISSION_TYPES[permType]
  return type === undefined ? undefined : { type, key, rangeEnd }
}

export function fromAuthChange(change: AuthChange): wire.AuthChange {
  return {
    action: ACTIONS.indexOf(change.action),
    user: 'user' in change ? change.user : '',
    role: 'role' in change ? change.role : '',
    passwordHash: 'passwordHash' in change ? change.passwordHash : EMPTY_BYTES,
    hasNoPassword: 'hasNoPassword' in change && change.hasNoPassword,
    permission: 'permission' in change ? fromPermission(change.permission) : undefined,
  }
}

/** Returns undefined for a change that this version does not know. */
export function toAuthChange(change: wire.AuthChange): AuthChange | undefined {
  const { user, role, passwordHash, hasNoPassword } = change
  const action = ACTIONS[change.action]
  switch (action) {
    case 'enable':
    case 'disable':
      return { action }
    case 'addUser':
      return { action, user, passwordHash, hasNoPassword }
    case 'deleteUser':
      return { action, user }
    case 'changePassword':
      return { action, user, passwordHash }
    case 'grantRole':
    case 'revokeRole':
      return { action, user, role }
    case 'addRole':
    case 'deleteRole':
      return { action, role }
    case 'grantPermission':
    case 'revokePermission': {
      const permission = change.permission && toPermission(change.permission)
      return permission && { action, role, permission }
    }
    default:
      return undefined
  }
}

export function fromAuthState(state: AuthState): stored.AuthState {
  const roles = state.roles.map(({ name, permissions }) => ({
    name,
    permissions: permissions.map(fromPermission),
  }))
  const positions = new Map(state.users.map(({ name }, position) => [name, position]))
  const tokens = (state.tokens ?? []).map(({ index, digest, caller, ttlSeconds }) => {
    const { user, revision } = caller
    return { index, digest, user: positions.get(user)!, revision, ttlSeconds }
  })
  return { ...state, roles, tokens }
}

/**
 * Copies the bytes, because they are views into the whole header of a snapshot. A permission of an
 * unknown type grants nothing, and neither does the token of an unknown user.
 */
export function toAuthState(state: stored.AuthState): AuthState {
  const users = state.users.map((user) => ({
    ...user,
    passwordHash: Uint8Array.from(user.passwordHash),
  }))
  const roles = state.roles.map(({ name, permissions }) => ({
    name,
    permissions: permissions.flatMap(({ permType, key, rangeEnd }) => {
      const copy = { permType, key: Uint8Array.from(key), rangeEnd: Uint8Array.from(rangeEnd) }
      return toPermission(copy) ?? []
    }),
  }))
  const tokens = state.tokens.map(({ index, digest, user, revision, ttlSeconds }) => {
    const caller = { user: users[user]?.name ?? '', revision, tokenIndex: index }
    return { index, digest, caller, ttlSeconds }
  })
  return { ...state, users, roles, tokens }
}
