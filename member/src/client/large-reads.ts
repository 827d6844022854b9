// Holds the reads that a batch has returned, mostly because its response had no room for them. Only
// a few megabytes of them are under way, since a read's timeout is extended only while it waits.

import type { RangeResponse } from '../wire/kv.gen.ts'
import { Backlog } from './backlog.ts'
import type { QueuedCall } from './queued-call.ts'

const RUNNING_MAX = 256
const RUNNING_BYTES_MAX = 8 * 1024 * 1024
/** A response is taken to have this size until some have arrived. */
const ASSUMED_BYTES = 128 * 1024
/** The estimate rises at once, and falls by this factor with each smaller response. */
const DECAY = 15 / 16

export class LargeReads {
  readonly #waiting = new Backlog()
  #runningCount = 0
  #responseBytes = ASSUMED_BYTES

  get isEmpty(): boolean {
    return this.#waiting.isEmpty
  }

  add(call: QueuedCall): void {
    if (this.#runningCount === 0) this.#responseBytes = Math.max(this.#responseBytes, ASSUMED_BYTES)
    this.#waiting.add(call)
  }

  /** Returns the reads that may be sent now. Call `ended` for each of them. */
  take(): QueuedCall[] {
    const taken: QueuedCall[] = []
    const limit = Math.min(RUNNING_MAX, RUNNING_BYTES_MAX / this.#responseBytes)
    this.#waiting.offer((call) => {
      if (this.#runningCount >= limit) return false
      this.#runningCount++
      taken.push(call)
      return true
    })
    return taken
  }

  /** A read that has failed has no response. */
  ended(response: unknown): void {
    this.#runningCount--
    if (response === undefined) return
    const { kvs = [] } = response as Partial<RangeResponse>
    const bytes = kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
    this.#responseBytes = Math.max(bytes, this.#responseBytes * DECAY)
  }
}
