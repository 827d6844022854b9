// Leaves the last part of the store's quota to other data, such as sessions. The store's usage is read
// now and then, and in between it is estimated from above.

import { RaftbaseError } from '../../../../../../lib/errors.ts'
import type { Host } from './host.ts'
import type { View } from './view.ts'

/** Other clients' writes are noticed after this time. */
const READING_MS = 5000
/** An entry can take its space three times: in the journal, in the reserve and as rows. */
const COPIES = 3

export class Headroom {
  readonly #host: Host
  readonly #view: View
  #reading = { usedBytes: 0, quotaBytes: 0, appliedCostBytes: 0, untilMs: -Infinity }

  constructor(host: Host, view: View) {
    this.#host = host
    this.#view = view
  }

  /** Rejects with NO_SPACE if these further bytes would fill the store beyond `part` of its quota. */
  async check({ part, bytes }: { part: number; bytes: number }): Promise<void> {
    const { clock } = this.#host
    const { appliedCostBytes } = this.#view
    const { usedBytes, quotaBytes, untilMs } = this.#reading
    const grownBytes = COPIES * (appliedCostBytes - this.#reading.appliedCostBytes)
    if (clock.monotonicMs() < untilMs && usedBytes + grownBytes + bytes <= part * quotaBytes) return
    const usage = await this.#read()
    this.#reading = {
      usedBytes: usage.usedBytes + bytes,
      quotaBytes: usage.quotaBytes,
      appliedCostBytes,
      untilMs: clock.monotonicMs() + READING_MS,
    }
    if (usage.usedBytes + bytes <= part * usage.quotaBytes) return
    throw new RaftbaseError('NO_SPACE', 'the rest of the quota is left to other data')
  }

  async #read(): Promise<{ usedBytes: number; quotaBytes: number }> {
    const host = this.#host
    try {
      return await host.kv.usage(host.call)
    } catch (error) {
      if (host.isTransient(error)) throw error
      // etcd and older members lack this method.
      host.report(
        "read the store's size, so jobs can fill all of it until the members run raftbase 0.6 or later",
        error,
      )
      return { usedBytes: 0, quotaBytes: Infinity }
    }
  }
}
