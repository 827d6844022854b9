// Compares the declared users with those that the members report, and derives the changes.
//
// A user is the operator's if it has its role, which is created before it and deleted after it.
// So a user that a person has created is never changed, wherever the operator was interrupted:
//
//   role     user                         declared                  not declared
//   absent   absent                       create both               -
//   absent   exists                       a clash                   -
//   exists   absent                       create the user           delete the role
//   exists   has that role, or no role    correct both              delete both
//   exists   has only other roles         a clash; delete the role  delete the role

import { ROOT_USER } from '../../api/auth.ts'
import type { RaftCluster } from '../../api/raft-cluster.ts'
import {
  COMPACT_ROLE,
  type DeclaredUser,
  declaredUsers,
  type Grant,
  grantsOf,
  PASSWORD_LEVEL,
  PASSWORD_ROLE,
  USER_ROLE_PREFIX,
  type UserChange,
} from '../../api/users.ts'
import type { ManagedRole, UsersReport } from '../observed.ts'

export interface UserDifference {
  readonly name: string
  /** True if the name is declared, but belongs to a user that the operator did not create. */
  readonly isClash: boolean
  readonly changes: readonly UserChange[]
}

/** Lists the users that are not as declared. Those to delete come first, as the most urgent. */
export function userDifferences(
  cluster: RaftCluster,
  report: UsersReport,
): readonly UserDifference[] {
  const { names, managed } = report
  const declared = declaredUsers(cluster)
  const removed = managed
    .filter(({ user }) => !declared.some(({ name }) => name === user))
    .map((role) => ({ name: role.user, isClash: false, changes: removalOf(role) }))
  const present = declared.map((user) => {
    const { name } = user
    const role = managed.find((one) => one.user === name)
    const isClash = names.includes(name) && !hasOwnUser(role)
    if (!isClash) return { name, isClash, changes: correctionOf(user, role, report) }
    return { name, isClash, changes: role === undefined ? [] : removalOf(role) }
  })
  return [...removed, ...present].filter(({ isClash, changes }) => isClash || changes.length > 0)
}

function hasOwnUser(role: ManagedRole | undefined): boolean {
  if (role?.roles === undefined) return false
  return role.roles.length === 0 || role.roles.includes(USER_ROLE_PREFIX + role.user)
}

function removalOf(role: ManagedRole): readonly UserChange[] {
  const { user } = role
  return [
    ...(hasOwnUser(role) ? [{ type: 'deleteUser', user } as const] : []),
    { type: 'deleteRole', role: USER_ROLE_PREFIX + user },
  ]
}

/** Grants precede revocations, so that a key which both the old and the new spec allow never fails. */
function correctionOf(
  declared: DeclaredUser,
  known: ManagedRole | undefined,
  report: UsersReport,
): UserChange[] {
  const { name: user } = declared
  const role = USER_ROLE_PREFIX + user
  const [wanted, granted] = [byRange(grantsOf(declared)), byRange(known?.grants ?? [])]
  const changes: UserChange[] = []
  if (known === undefined) changes.push({ type: 'addRole', role })
  if (known?.roles === undefined) {
    changes.push({ type: declared.password ? 'addPasswordUser' : 'addCertificateUser', user })
  }
  const [roles, held] = [rolesOf(declared), known?.roles ?? []]
  for (const one of roles) {
    if (!held.includes(one)) changes.push({ type: 'grantRole', user, role: one })
  }
  const missing = [...wanted].filter(([range, { access }]) => granted.get(range)?.access !== access)
  // A grant to read may replace one to write, so it also counts as a revocation.
  for (const access of ['readWrite', 'read']) {
    for (const [, grant] of missing)
      if (grant.access === access) changes.push({ type: 'grant', role, grant })
  }
  for (const [range, grant] of granted) {
    if (!wanted.has(range)) changes.push({ type: 'revoke', role, grant })
  }
  for (const other of held.filter((one) => !roles.includes(one))) {
    if (other === PASSWORD_ROLE) changes.push({ type: 'clearPassword', user })
    changes.push({ type: 'revokeRole', user, role: other })
  }
  const result = report.passwords?.get(user)
  const canGainOne = (report.featureLevel ?? 0) >= PASSWORD_LEVEL
  if (result === 'rejected' || (result === 'noPassword' && canGainOne)) {
    changes.push({ type: 'putPassword', user })
  }
  return changes
}

/**
 * The user's own role comes first, because it marks the user as the operator's. `PASSWORD_ROLE` is
 * granted before a password is set and revoked after it is cleared, so it tells who may have one.
 */
function rolesOf({ name, password, compact, admin }: DeclaredUser): readonly string[] {
  return [
    USER_ROLE_PREFIX + name,
    ...(password === undefined ? [] : [PASSWORD_ROLE]),
    ...(compact === true ? [COMPACT_ROLE] : []),
    ...(admin === true ? [ROOT_USER] : []),
  ]
}

function byRange(grants: readonly Grant[]): ReadonlyMap<string, Grant> {
  return new Map(
    grants.map((grant) => [`${grant.key.length} ${grant.key}${grant.rangeEnd}`, grant]),
  )
}
