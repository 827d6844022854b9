// Loads a snapshot file on this machine, whether raftbase or etcd wrote it. Any other file is
// refused with a message that says what it seems to be.

import { open } from 'node:fs/promises'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { type LoadedSnapshot, loadSnapshot } from '../../store/node/snapshots/restore.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import { isBolt } from './etcd/bolt.ts'
import {
  type EtcdFileOptions,
  type LoadedEtcdFile,
  loadEtcdFile,
  remedyFor,
  whileUnchanged,
} from './etcd/load.ts'
import { HASH_CHECKED_ANYWAY, HEAD_BYTES, kindOf } from './snapshot-kind.ts'

/** Calls `use` while the file is still open. Rejects with the codes of {@link loadSnapshot}. */
export async function withLocalSnapshot<T>(
  file: string,
  options: EtcdFileOptions,
  use: (loaded: LoadedSnapshot | LoadedEtcdFile) => T,
): Promise<T> {
  try {
    const loaded = await loadSnapshot(new DiskFileSystem(), file)
    if (options.hashCheck === 'skipped') options.warn(HASH_CHECKED_ANYWAY)
    return use(loaded)
  } catch (error) {
    const isOtherFormat =
      hasCode(error, 'SNAPSHOT_CORRUPT') && (error as RaftbaseError).details['offset'] === 0
    if (!isOtherFormat) throw error
  }
  await using handle = await open(file, 'r')
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0)
  const head = buffer.subarray(0, bytesRead)
  const details = { file }
  if (!isBolt(head)) throw new RaftbaseError('SNAPSHOT_CORRUPT', kindOf(head), { details })
  try {
    return await whileUnchanged(handle.fd, async (bytes) => use(await loadEtcdFile(bytes, options)))
  } catch (cause) {
    if (!(cause instanceof RaftbaseError)) throw cause
    // Commands put the name of the file only in front of a SNAPSHOT_CORRUPT.
    const subject = cause.code === 'SNAPSHOT_CORRUPT' ? '' : 'the file '
    throw new RaftbaseError(cause.code, `${subject}${cause.message}: ${remedyFor(cause)}`, {
      details,
      cause,
    })
  }
}
