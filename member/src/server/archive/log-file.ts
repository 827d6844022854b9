// The content of a log file is a sequence of consecutive batches, so files are merged by
// concatenation. A batch is six varints (after, index, revision, time, whether it ends at the
// cluster's head, and its checksum plus one or 0), followed by its entries as the WAL encodes them,
// each prefixed with its length.

import { Buffer } from 'node:buffer'
import { BackupFailure, isFailure } from '../backup/failure.ts'
import type { Entry } from '../../wire/raft-types.ts'
import { entrySize, readEntry, writeEntry } from '../../wire/raft-codec.ts'
import { isMalformed, malformed, Reader } from '../../wire/reader.ts'
import { Writer } from '../../wire/writer.ts'
import type { LogFile, Position } from './catalog.ts'
import type { ArchiveKeys } from './keys.ts'
import type { ArchiveStore } from './ports.ts'
import { unseal } from './sealed-file.ts'

/** This is far above a full batch plus the largest entry. */
const CONTENT_BYTES_MAX = 256 * 1024 * 1024
const HEADER_BYTES_MAX = 64
const LENGTH_BYTES_MAX = 5
const READ_ATTEMPTS_MAX = 3

export interface Archive {
  readonly store: ArchiveStore
  readonly keys: ArchiveKeys
}

export interface BatchEnd extends Position {
  /** True if the batch ends at the cluster's head. Only then is the revision exact. */
  readonly isHead: boolean
  /** The `checksumOf` the entry at `index`, where it is known. */
  readonly checksum: number | undefined
}

export interface Batch {
  readonly entries: readonly Entry[]
  readonly end: BatchEnd
}

export function encodeBatch({ entries, end }: Batch): Uint8Array {
  let capacity = HEADER_BYTES_MAX
  for (const entry of entries) capacity += LENGTH_BYTES_MAX + entrySize(entry)
  const writer = new Writer(capacity)
  const { index, revision, timeMs, isHead, checksum = -1 } = end
  const header = [index - entries.length, index, revision, timeMs, Number(isHead), checksum + 1]
  for (const value of header) writer.safeUint(value)
  for (const entry of entries) {
    writer.safeUint(entrySize(entry))
    writeEntry(writer, entry)
  }
  return writer.finish()
}

/** Resolves only once the whole file is verified. */
export async function readLogContent(archive: Archive, { name }: LogFile): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of unseal(archive.store.read(name), { ...archive, name })) {
    bytes += chunk.length
    if (bytes > CONTENT_BYTES_MAX) throw damaged(name, 'it is larger than any log file')
    chunks.push(chunk)
  }
  return Buffer.concat(chunks, bytes)
}

/** One failure among thousands of reads must not end a restore. The S3 library does the backoff. */
export async function retryingRead<T>(read: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read()
    } catch (error) {
      const isTransient = isFailure(error, 'STORAGE_UNREACHABLE', 'STORAGE_FAILED')
      if (!isTransient || attempt === READ_ATTEMPTS_MAX) throw error
    }
  }
}

/** Throws BACKUP_DAMAGED unless the batches are consecutive and span what the name says. */
export function* batchesOf(file: LogFile, content: Uint8Array): Generator<Batch, void, undefined> {
  const reader = new Reader(content)
  let index = file.after
  try {
    do {
      const batch = readBatch(reader, index)
      index = batch.end.index
      yield batch
    } while (reader.remaining > 0)
    if (index !== file.index) malformed('its last index does not match its file name')
  } catch (error) {
    throw isMalformed(error) ? damaged(file.name, (error as Error).message) : error
  }
}

export function damaged(name: string, reason: string): BackupFailure {
  return new BackupFailure('BACKUP_DAMAGED', `${name} is damaged: ${reason}`, {
    remedy: 'put back a good copy of the file, or choose a point that does not need it',
  })
}

function readBatch(reader: Reader, after: number): Batch {
  if (reader.safeUint() !== after) malformed('its batches are not consecutive')
  const [index, revision, timeMs] = [reader.safeUint(), reader.safeUint(), reader.safeUint()]
  const isHead = reader.bool()
  const stored = reader.safeUint()
  const entries: Entry[] = []
  for (let next = after + 1; next <= index; next++) {
    const outerEnd = reader.enter()
    const entry = readEntry(reader)
    reader.leave(outerEnd)
    if (entry.index !== next) malformed('its entries are not consecutive')
    entries.push(entry)
  }
  const checksum = stored === 0 ? undefined : stored - 1
  return { entries, end: { index, revision, timeMs, isHead, checksum } }
}
