// The rows of settings.ts that are about logins, and their bounds.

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
  },
  {
    name: 'auth-token-ttl',
    aliases: [],
    help: 'seconds after which an unused simple token expires',
    fallback: String(TOKEN_TTL_SECONDS_DEFAULT),
    accepted: `1 to ${TOKEN_TTL_SECONDS_MAX}`,
  },
  {
    name: 'bcrypt-cost',
    aliases: [],
    help: 'bcrypt cost of new password hashes; each step doubles the time of a login',
    fallback: String(BCRYPT_COST_DEFAULT),
    accepted: `${BCRYPT_COST_MIN} to ${BCRYPT_COST_MAX}`,
  },
] as const
