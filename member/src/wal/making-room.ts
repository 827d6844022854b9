// Lets writes that meet a full disk take the space of the segments that are held for an archiver.

import { hasCode } from '../../../lib/errors.ts'
import type { FileHandle, FileSystem } from './file-system.ts'

/** Resolves with whether another attempt may find space. */
type MakeRoom = () => Promise<boolean>

/** Repeats an idempotent write once if it failed with NO_SPACE and room was made. */
export function withRoom<T>(makeRoom: MakeRoom, write: () => Promise<T>): Promise<T> {
  return write().catch(async (error: unknown) => {
    if (hasCode(error, 'NO_SPACE') && (await makeRoom())) return write()
    throw error
  })
}

export function makingRoom(fs: FileSystem, makeRoom: MakeRoom): FileSystem {
  // A failed fsync is never repeated. The room is for the next write, or for the next start.
  const withoutRetry = () => makeRoom().then(() => false)
  const wrap = (file: FileHandle): FileHandle => ({
    path: file.path,
    read: (buffer, at) => file.read(buffer, at),
    write: (buffers, at) => withRoom(makeRoom, () => file.write(buffers, at)),
    writeAndFlush: (buffers, at) => withRoom(withoutRetry, () => file.writeAndFlush(buffers, at)),
    flush: () => withRoom(withoutRetry, () => file.flush()),
    truncate: (size) => file.truncate(size),
    size: () => file.size(),
    close: () => file.close(),
  })
  return {
    open: (path, mode) => withRoom(makeRoom, () => fs.open(path, mode)).then(wrap),
    readDirectory: (path) => fs.readDirectory(path),
    makeDirectory: (path) => fs.makeDirectory(path),
    rename: (from, to) => withRoom(makeRoom, () => fs.rename(from, to)),
    unlink: (path) => fs.unlink(path),
    flushDirectory: (path) => withRoom(withoutRetry, () => fs.flushDirectory(path)),
    lock: (path) => fs.lock(path),
  }
}
