// A bounded table of simple tokens. From feature level 5 on, one such table is replicated state: all
// members must evict alike, so another limit or order needs a new feature level.

import type { Token } from './records.ts'

/**
 * Beyond this limit the least recently renewed token is evicted, and its client logs in again. A
 * user that holds half of all tokens loses one of its own.
 */
export const TOKENS_MAX = 100_000

export class TokenTable<One extends Token = Token> {
  /** The tokens by log index. The most recently renewed one comes last. */
  readonly #tokens = new Map<number, One>()
  /** The indexes of each user's tokens, in the same order. */
  readonly #byUser = new Map<string, Set<number>>()

  get size(): number {
    return this.#tokens.size
  }

  get(index: number): One | undefined {
    return this.#tokens.get(index)
  }

  values(): IterableIterator<One> {
    return this.#tokens.values()
  }

  /** Adds the token as the newest. It replaces a token with the same index. */
  put(token: One): void {
    const { index, caller } = token
    this.delete(index)
    const own = this.#byUser.get(caller.user) ?? new Set<number>()
    if (this.size >= TOKENS_MAX) {
      this.delete((own.size >= TOKENS_MAX / 2 ? own : this.#tokens).keys().next().value!)
    }
    this.#tokens.set(index, token)
    this.#byUser.set(caller.user, own.add(index))
  }

  delete(index: number): void {
    const user = this.#tokens.get(index)?.caller.user
    if (user === undefined) return
    const own = this.#byUser.get(user)!
    this.#tokens.delete(index)
    own.delete(index)
    if (own.size === 0) this.#byUser.delete(user)
  }

  deleteOf(user: string): void {
    for (const index of this.#byUser.get(user) ?? []) this.delete(index)
  }
}
