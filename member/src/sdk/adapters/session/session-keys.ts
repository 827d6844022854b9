// Keeps each session in one key with a deadline. Every operation here is idempotent, so it is
// repeated if a failover leaves its outcome unknown.

import { systemClock } from '../../../../../lib/clock.ts'
import { hasCode } from '../../../../../lib/errors.ts'
import type { CallOptions } from '../../../client/channel.ts'
import type { Keys } from '../../keys.ts'
import { checkArgument, NAME } from '../../options.ts'
import { ADAPTER_TIMEOUT_MS } from '../adapter-options.ts'
import {
  differOnlyInExpiry,
  parseSession,
  remainingMsOf,
  type StoredSession,
  withExpiry,
} from './session-value.ts'

const ATTEMPTS_MAX = 3
/** A list asks for this many deadlines at a time. */
const EXPIRIES_AT_ONCE = 100

/** A write with 0 seconds deletes the session. */
export interface SessionWrite {
  readonly session: StoredSession
  readonly ttlSeconds: number
}

/** One object serves one call of the store, whose timeout all attempts share. */
export class SessionKeys {
  readonly #kv: Keys
  readonly #prefix: string
  readonly #options: CallOptions

  constructor(kv: Keys, prefix: string, options: CallOptions) {
    this.#kv = kv
    this.#prefix = prefix
    this.#options = options
  }

  async get(id: string): Promise<StoredSession | null> {
    const key = this.#keyOf(id)
    const [{ value }, expiry] = await Promise.all([
      this.#kv.get(key, this.#options),
      this.#kv.expiry(key, this.#options),
    ])
    if (value === undefined) return null
    const nowMs = systemClock.wallMs()
    const session = withExpiry(parseSession(value), expiry, nowMs)
    // A key outlasts its cookie by up to a second.
    return (remainingMsOf(session, nowMs) ?? Infinity) > 0 ? session : null
  }

  /** The transaction makes the write conditional, so a delayed attempt overwrites nothing newer. */
  async upsert(id: string, { session, ttlSeconds }: SessionWrite): Promise<void> {
    if (ttlSeconds === 0) return this.delete(id)
    const key = this.#keyOf(id)
    await this.#repeat((options) =>
      this.#kv.transaction(async (transaction) => {
        await transaction.get(key)
        transaction.put(key, JSON.stringify(session), { ttlSeconds })
      }, options),
    )
  }

  /**
   * Replaces a session that exists and that `accepts`, and otherwise returns false. If only its
   * expiry has changed, it moves the deadline and writes no new value.
   */
  async replace(
    id: string,
    { session, ttlSeconds }: SessionWrite,
    accepts: (stored: StoredSession) => boolean = () => true,
  ): Promise<boolean> {
    const key = this.#keyOf(id)
    const text = JSON.stringify(session)
    return this.#repeat(async (options) => {
      const outcome = await this.#kv.transaction(async (transaction) => {
        const { value } = await transaction.get(key)
        if (value === undefined) return 'refused'
        const stored = parseSession(value)
        // An earlier attempt may have written this very value.
        if (value !== text && !accepts(stored)) return 'refused'
        if (ttlSeconds === 0) transaction.delete(key)
        else if (differOnlyInExpiry(stored, session)) return 'unchanged'
        else transaction.put(key, text, { ttlSeconds })
        return 'written'
      }, options)
      if (outcome !== 'unchanged') return outcome === 'written'
      return (await this.#kv.touch(key, { ttlSeconds, ...options })) !== undefined
    })
  }

  /** Does nothing if the session does not exist. */
  async touch(id: string, ttlSeconds: number): Promise<void> {
    if (ttlSeconds === 0) return this.delete(id)
    await this.#repeat((options) => this.#kv.touch(this.#keyOf(id), { ttlSeconds, ...options }))
  }

  async delete(id: string): Promise<void> {
    await this.#repeat((options) => this.#kv.delete(this.#keyOf(id), options))
  }

  async clear(): Promise<void> {
    await this.#repeat((options) => this.#kv.delete({ prefix: this.#prefix }, options))
  }

  async count(): Promise<number> {
    let count = 0
    for await (const _ of this.#entries()) count++
    return count
  }

  /** Returns every session with its `id`. Each request has the whole timeout. */
  async list(): Promise<StoredSession[]> {
    const entries = await Array.fromAsync(this.#entries())
    const sessions: StoredSession[] = []
    for (let first = 0; first < entries.length; first += EXPIRIES_AT_ONCE) {
      const batch = entries.slice(first, first + EXPIRIES_AT_ONCE).map(async ({ key, value }) => {
        const expiry = await this.#kv.expiry(key, this.#options)
        const session = withExpiry(parseSession(value), expiry, systemClock.wallMs())
        return { ...session, id: key.slice(this.#prefix.length) }
      })
      sessions.push(...(await Promise.all(batch)))
    }
    return sessions
  }

  #entries() {
    return this.#kv.list({ prefix: this.#prefix, compacted: 'continue', ...this.#options })
  }

  #keyOf(id: string): string {
    checkArgument('SessionStore', 'id', id, NAME)
    return this.#prefix + id
  }

  async #repeat<T>(attempt: (options: CallOptions) => Promise<T>): Promise<T> {
    let { timeoutMs = ADAPTER_TIMEOUT_MS } = this.#options
    const endMs = systemClock.monotonicMs() + timeoutMs
    let doubt: unknown
    for (let count = 1; ; count++) {
      try {
        return await attempt({ timeoutMs })
      } catch (error) {
        // A later failure says nothing about whether the earlier attempt was applied.
        if (!hasCode(error, 'OUTCOME_UNKNOWN')) throw doubt ?? error
        doubt = error
        timeoutMs = endMs - systemClock.monotonicMs()
        if (count === ATTEMPTS_MAX || timeoutMs <= 0) throw error
      }
    }
  }
}
