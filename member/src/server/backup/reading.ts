// Reads and verifies a whole backup, and optionally builds the state that it contains. Nothing is
// written, except for the temporary copy that a streamed etcd file needs.

import { createHash } from 'node:crypto'
import type { BackupFacts, BackupState } from '../../../../lib/contracts/backup-result.ts'
import { hasCode, type RaftbaseError } from '../../../../lib/errors.ts'
import { isBolt } from './etcd/bolt.ts'
import { loadEtcdBackup } from './etcd/download.ts'
import { HASH_CHECKED_ANYWAY, HEAD_BYTES, kindOf } from './snapshot-kind.ts'
import { type LoadedSnapshot, SnapshotBuilder } from '../../store/node/snapshots/restore.ts'
import { VERSION } from '../../version.ts'
import {
  type PortableSnapshot,
  PortableSnapshotDecoder,
} from '../../store/wal/portable-snapshot.ts'
import { BackupFailure } from './failure.ts'
import type { Progress } from './progress.ts'
import type { BackupSource, Content, StorageContext } from './storage.ts'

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
    this.translateErrors(() => {
      for (const data of this.#decoder.push(chunk)) this.#onData(data)
    })
  }

  /** Throws unless the backup was whole. */
  finish(): Checked {
    const file = this.translateErrors(() => this.#decoder.finish())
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

  /**
   * Runs a function that decodes the bytes, and translates its errors into failures of this backup.
   */
  translateErrors<T>(decode: () => T): T {
    try {
      return decode()
    } catch (cause) {
      if (hasCode(cause, 'SNAPSHOT_REFUSED')) {
        const detail = `${this.#location} was written by a newer version than ${VERSION}`
        const remedy = 'use the version that took the backup, or a later one'
        throw new BackupFailure('BACKUP_TOO_NEW', detail, { remedy, cause })
      }
      if (!hasCode(cause, 'SNAPSHOT_CORRUPT')) throw cause
      const { message, details } = cause as RaftbaseError
      const { offset } = details
      const where = typeof offset === 'number' ? ` at byte ${offset}` : ''
      const what = offset === 0 ? kindOf(this.#head) : `is damaged: ${message}${where}`
      const remedy = 'copy the backup again, byte for byte, or choose another one'
      throw new BackupFailure('BACKUP_DAMAGED', `${this.#location} ${what}`, { remedy, cause })
    }
  }
}

export interface ReadOptions {
  readonly source: BackupSource
  /**
   * The SHA-256 of the whole file, or the digest at its end, which `raftbase snapshot save` prints.
   */
  readonly sha256: string | undefined
  readonly progress: Progress
  readonly phase: 'downloading' | 'verifying'
}

export interface LoadOptions extends ReadOptions, StorageContext {
  /** If true, an etcd file is accepted even if its own hash is missing or wrong. */
  readonly skipsHashCheck?: boolean
}

/**
 * Verifies a backup with the memory of one frame. Rejects with a failure of the checker or the
 * source, or with CHECKSUM_MISMATCH.
 */
export async function checkBackup(options: ReadOptions): Promise<BackupFacts> {
  const checker = new BackupChecker(options.source.location)
  for await (const chunk of (await openContent(options)).chunks) checker.push(chunk)
  const { facts, file } = checker.finish()
  compareChecksum(options, facts, file.digest)
  return facts
}

export interface LoadedBackup {
  readonly snapshot: LoadedSnapshot
  readonly contents: BackupFacts & BackupState
}

interface Loaded {
  readonly snapshot: LoadedSnapshot
  readonly facts: BackupFacts
}

/**
 * Works like {@link checkBackup}, but builds the state and needs a member's memory. It also reads
 * etcd's files.
 */
export async function loadBackup(options: LoadOptions): Promise<LoadedBackup> {
  const content = await openContent(options)
  const { snapshot, facts } = await withHead(content.chunks, (head, chunks) =>
    (isBolt(head) ? loadOfEtcd : loadOwn)({ ...content, chunks }, options),
  )
  const { revision, keyCount, hash, digest } = snapshot.description
  compareChecksum(options, facts, digest)
  const { level, auth } = snapshot.stateMachine
  const state = { revision, keyCount, hash, featureLevel: level, authEnabled: auth.isEnabled }
  return { snapshot, contents: { ...facts, ...state } }
}

async function loadOwn({ chunks }: Content, options: LoadOptions): Promise<Loaded> {
  const { source, skipsHashCheck, warn } = options
  if (skipsHashCheck === true) warn(HASH_CHECKED_ANYWAY)
  const builder = new SnapshotBuilder()
  const checker = new BackupChecker(source.location, (data) => builder.add(data))
  for await (const chunk of chunks) checker.push(chunk)
  const { facts, file } = checker.finish()
  return { snapshot: checker.translateErrors(() => builder.finish(file)), facts }
}

async function loadOfEtcd(content: Content, options: LoadOptions): Promise<Loaded> {
  const { location } = options.source
  // A checksum from the user stands in for the hash that a copied database lacks.
  const unlessSkipped = options.sha256 === undefined ? 'required' : 'ifPresent'
  const hashCheck = options.skipsHashCheck === true ? 'skipped' : unlessSkipped
  const { sha256, ...snapshot } = await loadEtcdBackup(content, { ...options, location, hashCheck })
  const { bytes: sizeBytes, clusterId, index: raftIndex, term: raftTerm } = snapshot.description
  return { snapshot, facts: { location, sizeBytes, sha256, clusterId, raftIndex, raftTerm } }
}

/** Reading the chunks reports the progress. */
async function openContent({ source, progress, phase }: ReadOptions): Promise<Content> {
  const content = await source.read()
  progress.begin(phase, content.sizeBytes)
  async function* counted(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const chunk of content.chunks) {
      yield chunk
      progress.add(chunk.length)
    }
  }
  return { ...content, chunks: counted() }
}

/** Gives `use` the first bytes and the whole stream, and closes the stream afterwards. */
async function withHead<T>(
  chunks: Content['chunks'],
  use: (head: Buffer, whole: Content['chunks']) => Promise<T>,
): Promise<T> {
  const iterator = chunks[Symbol.asyncIterator]()
  let head = Buffer.alloc(0)
  async function* whole(): AsyncGenerator<Uint8Array, void, undefined> {
    yield head
    yield* { [Symbol.asyncIterator]: () => iterator }
  }
  try {
    while (head.length < HEAD_BYTES) {
      const next = await iterator.next()
      if (next.done === true) break
      head = Buffer.concat([head, next.value])
    }
    return await use(head, whole())
  } finally {
    await iterator.return?.()
  }
}

function compareChecksum({ sha256 }: ReadOptions, facts: BackupFacts, digest: string): void {
  const { location, sha256: found } = facts
  if (sha256 === undefined || sha256 === found || sha256 === digest) return
  const detail = `${location} is a complete backup, but its SHA-256 is ${found}, not ${sha256}`
  const remedy = 'this is not the expected backup: correct the location or the checksum'
  throw new BackupFailure('CHECKSUM_MISMATCH', detail, { remedy })
}
