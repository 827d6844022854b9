// Refuses new sessions shortly before the store is full. A full store refuses every write, so a flood
// of logins would otherwise stop the rate limiter and the saves of visitors who are logged in.

import type { Clock } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { CallOptions } from '../../../client/channel.ts'
import type { Keys } from '../../keys.ts'

/** Compaction needs 1/32 of the quota to make space, so twice as much stays free. */
const QUOTA_PART = 15 / 16
/** A replacement may take this part more. Parallel logins with one cookie each store a session. */
const REPLACEMENT_PART = 1 / 128
/** The store's size is read again after this time, or once this part of its room is spent. */
const READING_MS = 5000
const SPENT_PART = 1 / 8
/** A key counts this many bytes against the quota beside its name and value. */
const KEY_OVERHEAD_BYTES = 256

/**
 * Only one of the requests that regenerate a session deletes it. That request inherits its room, and
 * is admitted like a save of an existing session. The sessions of the others are replacements.
 */
export type RoomClaim = 'new' | 'replacement' | 'inherited'

export class SessionRoom {
  readonly #clock: Clock
  #usage = { usedBytes: 0, quotaBytes: Infinity }
  /** This is false after a failed reading, when the estimate alone must refuse nothing. */
  #isCurrent = false
  #untilMs = -Infinity
  #reading: Promise<void> | undefined
  /** The admitted bytes that the last reading may lack. */
  #spentBytes = 0
  #pendingBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Rejects with NO_SPACE, or returns a function to be called when the write has ended. */
  async admit(
    kv: Keys,
    { bytes, claim }: { readonly bytes: number; readonly claim: RoomClaim },
    call: CallOptions,
  ): Promise<() => void> {
    const costBytes = KEY_OVERHEAD_BYTES + bytes
    const isNear = this.#spentBytes + costBytes > SPENT_PART * this.#roomBytes
    if (isNear || this.#clock.monotonicMs() >= this.#untilMs) {
      await (this.#reading ??= this.#read(kv, call).finally(() => (this.#reading = undefined)))
    }
    const extraBytes = claim === 'replacement' ? REPLACEMENT_PART * this.#usage.quotaBytes : 0
    const fits = this.#spentBytes + costBytes <= this.#roomBytes + extraBytes
    if (this.#isCurrent && !fits && claim !== 'inherited') {
      const { usedBytes, quotaBytes } = this.#usage
      const message = `a new session is refused, because keys take ${usedBytes} of the quota's ${quotaBytes} bytes and the rest is left to existing sessions: shorten the sessions' lifetime, or raise the memory limit or quotaBackendBytes`
      throw new RaftbaseError('NO_SPACE', message, { details: { reason: 'newSession' } })
    }
    this.#spentBytes += costBytes
    this.#pendingBytes += costBytes
    return () => void (this.#pendingBytes -= costBytes)
  }

  get #roomBytes(): number {
    return QUOTA_PART * this.#usage.quotaBytes - this.#usage.usedBytes
  }

  async #read(kv: Keys, call: CallOptions): Promise<void> {
    const appliedBytes = this.#spentBytes - this.#pendingBytes
    try {
      this.#usage = await kv.usage(call)
      this.#spentBytes -= appliedBytes
      this.#isCurrent = true
    } catch (error) {
      // etcd and members before 0.6.0 lack the method, and the write itself reports an outage.
      if ((error as Error).name !== 'RaftbaseError') throw error
      this.#isCurrent = false
    }
    this.#untilMs = this.#clock.monotonicMs() + READING_MS
  }
}
