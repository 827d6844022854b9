// Tracks how old the data of a member without a leader is, which helps to choose a survivor for a
// recovery. Entries carry no time, so until this process has known a leader, the log's modification
// time is used.

import { readdir, stat } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Clock } from '../../../../lib/clock.ts'

export class LastContact {
  readonly #clock: Clock
  #hasLeader = false
  /** A time on the monotonic clock, which is negative if it precedes this process. */
  #atMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined while a leader is known, or if the age is unknown. */
  get ageSeconds(): number | undefined {
    if (this.#hasLeader || this.#atMs === undefined) return undefined
    return Math.max(0, Math.floor((this.#clock.monotonicMs() - this.#atMs) / 1000))
  }

  /** Call this at each change of the leader. */
  update({ hasLeader }: { readonly hasLeader: boolean }): void {
    if (this.#hasLeader) this.#atMs = this.#clock.monotonicMs()
    this.#hasLeader = hasLeader
  }

  /** Call this before the log is opened, which may write to it. Never rejects. */
  async readLog(dataDir: string): Promise<void> {
    const directory = join(dataDir, 'wal')
    try {
      const segments = (await promisify(readdir)(directory)).filter((name) => name.endsWith('.wal'))
      const newest = segments.toSorted().at(-1)
      if (newest === undefined) return
      const { mtimeMs } = await promisify(stat)(join(directory, newest))
      this.#atMs ??= this.#clock.monotonicMs() - (this.#clock.wallMs() - mtimeMs)
    } catch {
      // A blank directory has no age, and the start reports a log that cannot be read.
    }
  }
}
