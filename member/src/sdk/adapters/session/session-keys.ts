// Keeps each session in one key with a deadline. An operation is repeated if a failover leaves its
// outcome unknown. That includes a touch, which is not idempotent: a delayed first attempt can give
// a newer value the earlier lifetime. It cannot change a value or bring a deleted session back.

import { type Clock, systemClock } from '../../../../../lib/clock.ts'
import { hasCode } from '../../../../../lib/errors.ts'
import type { CallOptions } from '../../../client/channel.ts'
import type { Entry } from '../../entry.ts'
import type { Keys } from '../../keys.ts'
import { checkArgument, NAME } from '../../options.ts'
import type { ClusterHandle } from '../cluster-handle.ts'
import { isCloseEnough, type Lifetime } from './lifetime.ts'
import type { RoomClaim, SessionRoom } from './session-room.ts'
import {
  differOnlyInExpiry,
  generationOf,
  generationPrefixOf,
  parseSession,
  remainingMsOf,
  type StoredSession,
  withExpiry,
} from './session-value.ts'

const ATTEMPTS_MAX = 3
/** A save counts as overwritten once this many others have come between its reads and writes. */
const LOST_RACES_MAX = 3
/** A list asks for this many deadlines at a time. */
const EXPIRIES_AT_ONCE = 100

export interface SessionWrite extends Lifetime {
  readonly session: StoredSession
  /** The session as JSON. */
  readonly text: string
}

type ListedSession = StoredSession & { readonly id: string }

/** The key had at least `leftMs` to live at the monotonic time `atMs`. */
export interface SeenDeadline {
  readonly atMs: number
  readonly leftMs: number
}

/** One object serves one call of the store, whose timeout all attempts share. */
export class SessionKeys {
  readonly #kv: Keys
  /** Dates do not come from this clock, because the session libraries compare them with `Date`. */
  readonly #clock: Clock
  readonly #prefix: string
  readonly #call: () => CallOptions

  constructor({ cluster, times }: ClusterHandle, prefix: string, call: () => CallOptions) {
    this.#kv = cluster.kv
    this.#clock = times.clock
    this.#prefix = prefix
    this.#call = call
  }

  /** `earlierText` comes from `MergedSaves.noteRead`. */
  async get(
    id: string,
    earlierText: () => string | undefined,
  ): Promise<{ session: StoredSession; seen: SeenDeadline } | undefined> {
    const key = this.#keyOf(id)
    const options = this.#call()
    const atMs = this.#clock.monotonicMs()
    const [{ value }, expiry] = await Promise.all([
      this.#kv.get(key, options),
      this.#kv.expiry(key, options),
    ])
    if (value === undefined) return undefined
    const nowMs = systemClock.wallMs()
    const session = withExpiry(parseSession(earlierText() ?? value), expiry, nowMs)
    // A key outlasts a cookie with a fixed date.
    if ((remainingMsOf(session, nowMs) ?? Infinity) <= 0) return undefined
    return { session, seen: { atMs, leftMs: expiry?.remainingMs ?? 0 } }
  }

  /** The transaction makes the write conditional, so a delayed attempt overwrites nothing newer. */
  async upsert(
    id: string,
    write: SessionWrite,
    room: SessionRoom,
    claim: RoomClaim,
  ): Promise<void> {
    const { text, ttlSeconds } = write
    if (ttlSeconds === 0) {
      await this.delete(id)
      return
    }
    const key = this.#keyOf(id)
    const isOverwritten = overwriteDetector(id, write)
    let release: (() => void) | undefined
    try {
      await this.#repeat((options) =>
        this.#kv.transaction(async (transaction) => {
          const { value } = await transaction.get(key)
          if (value === undefined) {
            const bytes = key.length + text.length
            release ??= await room.admit(this.#kv, { bytes, claim }, this.#call())
          }
          if (!isOverwritten(value)) transaction.put(key, text, { ttlSeconds })
        }, options),
      )
    } finally {
      release?.()
    }
  }

  /**
   * Replaces a session that exists and that `accepts`, and otherwise returns false. If only its
   * expiry has changed, it writes no new value, and at most moves the deadline.
   */
  async replace(
    id: string,
    write: SessionWrite,
    accepts: (stored: StoredSession) => boolean = () => true,
  ): Promise<boolean> {
    const key = this.#keyOf(id)
    const { session, text, ttlSeconds } = write
    const isOverwritten = overwriteDetector(id, write)
    return this.#repeat(async (options) => {
      const outcome = await this.#kv.transaction(async (transaction) => {
        const { value } = await transaction.get(key)
        if (value === undefined) return 'refused'
        const stored = parseSession(value)
        // An earlier attempt may have written this very value.
        if (value !== text && !accepts(stored)) return 'refused'
        // Saves must not keep a regenerate waiting. A delayed attempt finds the new generation.
        const isRegenerate = generationOf(stored, id) !== generationOf(session, id)
        const prefix = isRegenerate ? generationPrefixOf(value, stored) : undefined
        if (prefix !== undefined) transaction.requireOnlyPrefix(key, prefix)
        if (ttlSeconds === 0) transaction.delete(key)
        else if (differOnlyInExpiry(stored, session)) return 'unchanged'
        else if (!isOverwritten(value)) transaction.put(key, text, { ttlSeconds })
        return 'written'
      }, options)
      if (outcome !== 'unchanged') return outcome === 'written'
      return this.#renew(key, write)
    })
  }

  /** Does nothing if the session does not exist. */
  async touch(id: string, lifetime: Lifetime): Promise<void> {
    if (lifetime.ttlSeconds === 0) await this.delete(id)
    else await this.#repeat(() => this.#renew(this.#keyOf(id), lifetime))
  }

  /** Returns true if the last attempt found the session. */
  async delete(id: string): Promise<boolean> {
    const { count } = await this.#repeat((options) => this.#kv.delete(this.#keyOf(id), options))
    return count > 0
  }

  async clear(): Promise<void> {
    await this.#repeat((options) => this.#kv.delete({ prefix: this.#prefix }, options))
  }

  /** Returns every ID, or just `only` if that session exists. */
  ids(only?: string): Promise<string[]> {
    return Array.fromAsync(this.#entries(only), ({ key }) => key.slice(this.#prefix.length))
  }

  /** Returns the sessions that `ids` names, each with its `id`. Each request has the whole timeout. */
  async list(only?: string): Promise<ListedSession[]> {
    const options = this.#call()
    const entries = await Array.fromAsync(this.#entries(only))
    const sessions: ListedSession[] = []
    for (let first = 0; first < entries.length; first += EXPIRIES_AT_ONCE) {
      const batch = entries.slice(first, first + EXPIRIES_AT_ONCE).map(async ({ key, value }) => {
        const expiry = await this.#kv.expiry(key, options)
        const session = withExpiry(parseSession(value), expiry, systemClock.wallMs())
        return { ...session, id: key.slice(this.#prefix.length) }
      })
      sessions.push(...(await Promise.all(batch)))
    }
    return sessions
  }

  /** Returns false if the key does not exist. */
  async #renew(key: string, lifetime: Lifetime): Promise<boolean> {
    const expiry = await this.#kv.expiry(key, this.#call())
    if (isCloseEnough(expiry?.remainingMs ?? 0, lifetime)) return true
    const { ttlSeconds } = lifetime
    return (await this.#kv.touch(key, { ttlSeconds, ...this.#call() })) !== undefined
  }

  #entries(only: string | undefined): AsyncIterable<Entry> {
    if (only !== undefined) return this.#entryOf(only)
    return this.#kv.list({ prefix: this.#prefix, compacted: 'continue', ...this.#call() })
  }

  async *#entryOf(id: string): AsyncIterable<Entry> {
    const entry = await this.#kv.get(this.#prefix + id, this.#call())
    if (entry.value !== undefined) yield entry
  }

  #keyOf(id: string): string {
    checkArgument('SessionStore', 'id', id, NAME)
    return this.#prefix + id
  }

  async #repeat<T>(attempt: (options: CallOptions) => Promise<T>): Promise<T> {
    let doubt: unknown
    for (let count = 1; ; count++) {
      try {
        return await attempt(this.#call())
      } catch (error) {
        // A later failure says nothing about whether the earlier attempt was applied.
        if (!hasCode(error, 'OUTCOME_UNKNOWN')) throw doubt ?? error
        doubt = error
        if (count === ATTEMPTS_MAX || this.#call().timeoutMs! <= 1) throw error
      }
    }
  }
}

/**
 * Returns a function that takes the value that each attempt of a save has read, and says whether
 * the save may end without writing. Another save was then applied during this one, and no reader
 * can tell that from this one being applied just before it. Otherwise an instance near the leader
 * could win every race.
 */
function overwriteDetector(id: string, { session }: SessionWrite) {
  let previous: string | undefined
  let lostCount = 0
  return (value: string | undefined): boolean => {
    // With leases, a touch also causes a conflict, but it overwrites nothing.
    const hasLost = previous !== undefined && value !== undefined && value !== previous
    previous = value
    if (!hasLost || ++lostCount < LOST_RACES_MAX) return false
    // A regenerate must be written, because it would have excluded the other save.
    return generationOf(parseSession(value), id) === generationOf(session, id)
  }
}
