// The form of a simple token, and the tokens that were issued below feature level 5. A token is
// sixteen letters, a dot, and the log index of the login. The log has only a digest of the letters.
// Below level 5, tokens are kept in memory, and each member expires a token by its own clock, counted
// from the last use at that member. From level 5 on, they are replicated (token-keeper.ts).

import { hash } from 'node:crypto'
import type { Clock } from '../../../../../lib/clock.ts'
import type { LoginOutcome, LogPosition } from '../../apply/state-machine.ts'
import { type Principal, type Token, TokenTable } from '../../auth/auth-store.ts'

export const TOKEN_LETTERS = 16
const TOKEN = new RegExp(`^([A-Za-z]{${TOKEN_LETTERS}})\\.(\\d{1,16})$`)

/** The time that a comparison of digests takes reveals nothing about the letters. */
export type PresentedToken = Pick<Token, 'index' | 'digest'>

export function digestOf(letters: string): Uint8Array {
  return hash('sha256', letters, 'buffer')
}

/** Returns undefined if the text is not a simple token. */
export function parseToken(text: string): PresentedToken | undefined {
  const [, letters, digits] = TOKEN.exec(text) ?? []
  if (letters === undefined) return undefined
  return { index: Number(digits), digest: hash('sha256', letters, 'base64') }
}

export class LocalTokens {
  readonly #clock: Clock
  readonly #start: LogPosition
  readonly #table = new TokenTable<Token & { usedAtMs: number }>()

  /** `start` is the end of the log at startup. */
  constructor(clock: Clock, start: LogPosition) {
    this.#clock = clock
    this.#start = start
  }

  /**
   * Replaying the log must not bring expired tokens back, so the TTL of a login from before this
   * member started or joined counts from the login's timestamp.
   */
  add({ token, term, timeMs }: LoginOutcome, { isNewcomer = false } = {}): void {
    const start = this.#start
    // A later leader may overwrite an entry of that log with a new login, so terms count too.
    const isPast = term < start.term || (term === start.term && token.index <= start.index)
    const ageMs = isPast || isNewcomer ? Math.max(0, this.#clock.wallMs() - timeMs) : 0
    if (ageMs >= token.ttlSeconds * 1000) return
    // This drops the expired tokens at the front.
    this.unexpired().next()
    this.#table.put({ ...token, usedAtMs: this.#clock.monotonicMs() - ageMs })
  }

  /**
   * Returns the token's caller and restarts its TTL, unless the token is unknown or has expired.
   */
  use({ index, digest }: PresentedToken): Principal | undefined {
    const known = this.#table.get(index)
    const nowMs = this.#clock.monotonicMs()
    if (known?.digest !== digest) return undefined
    if (nowMs - known.usedAtMs >= known.ttlSeconds * 1000) return undefined
    known.usedAtMs = nowMs
    this.#table.put(known)
    return known.caller
  }

  /** Yields the least recently used token first, and forgets the expired ones that it passes. */
  *unexpired(): Generator<Token, void> {
    const nowMs = this.#clock.monotonicMs()
    for (const token of this.#table.values()) {
      if (nowMs - token.usedAtMs < token.ttlSeconds * 1000) yield token
      else this.forget(token.index)
    }
  }

  forget(index: number): void {
    this.#table.delete(index)
  }
}
