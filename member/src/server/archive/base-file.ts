// Reads a base, which is a snapshot file inside a sealed file.

import { FEATURE_LEVEL } from '../../store/apply/request.ts'
import type { StateMachine } from '../../store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../store/apply/state-restorer.ts'
import { BackupFailure } from '../backup/failure.ts'
import { hasCode } from '../../../../lib/errors.ts'
import { PortableSnapshotDecoder } from '../../store/wal/portable-snapshot.ts'
import type { ArchiveFile, BaseFile } from './catalog.ts'
import { type Archive, damaged } from './log-file.ts'
import { unseal } from './sealed-file.ts'

/** `onRead` gets the size of each stored chunk. It may throw to end the reading. */
type OnRead = (bytes: number) => void

export async function loadBase(
  archive: Archive,
  base: BaseFile,
  onRead: OnRead,
): Promise<StateMachine> {
  const { name, index } = base
  const decoder = new PortableSnapshotDecoder()
  const restorer = new StateMachineRestorer()
  try {
    for await (const chunk of contentOf(archive, name, onRead)) {
      for (const data of decoder.push(chunk)) restorer.addChunk(data)
    }
    decoder.finish()
    const state = restorer.finish()
    if (state.level > FEATURE_LEVEL) throw tooNew(name)
    if (state.appliedIndex === index && name.startsWith(`${state.lineage}-`)) return state
    throw damaged(name, 'its state does not match its file name')
  } catch (error) {
    if (hasCode(error, 'SNAPSHOT_REFUSED')) throw tooNew(name)
    throw hasCode(error, 'SNAPSHOT_CORRUPT') ? damaged(name, (error as Error).message) : error
  }
}

/** Verifies every checksum of a file, with the memory of one frame. */
export async function checkFile(
  archive: Archive,
  file: ArchiveFile,
  onRead: OnRead,
): Promise<void> {
  const frames = contentOf(archive, file.name, onRead)
  while ((await frames.next()).done !== true);
}

export function tooNew(name: string): BackupFailure {
  return new BackupFailure('BACKUP_TOO_NEW', `${name} was written by a newer cluster`, {
    remedy: 'use the version of raftbase that the cluster ran',
  })
}

function contentOf(archive: Archive, name: string, onRead: OnRead): AsyncGenerator<Uint8Array> {
  async function* counted(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of archive.store.read(name)) {
      onRead(chunk.length)
      yield chunk
    }
  }
  return unseal(counted(), { ...archive, name })
}
