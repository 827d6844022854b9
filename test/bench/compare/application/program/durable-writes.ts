// Makes Redis' writes durable at the least cost: they are sent in groups, and one WAITAOF ends the
// pipeline of each group. WAITAOF blocks its connection, so a second one in the same pipeline would
// wait for a second fsync. Writes that arrive meanwhile therefore form the next group.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { SpoiledRun } from '../../errors.ts'

interface Write {
  send(): Promise<unknown>
  resolve(reply: unknown): void
  reject(error: unknown): void
}

export class DurableWrites {
  readonly #waitForFsync: () => Promise<unknown>
  /** The callers bound this queue, because each of them waits for its write. */
  readonly #queue: Write[] = []
  #isSending = false

  /** `waitForFsync` sends `WAITAOF 1 1` on the connection of the writes. */
  constructor(waitForFsync: () => Promise<unknown>) {
    this.#waitForFsync = waitForFsync
  }

  /** Resolves with the write's reply once the primary and a replica have fsynced it. */
  write<T>(send: () => Promise<T>): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      this.#queue.push({ send, resolve, reject })
      if (!this.#isSending) void this.#sendGroups()
    })
  }

  async #sendGroups(): Promise<void> {
    this.#isSending = true
    while (this.#queue.length > 0) {
      await nextTurn()
      const group = this.#queue.splice(0)
      try {
        const replies = await Promise.all([
          ...group.map((write) => write.send()),
          this.#waitForFsync(),
        ])
        checkFsynced(replies.at(-1))
        for (const [i, write] of group.entries()) write.resolve(replies[i])
      } catch (error) {
        for (const write of group) write.reject(error)
      }
    }
    this.#isSending = false
  }
}

/** WAITAOF also succeeds at its timeout, and then reports fewer servers than were asked for. */
function checkFsynced(reply: unknown): void {
  const [primaries, replicas] = reply as [number, number]
  if (primaries === 1 && replicas >= 1) return
  throw new SpoiledRun(`WAITAOF reported ${primaries} primaries and ${replicas} replicas`)
}
