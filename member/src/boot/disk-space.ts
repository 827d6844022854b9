// How much room the disk of a data directory has: looked at now and then, and told from memory. It decides nothing: a write
// that does not fit is refused when it is tried, by what the disk says then.

import { statfs } from 'node:fs'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import type { TimerHandle, Timers } from '../../../lib/clock.ts'
import type { DiskCapacity } from '../node/types.ts'

/** Volumes fill up in minutes, and a look costs a thread for a moment. */
const PERIOD_MS = 15_000

interface DiskSpaceOptions {
  readonly directory: string
  readonly timers: Timers
  /** Never rejects. */
  readonly look?: (directory: string) => Promise<DiskCapacity | undefined>
}

export class DiskSpace {
  readonly #options: DiskSpaceOptions
  #timer: TimerHandle | undefined
  #capacity: DiskCapacity | undefined
  #measuring: Promise<void> | undefined

  constructor(options: DiskSpaceOptions) {
    this.#options = options
  }

  /** As it was last seen; undefined until then, while the disk does not answer, and where it cannot be told. */
  get capacity(): DiskCapacity | undefined {
    return this.#capacity
  }

  /** Does not wait for the first look: a disk may hang. */
  start(): void {
    this.#refresh()
    this.#timer = this.#options.timers.every(PERIOD_MS, () => this.#refresh())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** One look at a time: where one hangs, no more threads are given to it, and what was seen before is old. */
  #refresh(): void {
    if (this.#measuring !== undefined) {
      this.#capacity = undefined
      return
    }
    this.#measuring = this.#measure()
  }

  async #measure(): Promise<void> {
    const { directory, look: measure = diskCapacityOf } = this.#options
    this.#capacity = await measure(directory)
    this.#measuring = undefined
  }
}

/** Of the file system that the directory is on, or will be on once it is made. Undefined where it cannot be told; never rejects. */
export async function diskCapacityOf(directory: string): Promise<DiskCapacity | undefined> {
  for (let path = directory; ; path = dirname(path)) {
    try {
      return capacityFromBlocks(await promisify(statfs)(path))
    } catch (error) {
      const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
      if (!isMissing || path === dirname(path)) return undefined
    }
  }
}

interface Blocks {
  readonly blocks: number
  readonly bavail: number
  /** What the file system likes to be given at once. */
  readonly bsize: number
  /** What blocks are counted in. Earlier versions of Node.js 24 do not tell. */
  readonly frsize?: number
}

/** The two sizes of a block differ on file systems of other machines and processes: virtiofs, FUSE, NFS. */
export function capacityFromBlocks({
  blocks,
  bavail,
  bsize,
  frsize = bsize,
}: Blocks): DiskCapacity {
  return { sizeBytes: blocks * frsize, freeBytes: bavail * frsize }
}
