// The users that `spec.auth` makes, where their passwords lie, and what can be wrong with the one that a user gives. Pure.

/** Also the name of the role that may do everything. */
export const ROOT_USER = 'root'
/** Has the role root. The operator's certificate has this common name, too. */
export const OPERATOR_USER = 'raftbase-operator'

/** Of the Secret with root's password, as in a Secret of type kubernetes.io/basic-auth. */
export const PASSWORD_KEY = 'password'

/** From this feature level on, members know users. */
export const AUTH_LEVEL = 1

/** The Secret with the operator's own password, and with a fingerprint of the password that it has set for root. */
export function authRecordName(cluster: string): string {
  return `${cluster}-operator-auth`
}

export interface PasswordProblem {
  readonly reason: 'SecretMissing' | 'PasswordMissing' | 'PasswordInvalid'
  readonly message: string
}

/**
 * What the record says of root's password. `none`: the operator has not seen it work yet. `changing`: the operator is setting
 * another one. `same`, `other`: the one that it set last is the one in the user's Secret, or is not.
 */
export type RootRecord = 'none' | 'changing' | 'same' | 'other'

/** `begun`: a new password for the operator, nothing of root. `applied`: root has the Secret's password. `ended`: empty. */
export type RecordState = 'begun' | 'changing' | 'applied' | 'ended'
