// Assembles what a member needs for logins. The JWT code is loaded only if it is configured, and
// bcrypt only for the first password.

import { systemClock, systemTimers } from '../../../../lib/clock.ts'
import { randomLetters } from '../../../../lib/prng.ts'
import type { LoginOptions, SignedTokens } from '../../store/node/auth-node.ts'
import type { AuthConfig, JwtConfig } from '../../config/auth-config.ts'
import { BcryptPasswords } from './passwords.ts'

export interface Logins extends LoginOptions {
  close(): Promise<void>
}

/** Rejects with CONFIG_INVALID. */
export async function openLogins(config: AuthConfig): Promise<Logins> {
  const { jwt, tokenTtlSeconds, bcryptCost: cost } = config
  const signedTokens = jwt === undefined ? undefined : await openJwt(jwt)
  const passwords = new BcryptPasswords({ cost, timers: systemTimers })
  return { passwords, signedTokens, tokenTtlSeconds, randomLetters, close: () => passwords.close() }
}

async function openJwt(config: JwtConfig): Promise<SignedTokens> {
  const [{ Jwt }, { readJwtKey }] = await Promise.all([import('./jwt.ts'), import('./jwt-key.ts')])
  return new Jwt({ ...config, key: readJwtKey(config), clock: systemClock })
}
