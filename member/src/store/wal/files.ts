// File helpers that the formats in this directory share.

import { RaftbaseError, hasCode } from '../../../../lib/errors.ts'
import type { FileHandle, FileSystem } from './file-system.ts'

/** Removes a file, and succeeds if it does not exist. */
export async function removeIfPresent(fs: FileSystem, path: string): Promise<void> {
  try {
    await fs.unlink(path)
  } catch (error) {
    if (!hasCode(error, 'NOT_FOUND')) throw error
  }
}

/** Returns the sorted names in a directory, or none if the directory does not exist. */
export async function namesIn(fs: FileSystem, directory: string): Promise<readonly string[]> {
  try {
    return await fs.readDirectory(directory)
  } catch (error) {
    if (hasCode(error, 'NOT_FOUND')) return []
    throw error
  }
}

/** Runs `use` and always closes the file. Rejects with the first failure. */
export async function withFile<T>(
  file: FileHandle,
  use: (file: FileHandle) => Promise<T>,
): Promise<T> {
  let result: T
  try {
    result = await use(file)
  } catch (error) {
    // A failing file often fails to close as well, which adds no information.
    await file.close().catch(() => undefined)
    throw error
  }
  await file.close()
  return result
}

/**
 * Runs an fsync, and turns NO_SPACE into DISK_FAILED, because a failed fsync is fatal whatever its
 * cause.
 */
export async function mustFsync(fsync: () => Promise<void>): Promise<void> {
  try {
    await fsync()
  } catch (cause) {
    if (!hasCode(cause, 'NO_SPACE')) throw cause
    throw new RaftbaseError('DISK_FAILED', 'no space left for an fsync', { cause })
  }
}
