// Loads a file of etcd for `raftbase backup`. Its pages are in no useful order, so a stream is
// first copied to a temporary file. That file is unlinked at once, and a killed command leaves
// nothing.

import { type FileHandle, open, unlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { codeOf } from '../../../../../lib/net/connection-reason.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { whyUnreadable, whyUnwritable } from '../../../../../lib/config/text-file.ts'
import { BackupFailure } from '../failure.ts'
import type { Content } from '../storage.ts'
import {
  type EtcdFileOptions,
  type LoadedEtcdFile,
  loadEtcdFile,
  randomAccess,
  remedyFor,
  whileUnchanged,
} from './load.ts'

/** Rejects with a BackupFailure. */
export async function loadEtcdBackup(
  { chunks, path }: Content,
  options: EtcdFileOptions & { readonly location: string },
): Promise<Omit<LoadedEtcdFile, 'database'>> {
  try {
    if (path !== undefined) {
      await using file = await openInPlace(path)
      return await whileUnchanged(file.fd, (bytes) => loadEtcdFile(bytes, options))
    }
    const temporary = join(tmpdir(), `raftbase-etcd-${randomId()}`)
    await using file = await open(temporary, 'wx+', 0o600).catch(failTemporary)
    await unlink(temporary).catch(failTemporary)
    for await (const chunk of chunks) await file.appendFile(chunk).catch(failTemporary)
    return await loadEtcdFile(randomAccess(file.fd), options)
  } catch (cause) {
    throw cause instanceof RaftbaseError ? failureOf(cause, options.location) : cause
  }
}

function openInPlace(path: string): Promise<FileHandle> {
  return open(path, 'r').catch((cause: unknown) => {
    throw new RaftbaseError('DISK_FAILED', whyUnreadable(codeOf(cause)), { cause })
  })
}

function failTemporary(cause: unknown): never {
  const code = codeOf(cause)
  const isFull = code === 'ENOSPC' || code === 'EDQUOT'
  const detail = `a file of etcd needs a temporary copy, and ${tmpdir()} ${whyUnwritable(code)}`
  const remedy = 'set TMPDIR to a writable directory with space for the file'
  throw new BackupFailure(isFull ? 'NO_SPACE' : 'CONFIG_INVALID', detail, { remedy, cause })
}

function failureOf(cause: RaftbaseError, location: string): BackupFailure {
  const detail = `${location} ${cause.message}`
  const remedy =
    cause.details['lacksHash'] === true
      ? 'if it is a copy of member/snap/db, give its sha256sum in --sha256 or spec.bootstrap.restore.sha256'
      : remedyFor(cause)
  if (cause.code === 'DISK_FAILED')
    return new BackupFailure('STORAGE_FAILED', detail, { remedy, cause })
  const code = cause.code === 'SNAPSHOT_REFUSED' ? 'BACKUP_TOO_NEW' : 'BACKUP_DAMAGED'
  return new BackupFailure(code, detail, { remedy, cause })
}
