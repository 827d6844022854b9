// The simple tokens that this member knows. A token is sixteen letters, a dot, and the log index of
// the login. The log has only a digest of the letters. Tokens are kept in memory, and each member
// expires a token by its own clock, counted from the last use at that member.

import { Buffer } from 'node:buffer'
import { hash } from 'node:crypto'
import type { Clock } from '../../../../../lib/clock.ts'
import type { ApplyOutcome, LogPosition } from '../../apply/state-machine.ts'
import type { Principal } from '../../auth/auth-store.ts'

export const TOKEN_LETTERS = 16
const TOKEN = new RegExp(`^([A-Za-z]{${TOKEN_LETTERS}})\\.(\\d{1,16})$`)
/**
 * Beyond this limit the least recently used token is evicted, and its client logs in again. A user
 * that holds half of all tokens loses one of its own.
 */
export const TOKENS_MAX = 100_000

interface TokenRecord {
  readonly caller: Principal
  readonly digest: string
  readonly ttlMs: number
  usedAtMs: number
}

export function digestOf(letters: string): Uint8Array {
  return hash('sha256', letters, 'buffer')
}

export class SimpleTokens {
  readonly #clock: Clock
  readonly #start: LogPosition
  /** The tokens by log index. The most recently used one comes last. */
  readonly #known = new Map<number, TokenRecord>()
  /** The indexes of each user's tokens, in the same order. */
  readonly #byUser = new Map<string, Set<number>>()

  /**
   * `start` is the end of the log at startup. Replaying the log up to there must not bring expired
   * tokens back.
   */
  constructor(clock: Clock, start: LogPosition) {
    this.#clock = clock
    this.#start = start
  }

  add(login: Extract<ApplyOutcome, { type: 'login' }>): void {
    const { index, term, caller, ttlSeconds } = login
    // A later leader may overwrite an entry of that log with a new login, so terms count too.
    if (term < this.#start.term || (term === this.#start.term && index <= this.#start.index)) return
    const nowMs = this.#clock.monotonicMs()
    const own = this.#byUser.get(caller.user)
    if (this.#known.size >= TOKENS_MAX && own !== undefined && own.size >= TOKENS_MAX / 2) {
      this.#forget(own.values().next().value!)
    }
    for (const [oldest, { usedAtMs, ttlMs }] of this.#known) {
      if (this.#known.size < TOKENS_MAX && nowMs - usedAtMs < ttlMs) break
      this.#forget(oldest)
    }
    const digest = Buffer.from(login.digest).toString('hex')
    this.#remember(index, { caller, digest, ttlMs: ttlSeconds * 1000, usedAtMs: nowMs })
  }

  /**
   * Returns the token's caller and restarts its TTL, unless the token is unknown or has expired.
   */
  use(token: string): Principal | undefined {
    const [, letters, digits] = TOKEN.exec(token) ?? []
    const index = Number(digits)
    const known = this.#known.get(index)
    // The time that a comparison of digests takes reveals nothing about the letters.
    if (known === undefined || known.digest !== hash('sha256', letters!, 'hex')) return undefined
    const nowMs = this.#clock.monotonicMs()
    this.#forget(index)
    if (nowMs - known.usedAtMs >= known.ttlMs) return undefined
    known.usedAtMs = nowMs
    this.#remember(index, known)
    return known.caller
  }

  #remember(index: number, known: TokenRecord): void {
    const { user } = known.caller
    this.#known.set(index, known)
    this.#byUser.set(user, (this.#byUser.get(user) ?? new Set<number>()).add(index))
  }

  #forget(index: number): void {
    const { user } = this.#known.get(index)!.caller
    const own = this.#byUser.get(user)!
    this.#known.delete(index)
    own.delete(index)
    if (own.size === 0) this.#byUser.delete(user)
  }
}
