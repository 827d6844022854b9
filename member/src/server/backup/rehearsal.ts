// Verifies a stored backup by restoring it. The backup is read back and restored into a scratch
// directory, which is then read as a starting member would read it. The revision, key count and
// hash must be the same at each step.

import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { BackupState, BackupTaken } from '../../../../lib/contracts/backup-result.ts'
import { codeOf } from '../../../../lib/net/connection-reason.ts'
import { hasCode } from '../../../../lib/errors.ts'
import { whyUnwritable } from '../../../../lib/config/text-file.ts'
import { StateMachineRestorer } from '../../store/apply/state-restorer.ts'
import { DiskFileSystem } from '../../store/wal/disk.ts'
import { SnapshotStore } from '../../store/wal/snapshot-file.ts'
import { BackupFailure, directoryFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import { loadBackup } from './reading.ts'
import { restoreInto } from './restore.ts'
import type { BackupSource, StorageContext } from './storage.ts'

const INITIAL_MEMBER = { name: 'rehearsal', peerUrls: ['http://127.0.0.1:2380'] }

interface Scratch extends AsyncDisposable {
  readonly path: string
}

type Found = Pick<BackupState, 'revision' | 'keyCount' | 'hash'>

/** Creates a directory in `parent`. Disposing of the result deletes it with all its contents. */
export async function makeScratch(parent: string): Promise<Scratch> {
  try {
    await mkdir(parent, { recursive: true })
    const path = await mkdtemp(join(parent, 'raftbase-verify-'))
    return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) }
  } catch (cause) {
    const detail = `-verify-dir ${parent} ${whyUnwritable(codeOf(cause))}`
    const remedy = 'give a directory with space for twice the backup'
    throw new BackupFailure('CONFIG_INVALID', detail, { remedy, cause })
  }
}

export async function rehearseRestore(
  options: StorageContext & {
    readonly source: BackupSource
    readonly stored: BackupTaken
    readonly scratch: Scratch
    readonly progress: Progress
  },
): Promise<Found> {
  const { source, stored, scratch } = options
  const directory = scratch.path
  const restored = await restoreInto(
    {
      directory,
      name: INITIAL_MEMBER.name,
      token: INITIAL_MEMBER.name,
      members: [INITIAL_MEMBER],
      raiseRevisionBy: 0,
      compacts: false,
    },
    {
      ...options,
      load: () => loadBackup({ ...options, sha256: stored.sha256, phase: 'verifying' }),
    },
  )
  // The restored state is garbage by now. Collecting it avoids having two states in memory.
  globalThis.gc?.()
  const found = await readBack(directory, restored.clusterId).catch((error: unknown) => {
    if (!hasCode(error, 'SNAPSHOT_CORRUPT')) throw directoryFailure(error, directory)
    throw differs(`the directory restored from ${source.location} is damaged: ${String(error)}`)
  })
  const { keyCount, hash } = restored.source
  const expected = { revision: stored.revision, keyCount, hash }
  if (describe(found) === describe(expected)) return found
  throw differs(`${source.location} restores to ${describe(found)}, not ${describe(expected)}`)
}

async function readBack(directory: string, clusterId: string): Promise<Found> {
  const fs = new DiskFileSystem()
  const snapshots = await SnapshotStore.open({ fs, directory: join(directory, 'snap'), clusterId })
  const newest = await snapshots.newest()
  if (newest === undefined) throw differs('the restored directory has no snapshot')
  const restorer = new StateMachineRestorer()
  for await (const data of snapshots.read(newest.path)) restorer.addChunk(data)
  const { store } = restorer.finish()
  const hashed = store.hash(0)
  const hash = hashed.ok ? hashed.hash.toString(16).padStart(8, '0') : ''
  return { revision: store.revision, keyCount: store.keyCount, hash }
}

function describe({ revision, keyCount, hash }: Found): string {
  return `revision ${revision} with ${keyCount} keys and hash ${hash}`
}

function differs(detail: string): BackupFailure {
  const remedy = 'do not rely on this backup: take another one, and report a bug if that fails too'
  return new BackupFailure('VERIFY_FAILED', detail, { remedy })
}
