// Logins of a simulated member: a password is its own hash, and tokens differ by their log index
// alone.

import type { LoginOptions } from '../../store/node/auth-node.ts'

export const SIM_LOGINS: LoginOptions = {
  passwords: {
    hash: async (password) => Buffer.from(password),
    matches: async (password, hash) => hash !== undefined && Buffer.from(password).equals(hash),
  },
  signedTokens: undefined,
  tokenTtlSeconds: 10,
  randomLetters: (count) => 'a'.repeat(count),
}
