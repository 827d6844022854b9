// Reads a backup from its first byte to its last, checks all of it, and where asked builds the state in it. Nothing is written.

import { createHash } from 'node:crypto'
import type { BackupFacts, BackupState } from '../../../lib/backup-result.ts'
import { hasCode, type RaftbaseError } from '../../../lib/errors.ts'
import { kindOf } from './snapshot-kind.ts'
import { type LoadedSnapshot, SnapshotBuilder } from '../node/snapshots/restore.ts'
import { VERSION } from '../version.ts'
import { type PortableSnapshot, PortableSnapshotDecoder } from '../wal/portable-snapshot.ts'
import { BackupFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import type { BackupSource } from './storage.ts'

/** Enough to tell what kind of file it is. */
const HEAD_BYTES = 512

interface Checked {
  readonly facts: BackupFacts
  readonly file: PortableSnapshot
}

/** Takes a backup in pieces of any size. Throws BACKUP_DAMAGED or BACKUP_TOO_NEW. */
export class BackupChecker {
  readonly #location: string
  readonly #onData: (data: Uint8Array) => void
  readonly #decoder = new PortableSnapshotDecoder()
  readonly #hash = createHash('sha256')
  #head = Buffer.alloc(0)

  constructor(location: string, onData: (data: Uint8Array) => void = () => {}) {
    this.#location = location
    this.#onData = onData
  }

  push(chunk: Uint8Array): void {
    const wanted = HEAD_BYTES - this.#head.length
    if (wanted > 0) this.#head = Buffer.concat([this.#head, chunk.subarray(0, wanted)])
    this.#hash.update(chunk)
    this.judge(() => {
      for (const data of this.#decoder.push(chunk)) this.#onData(data)
    })
  }

  /** Throws unless the backup was whole. */
  finish(): Checked {
    const file = this.judge(() => this.#decoder.finish())
    const { clusterId, meta } = file.header
    const facts = {
      location: this.#location,
      sizeBytes: file.bytes,
      sha256: this.#hash.digest('hex'),
      clusterId,
      raftIndex: meta.index,
      raftTerm: meta.term,
    }
    return { facts, file }
  }

  /** Runs what looks at the bytes, and says what its refusal means for this backup. */
  judge<T>(look: () => T): T {
    try {
      return look()
    } catch (cause) {
      if (hasCode(cause, 'SNAPSHOT_REFUSED')) {
        const detail = `${this.#location} was written by a newer version than ${VERSION}`
        const cure = 'use the version that took the backup, or a later one'
        throw new BackupFailure('BACKUP_TOO_NEW', detail, { cure, cause })
      }
      if (!hasCode(cause, 'SNAPSHOT_CORRUPT')) throw cause
      const { message, details } = cause as RaftbaseError
      const { offset } = details
      const where = typeof offset === 'number' ? ` at byte ${offset}` : ''
      const what = offset === 0 ? kindOf(this.#head) : `is damaged: ${message}${where}`
      const cure = 'copy the backup again, byte for byte, or choose another one'
      throw new BackupFailure('BACKUP_DAMAGED', `${this.#location} ${what}`, { cure, cause })
    }
  }
}

export interface ReadOptions {
  readonly source: BackupSource
  /** Of the whole file, or the digest at its end, which `raftbase snapshot save` prints. */
  readonly sha256: string | undefined
  readonly progress: Progress
  readonly phase: 'downloading' | 'verifying'
}

/** Memory: one frame. Rejects with the checker's and the source's failures, or CHECKSUM_MISMATCH. */
export async function checkBackup(options: ReadOptions): Promise<BackupFacts> {
  return (await readThrough(options, new BackupChecker(options.source.location))).facts
}

export interface LoadedBackup {
  readonly snapshot: LoadedSnapshot
  readonly contents: BackupFacts & BackupState
}

/** As {@link checkBackup}, with the memory of a member. */
export async function loadBackup(options: ReadOptions): Promise<LoadedBackup> {
  const builder = new SnapshotBuilder()
  const checker = new BackupChecker(options.source.location, (data) => builder.add(data))
  const { facts, file } = await readThrough(options, checker)
  const snapshot = checker.judge(() => builder.finish(file))
  const { revision, keyCount, hash } = snapshot.description
  const { level, auth } = snapshot.stateMachine
  const state = { revision, keyCount, hash, featureLevel: level, authEnabled: auth.isEnabled }
  return { snapshot, contents: { ...facts, ...state } }
}

async function readThrough(options: ReadOptions, checker: BackupChecker): Promise<Checked> {
  const { source, sha256, progress, phase } = options
  const { chunks, sizeBytes } = await source.read()
  progress.begin(phase, sizeBytes)
  for await (const chunk of chunks) {
    checker.push(chunk)
    progress.add(chunk.length)
  }
  const checked = checker.finish()
  const found = checked.facts.sha256
  if (sha256 === undefined || sha256 === found || sha256 === checked.file.digest) return checked
  const detail = `${source.location} is a whole backup, but its SHA-256 is ${found}, not ${sha256}`
  const cure =
    'it is another backup than the one that is meant: correct the location or the checksum'
  throw new BackupFailure('CHECKSUM_MISMATCH', detail, { cure })
}
