// Reads a large file from start to end through two buffers. The disk fills one while the caller
// works on the other.

import { Buffer } from 'node:buffer'
import type { FileHandle } from './file-system.ts'

/** Each chunk is valid until the next one is requested. No read outlives the generator. */
export async function* readAhead(
  file: FileHandle,
  chunkBytes: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  let current = Buffer.allocUnsafeSlow(chunkBytes)
  let next = Buffer.allocUnsafeSlow(chunkBytes)
  let position = 0
  let count = await file.read(current, position)
  while (count > 0) {
    position += count
    const reading = file.read(next, position)
    // A failure is thrown below, unless the caller stops before it needs these bytes.
    const settled = Promise.allSettled([reading])
    try {
      yield current.subarray(0, count)
    } finally {
      await settled
    }
    count = await reading
    ;[current, next] = [next, current]
  }
}
