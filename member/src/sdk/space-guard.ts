// A server below feature level 3 cannot evict, so it stores disposable keys as ordinary ones. This
// guard refuses such writes once half of the quota is used, which leaves the rest to durable keys.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { RpcClient } from '../client/rpc-client.ts'
import { STATUS } from '../client/methods.ts'
import type { CallTimeout } from './call-timeout.ts'

/** The guard reads the store's size at this interval, and adds its own writes in between. */
const REFRESH_MS = 1000
/** A write counts this many bytes against the quota beside its key and value. */
const WRITE_OVERHEAD_BYTES = 256

export class SpaceGuard {
  readonly #rpc: RpcClient
  #reading: { freeBytes: number; untilMs: number } | undefined

  constructor(rpc: RpcClient) {
    this.#rpc = rpc
  }

  /** Rejects with NO_SPACE unless a disposable write of this size may be sent. */
  async admit(bytes: number, timeout: CallTimeout): Promise<void> {
    const reading = await this.#read(timeout)
    const costBytes = WRITE_OVERHEAD_BYTES + bytes
    if (costBytes > reading.freeBytes) {
      const message =
        'disposable writes are refused, because half of the quota is used and the cluster cannot evict keys: upgrade every member and run `raftbase finalize`, or compact the history'
      throw new RaftbaseError('NO_SPACE', message, { details: { reason: 'cannotEvict' } })
    }
    reading.freeBytes -= costBytes
  }

  async #read(timeout: CallTimeout): Promise<{ freeBytes: number }> {
    const nowMs = this.#rpc.clock.monotonicMs()
    const [known, untilMs] = [this.#reading, nowMs + REFRESH_MS]
    if (known !== undefined && nowMs < known.untilMs) return known
    // Concurrent writes use the old reading until the new one arrives.
    if (known !== undefined) known.untilMs = untilMs
    const { dbSizeQuota, dbSizeInUse } = await this.#rpc.call(STATUS, {}, timeout.call)
    // Concurrent first writes must all count against one reading.
    if (this.#reading !== undefined && this.#reading !== known) return this.#reading
    const freeBytes = dbSizeQuota > 0 ? dbSizeQuota / 2 - dbSizeInUse : Infinity
    this.#reading = { freeBytes, untilMs }
    return this.#reading
  }
}
