// Validates the options with which a program logs in.

import type { Account } from '../client/login.ts'
import { checkArgument, type Validator, type Validators, NAME } from './options.ts'

export interface LoginOptions {
  /**
   * The user to log in as when authentication is enabled. Without one, a client authenticates with
   * its certificate. A call that the user's roles do not allow rejects with PERMISSION_DENIED.
   */
  readonly user?: string | undefined
  /** The password of `user`. */
  readonly password?: string | undefined
}

export const LOGIN_VALIDATORS: Validators<LoginOptions> = {
  user: NAME,
  password: { accepted: 'text', isValid: (value) => typeof value === 'string' },
}

/** Returns undefined without a user. Throws INVALID_ARGUMENT unless both or neither are given. */
export function accountOf(call: string, { user, password }: LoginOptions): Account | undefined {
  if (user === undefined && password === undefined) return undefined
  checkArgument(call, 'user', user, beside('password', LOGIN_VALIDATORS.user))
  checkArgument(call, 'password', password, beside('user', LOGIN_VALIDATORS.password))
  return { name: user!, password: password! }
}

function beside(other: string, { accepted, isValid }: Validator): Validator {
  return { accepted: `${accepted}, together with ${other}`, isValid }
}
