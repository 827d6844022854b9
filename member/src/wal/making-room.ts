// Lets writes that meet a full disk take the space of the segments that are held for an archiver.

import { hasCode } from '../../../lib/errors.ts'
import type { FileHandle, FileSystem } from './file-system.ts'

/** Resolves with whether another attempt may find space. */
type FreeSpace = () => Promise<boolean>

/** Repeats an idempotent write once if it failed with NO_SPACE and room was made. */
export function retryIfFreed<T>(freeSpace: FreeSpace, write: () => Promise<T>): Promise<T> {
  return write().catch(async (error: unknown) => {
    if (hasCode(error, 'NO_SPACE') && (await freeSpace())) return write()
    throw error
  })
}

export function reclaimingSpace(fs: FileSystem, freeSpace: FreeSpace): FileSystem {
  // A failed fsync is never repeated. The room is for the next write, or for the next start.
  const withoutRetry = () => freeSpace().then(() => false)
  const wrap = (file: FileHandle): FileHandle => ({
    path: file.path,
    read: (buffer, at) => file.read(buffer, at),
    write: (buffers, at) => retryIfFreed(freeSpace, () => file.write(buffers, at)),
    writeAndFlush: (buffers, at) =>
      retryIfFreed(withoutRetry, () => file.writeAndFlush(buffers, at)),
    fsync: () => retryIfFreed(withoutRetry, () => file.fsync()),
    truncate: (size) => file.truncate(size),
    size: () => file.size(),
    close: () => file.close(),
  })
  return {
    open: (path, mode) => retryIfFreed(freeSpace, () => fs.open(path, mode)).then(wrap),
    readDirectory: (path) => fs.readDirectory(path),
    makeDirectory: (path) => fs.makeDirectory(path),
    rename: (from, to) => retryIfFreed(freeSpace, () => fs.rename(from, to)),
    unlink: (path) => fs.unlink(path),
    fsyncDirectory: (path) => retryIfFreed(withoutRetry, () => fs.fsyncDirectory(path)),
    lock: (path) => fs.lock(path),
  }
}
