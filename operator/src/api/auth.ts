// The users that `spec.auth` creates, where their passwords are stored, and what can be wrong with
// a user-provided password.

/** This is also the name of the role that has all permissions. */
export const ROOT_USER = 'root'
/** This user has the root role. It is also the common name of the operator's certificate. */
export const OPERATOR_USER = 'raftbase-operator'

/** The key of the root password in the user's Secret, as in a kubernetes.io/basic-auth Secret. */
export const PASSWORD_KEY = 'password'

/** Members support auth from this feature level on. */
export const AUTH_LEVEL = 1

/**
 * Names the Secret that holds the operator's own password and a fingerprint of the root password
 * that it set.
 */
export function authRecordName(cluster: string): string {
  return `${cluster}-operator-auth`
}

export interface PasswordProblem {
  readonly reason: 'SecretMissing' | 'PasswordMissing' | 'PasswordInvalid'
  readonly message: string
}

/**
 * The recorded state of the root password:
 *
 * - `none`: the operator has not verified one yet.
 * - `changing`: the operator is setting a new one.
 * - `same`: the last one that it set matches the user's Secret.
 * - `other`: the last one that it set differs from the user's Secret.
 */
export type RootRecord = 'none' | 'changing' | 'same' | 'other'

/**
 * A change to the record. `begun` stores a new operator password and nothing about root.
 * `applied` records that root has the Secret's password. `ended` empties the record.
 */
export type RecordState = 'begun' | 'changing' | 'applied' | 'ended'
