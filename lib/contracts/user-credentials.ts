// The Secret of a declared user, which the operator writes and a program mounts as a directory.

export const CREDENTIALS_VARIABLE = 'RAFTBASE_CREDENTIALS'

/** The keys of the Secret, and thus the names of the files. */
export const CREDENTIAL_FILES = {
  /** The client URLs, separated by commas. */
  endpoints: 'endpoints',
  ca: 'ca.crt',
  cert: 'tls.crt',
  key: 'tls.key',
  /** The user's name, which is also the common name of the certificate. */
  user: 'user',
} as const

/**
 * These keys are named as in a kubernetes.io/basic-auth Secret. They are for other clients, because
 * the library logs in with the certificate.
 */
export const LOGIN_FILES = { username: 'username', password: 'password' } as const

/**
 * The instance IDs of a user's programs begin with this text. A user's name has no dot, so the text
 * of one user never begins with that of another.
 */
export function instanceScopeOf(user: string): string {
  return `${user}.`
}

/** Each user may read and write the records of its own instances, and sees no others. */
export function instancePrefixOf(user: string): string {
  return `instance/${instanceScopeOf(user)}`
}
