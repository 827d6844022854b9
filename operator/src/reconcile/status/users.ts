// Derives `status.users`, the condition UsersReady and the notices about users.

import { defined } from '../../../../lib/defined.ts'
import { leafName } from '../../api/certificates.ts'
import type { FindingOf, ReasonOf } from '../../api/conditions.ts'
import type { Notice, UserStatus } from '../../api/crd-types.gen.ts'
import {
  ACCEPT_SECRETS_ANNOTATION,
  COMPACT_LEVEL,
  type DeclaredUser,
  declaredUsers,
  issuerNameOf,
  managesUsers,
  PASSWORD_LEVEL,
  secretKeyOf,
  sharedUserOf,
  USER_ROLE_PREFIX,
} from '../../api/users.ts'
import type { UserDifference } from '../facts/users.ts'
import type { UserSecretFacts } from '../observed.ts'
import { isOpenAgainstSpec } from '../steps/auth.ts'
import {
  differencesOf,
  formerSecrets,
  hasOwnCa,
  recordedExpiryOf,
  usersWithSecrets,
  type UserWithSecret,
  writeOf,
} from '../steps/declared-users.ts'
import type { Model } from '../steps/model.ts'
import { areLeavesProvided } from '../tls/tls-views.ts'

interface UserState {
  readonly reason: ReasonOf<'UsersReady'>
  readonly message?: string
}

const APPLIED: UserState = { reason: 'UsersApplied' }
const NAMED_MAX = 3

/** The list is also the record of the Secrets, which is stored before any of them is created. */
export function userStatuses(model: Model): readonly (UserStatus & UserState)[] {
  const differences = differencesOf(model)
  const owners = usersWithSecrets(model)
  const declared = declaredUsers(model.cluster).map((user) => {
    const { name, secret } = user
    const owner = owners.find((one) => one.name === name)
    const ofSecret = secret === undefined ? undefined : secretState(model, secret, owner)
    const ofUser = userState(model, name, differences) ?? loginState(model, user, owner)
    const isSecretFirst = ofUser === undefined || (!isProblem(ofUser) && isProblem(ofSecret))
    const notAfter =
      owner?.barrier?.reason === 'Forbidden'
        ? recordedExpiryOf(model.cluster, owner.secret)
        : owner?.live?.facts.certificate?.notAfter
    return defined({ name, secret, notAfter, ...((isSecretFirst ? ofSecret : ofUser) ?? APPLIED) })
  })
  const former = formerSecrets(model).map(({ secret, live, refusal }) => {
    const pending = {
      reason: 'UsersPending',
      message: `Secret ${secret} is being deleted`,
    } as const
    return { name: live.user ?? '', secret, ...(refusal ? refused(secret, refusal) : pending) }
  })
  return [...declared, ...former]
}

/** Returns undefined once no user is declared, and none is left to delete. */
export function usersReady(model: Model): FindingOf<'UsersReady'> | undefined {
  const { cluster, observed } = model
  if (!managesUsers(cluster)) return undefined
  const type = 'UsersReady'
  const users = userStatuses(model)
  const unready = users.filter(({ reason }) => reason !== 'UsersApplied')
  const differences = differencesOf(model)
  const isChanging = differences?.some(({ changes }) => changes.length > 0) === true
  const { refusal } = observed.auth ?? {}
  if (isChanging && refusal !== undefined) {
    const message = `${refusal.what} failed, and is tried again: ${refusal.message}`
    return { type, status: 'False', reason: 'AuthRefused', message }
  }
  const problems = unready.filter(isProblem)
  const [first] = problems
  if (first !== undefined) {
    const messages = problems.slice(0, NAMED_MAX).map(({ name, message }) => `${name}: ${message}`)
    const more = problems.length > NAMED_MAX ? ['status.users lists the others'] : []
    const message = [...messages, ...more].join('; ')
    return { type, status: 'False', reason: first.reason, message }
  }
  if (differences === undefined) return { type, status: 'Unknown', ...unobserved(model) }
  if (isChanging || unready.length > 0) {
    const message = `the users are being applied: ${users.length - unready.length} of ${users.length} are ready`
    return { type, status: 'False', reason: 'UsersPending', message }
  }
  if (users.length === 0) return undefined
  if (isOpenAgainstSpec(model)) {
    const message = 'the users exist, but their permissions are not enforced yet: see AuthReady'
    return { type, status: 'False', reason: 'UsersPending', message }
  }
  const open = observed.auth?.report?.isEnabled
    ? ''
    : ', but no permission is enforced while auth is off'
  const message = `every declared user and its Secret exist${open}`
  return { type, status: 'True', reason: 'UsersApplied', message }
}

function isProblem(state: UserState | undefined): boolean {
  return !['UsersApplied', 'UsersPending', 'Unobserved'].includes(state?.reason ?? 'UsersApplied')
}

function userState(
  model: Model,
  name: string,
  differences: readonly UserDifference[] | undefined,
): UserState | undefined {
  if (differences === undefined) return unobserved(model)
  const difference = differences.find((one) => one.name === name)
  if (difference === undefined) return undefined
  if (!difference.isClash) return { reason: 'UsersPending', message: 'the user is being applied' }
  const entry =
    name === sharedUserOf(model.cluster) ? 'remove it from spec.auth' : 'rename the entry'
  const message = `a user with this name exists without the role ${USER_ROLE_PREFIX}${name}, so the operator does not change it: ${entry}, or delete that user`
  return { reason: 'UserConflict', message }
}

/** Describes a user for which the operator has no change to make. */
function loginState(
  { observed }: Model,
  { name, password, compact, admin }: DeclaredUser,
  owner: UserWithSecret | undefined,
): UserState | undefined {
  if (owner?.passwordProblem !== undefined) return owner.passwordProblem
  const { passwords, featureLevel = 0 } = observed.auth?.report?.users ?? {}
  const tooLow = (what: string, level: number): UserState => {
    const message = `${what} needs feature level ${level}, and the cluster is at ${featureLevel}: set spec.version to 0.8.0 or later, and wait for the rollback window to close`
    return { reason: 'FeatureLevelTooLow', message }
  }
  const result = passwords?.get(name)
  if (result === 'noPassword') return tooLow('a password for a user that had none', PASSWORD_LEVEL)
  if (compact && !admin && featureLevel < COMPACT_LEVEL) return tooLow('compact', COMPACT_LEVEL)
  if (password === undefined || result === 'accepted') return undefined
  const silence = observed.auth?.silence ? ` (${observed.auth.silence})` : ''
  return { reason: 'UsersPending', message: `the password is not verified yet${silence}` }
}

function unobserved({ cluster, observed: { auth } }: Model) {
  const isLockedOut = auth?.report !== undefined
  const remedy = cluster.spec.auth?.enabled ? 'see AuthReady' : 'set spec.auth.enabled'
  const message = isLockedOut
    ? `auth is on, and the operator cannot log in: ${remedy}`
    : `no leader at feature level 1 or later has reported its users${auth?.silence ? ` (${auth.silence})` : ''}`
  return { reason: 'Unobserved', message } as const
}

function secretState(
  model: Model,
  secret: string,
  owner: UserWithSecret | undefined,
): UserState | undefined {
  if (areLeavesProvided(model)) {
    const message =
      'the operator has no CA, because spec.tls provides the certificates of the members: give it a CA, or ' +
      "issue a certificate with the user's name as its common name yourself"
    return { reason: 'NoCA', message }
  }
  if (owner?.barrier?.reason === 'SecretNotAccepted') {
    const { namespace } = secretKeyOf(secret)
    const message = `namespace ${namespace} does not exist, or has not agreed to Secrets from this cluster: add ${issuerNameOf(model.cluster)} to its annotation ${ACCEPT_SECRETS_ANNOTATION}`
    return { reason: 'SecretNotAccepted', message }
  }
  if (owner?.barrier !== undefined)
    return refused(secret, { ...owner.barrier, reason: 'Forbidden' })
  if (owner === undefined || owner.live?.isOurs === false) {
    const message = `Secret ${secret} is not this user's, and stays as it is: choose another secret.name, or delete it`
    return { reason: 'SecretConflict', message }
  }
  if (hasOwnCa(model) && owner.live !== undefined && writeOf(model, owner) === undefined)
    return undefined
  if (owner.refusal !== undefined) return refused(secret, owner.refusal)
  return { reason: 'UsersPending', message: `Secret ${secret} is being written` }
}

function refused(
  secret: string,
  { reason, detail }: Omit<NonNullable<UserSecretFacts['refusal']>, 'isRecent'>,
): UserState {
  const { namespace } = secretKeyOf(secret)
  const message =
    reason === 'Forbidden'
      ? `the operator may not manage Secret ${secret} (${detail}): add ${namespace} to rbac.secrets.namespaces of its chart`
      : `the API server refuses Secret ${secret}, which is tried again: ${detail}`
  return { reason, message }
}

export function userNotices(model: Model): readonly Notice[] {
  return [...sharedUserNotice(model), ...overlapNotice(model)]
}

/** The operator issues the shared certificate for every cluster, but nothing makes it a user. */
function sharedUserNotice(model: Model): readonly Notice[] {
  const { cluster, observed } = model
  const { auth, tls } = cluster.spec
  const user = sharedUserOf(cluster)
  if (auth?.enabled !== true || tls?.client?.mode !== 'Mutual' || areLeavesProvided(model))
    return []
  if (declaredUsers(cluster).some(({ name }) => name === user)) return []
  const names = observed.auth?.report?.users?.names
  // An election must not end the notice, or its event would be repeated.
  if (names === undefined)
    return cluster.status.notices?.filter(({ reason }) => reason === 'UserMissing') ?? []
  if (names.includes(user)) return []
  const message =
    `the certificate in Secret ${leafName(cluster.metadata.name, 'client')} has no user, so it gives no access to keys: ` +
    'if an application uses it without a password, declare a user in spec.auth.users, or set spec.auth.sharedAccess'
  return [{ reason: 'UserMissing', message }]
}

/** `shop` also covers `shopping`. Equal texts, and `shop` beside `shop-orders`, are intended. */
function overlapNotice({ cluster }: Model): readonly Notice[] {
  const prefixes = (cluster.spec.auth?.users ?? [])
    .flatMap(({ name, permissions = [] }) =>
      permissions.flatMap(({ names = [], keys = [] }) =>
        [...names, ...keys].map((text) => ({ name, text })),
      ),
    )
    .toSorted((left, right) => Number(left.text > right.text) - Number(left.text < right.text))
  for (const [index, short] of prefixes.entries()) {
    for (let next = index + 1; prefixes[next]?.text.startsWith(short.text); next++) {
      const long = prefixes[next]!
      const seam = long.text.slice(short.text.length - 1, short.text.length + 1)
      if (long.name === short.name || !/^[\p{L}\p{N}]{2}$/u.test(seam)) continue
      const message = `${JSON.stringify(short.text)} of user ${short.name} also covers ${JSON.stringify(long.text)} of user ${long.name}: end it with a separator, such as a dash`
      return [{ reason: 'UsersOverlap', message }]
    }
  }
  return []
}
