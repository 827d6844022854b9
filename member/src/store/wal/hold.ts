// A hold keeps segments for an archiver although a snapshot covers them. An empty file beside the
// segments tells the next start that there was a hold. Older versions ignore that file.

import { join } from 'node:path'
import type { Index } from '../../wire/raft-types.ts'
import type { FileSystem } from './file-system.ts'
import { removeIfPresent } from './files.ts'
import type { SegmentHeader } from './segment.ts'

export const HOLD_FILE = 'HOLD'

export interface Hold {
  /** The entry at this index is kept too, because the archiver compares its checksum. */
  readonly keepAfter: Index
  /** Beyond this size, the oldest held segments are released. */
  readonly bytesMax: number
}

/** Returns the size of the segments whose entries are all at or below `index`. */
export function coveredBytes(
  segments: readonly SegmentHeader[],
  { index, segmentBytes }: { readonly index: Index; readonly segmentBytes: number },
): number {
  let bytes = 0
  for (let next = 1; next < segments.length && segments[next]!.lastIndex <= index; next++) {
    bytes += Math.max(segmentBytes, segments[next]!.previousEnd)
  }
  return bytes
}

/** The caller fsyncs the directory. */
export async function recordHold(
  { fs, directory }: { readonly fs: FileSystem; readonly directory: string },
  { isHeld }: { readonly isHeld: boolean },
): Promise<void> {
  const path = join(directory, HOLD_FILE)
  await removeIfPresent(fs, path)
  if (isHeld) await (await fs.open(path, 'create')).close()
}
