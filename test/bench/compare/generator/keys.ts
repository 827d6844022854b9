// Generates the keys and values of a load, and tracks the acknowledged write of each key. A key is
// 32 bytes that end in its index. A value is a stamp, which is the number of the write, followed by
// random bytes. A read therefore shows which write it sees.

import { randomBytes } from 'node:crypto'
import { WrongResult } from '../errors.ts'
import type { MemberReader } from './client.ts'

export const KEY_BYTES = 32
const INDEX_DIGITS = 8
/** A prime above any number of keys, so its multiples reach every key once before any repeats. */
const STRIDE = 2_750_159
const SAMPLE_COUNT = 16

export class Keys {
  readonly count: number
  readonly valueBytes: number
  /** The revision of each key's newest acknowledged write, or 0 if it has none. */
  readonly revisions: Float64Array
  readonly #stamps: Uint32Array
  readonly #prefix: string
  readonly #filler: Buffer
  /** The stamp of the next write. */
  nextStamp = 0
  acknowledgedWrites = 0
  /** After writes with an unknown outcome, a key may be newer than recorded, but never older. */
  mayBeNewer = false

  constructor(options: { name: string; count: number; valueBytes?: number }) {
    this.count = options.count
    this.valueBytes = options.valueBytes ?? 256
    this.revisions = new Float64Array(this.count)
    this.#stamps = new Uint32Array(this.count)
    this.#prefix = `${options.name}-`.padEnd(KEY_BYTES - INDEX_DIGITS, '-')
    this.#filler = randomBytes(this.valueBytes)
  }

  key(index: number): Buffer {
    return Buffer.from(this.#prefix + String(index).padStart(INDEX_DIGITS, '0'))
  }

  value(stamp: number): Buffer {
    const value = Buffer.from(this.#filler)
    value.writeUInt32BE(stamp)
    return value
  }

  /**
   * Returns the index of the key for the write or read with this number. Consecutive numbers map to
   * distant keys.
   */
  indexOf(stamp: number): number {
    return ((stamp % this.count) * STRIDE) % this.count
  }

  /** Turns the key that ends at `end` of `request` into the one with this index. */
  patchKey(request: Buffer, end: number, index: number): void {
    let rest = index
    for (let at = end - 1; at >= end - INDEX_DIGITS; at--) {
      request[at] = 48 + (rest % 10)
      rest = Math.floor(rest / 10)
    }
  }

  /** Returns the index of the key that ends at offset `end` of the response. */
  readIndex(answer: Buffer, end: number): number {
    let index = 0
    for (let at = end - INDEX_DIGITS; at < end; at++) index = index * 10 + answer[at]! - 48
    return index
  }

  acknowledge(stamp: number, revision: number): void {
    const index = this.indexOf(stamp)
    this.acknowledgedWrites++
    if (revision === 0) throw new WrongResult('a write was acknowledged without a revision')
    if (revision < this.revisions[index]!) return
    this.revisions[index] = revision
    this.#stamps[index] = stamp
  }

  /** Reads back keys from all over the range, and the one written last. */
  async readBack(witness: MemberReader): Promise<void> {
    const written = Math.min(this.count, this.nextStamp)
    if (written === 0) return
    const stamps = Array.from({ length: SAMPLE_COUNT }, (_, i) => (i * written) / SAMPLE_COUNT)
    const reads = [...stamps, this.nextStamp - 1].map(async (stamp) => {
      const index = this.indexOf(Math.floor(stamp))
      const revision = this.revisions[index]!
      if (revision === 0) return
      const stored = await witness.get(this.key(index))
      if (this.mayBeNewer && stored !== undefined && stored.modRevision > revision) return
      const value = this.value(this.#stamps[index]!)
      if (stored?.modRevision === revision && stored.value.equals(value)) return
      throw new WrongResult(
        `${this.key(index).toString()} does not hold the write acknowledged at revision ${revision}`,
      )
    })
    await Promise.all(reads)
  }
}
