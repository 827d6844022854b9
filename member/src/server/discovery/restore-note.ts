// The file that marks a data directory from the beginning of an automatic restore until the new
// cluster has stored its first base. The member accepts no write before then, even after a crash.

import { join } from 'node:path'
import type { FileSystem } from '../../store/wal/file-system.ts'
import { readChecked, writeChecked } from '../../store/wal/metadata.ts'

const NOTE_FILE = 'awaiting-base'

export interface RestoreNote {
  /** The instances and clients of these clusters may follow the restored one. */
  readonly predecessors: readonly string[]
}

export function readRestoreNote(fs: FileSystem, directory: string) {
  return readChecked<RestoreNote>(fs, directory, NOTE_FILE)
}

export async function writeRestoreNote(fs: FileSystem, directory: string, body: RestoreNote) {
  await fs.makeDirectory(directory)
  await writeChecked(fs, { directory, name: NOTE_FILE, body })
}

export async function removeRestoreNote(fs: FileSystem, directory: string): Promise<void> {
  await fs.unlink(join(directory, NOTE_FILE))
  await fs.fsyncDirectory(directory)
}
