// The rows of settings.ts that are about logins, and their bounds.

import { count } from './setting-row.ts'

export const TOKEN_TTL_SECONDS_DEFAULT = 300
/** Ten years. */
export const TOKEN_TTL_SECONDS_MAX = 315_360_000
/** As in etcd. */
export const BCRYPT_COST_DEFAULT = 10
export const BCRYPT_COST_MIN = 4
export const BCRYPT_COST_MAX = 31

export const AUTH_SETTINGS = [
  {
    name: 'auth-token',
    aliases: [],
    help: 'type of token issued at login',
    fallback: 'simple',
    accepted: 'simple, or jwt,sign-method=METHOD,priv-key=FILE[,pub-key=FILE][,ttl=5m]',
    embedded: 'text',
  },
  {
    name: 'auth-token-ttl',
    aliases: [],
    help: 'seconds after which an unused simple token expires',
    ...count(TOKEN_TTL_SECONDS_DEFAULT, { min: 1, max: TOKEN_TTL_SECONDS_MAX }),
    field: 'config.auth.tokenTtlSeconds',
  },
  {
    name: 'bcrypt-cost',
    aliases: [],
    help: 'bcrypt cost of new password hashes; each step doubles the time of a login',
    ...count(BCRYPT_COST_DEFAULT, { min: BCRYPT_COST_MIN, max: BCRYPT_COST_MAX }),
    field: 'config.auth.bcryptCost',
  },
] as const
