// The keys of the store, all below `machine/NAME/`. Its state is the rows with the entries applied.
//
//   row/TABLE/KEY           a row as of a checkpoint, as JSON
//   journal/entry/POSITION  the rows that one batch wrote
//   journal/head            the position and ID of the last entry
//   journal/checkpoint      the position of the last checkpoint that was begun
//   journal/request/WRITER  calls that a program asks the last writer to run
//   journal/turn/WRITER     the milliseconds for which a program asks the others not to append
//   journal/reserve/N       says that reserve/N exists, which is too large to send to every program
//   client/ID               the name of a running Worker or QueueEvents

import { Buffer } from 'node:buffer'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { RaftbaseError } from '../../../../../../lib/errors.ts'
import type { Write } from './draft.ts'

/** A program refuses a journal of another format. */
export const FORMAT = 1
/** A checkpoint gives the rows of this table a time to live. */
export const RECEIPTS = 'receipt'
export const RECEIPT_TTL_SECONDS = 600

/** A value of this size fits the default of -max-request-bytes. */
export const VALUE_BYTES_MAX = 1400 * 1024
const ENTRY_BYTES_MAX = 16 * 1024 * 1024
const COMPRESS_FROM_BYTES = 4096
const COMPRESSED = 0

export interface Head {
  readonly format: number
  readonly position: number
  /** Tells this entry from other attempts at its position, also after a restore. */
  readonly id: string
  readonly writer: string
}

export interface JournalEntry extends Head {
  readonly previousId: string
  readonly writes: readonly Write[]
}

export interface Encoded {
  readonly entry: JournalEntry
  readonly value: Uint8Array
  /** The size before compression. */
  readonly bytes: number
}

export type Layout = ReturnType<typeof layoutOf>

export function layoutOf(name: string) {
  const root = `machine/${name}/`
  const journal = `${root}journal/`
  return {
    name,
    journal,
    entries: `${journal}entry/`,
    head: `${journal}head`,
    checkpoint: `${journal}checkpoint`,
    requests: `${journal}request/`,
    turns: `${journal}turn/`,
    reserveMarkers: `${journal}reserve/`,
    reserve: `${root}reserve/`,
    rows: `${root}row/`,
    clients: `${root}client/`,
  }
}

/** Throws REQUEST_TOO_LARGE unless the entry fits a request, and later each of its rows does. */
export function encodeEntry(entry: JournalEntry): Encoded {
  const json = Buffer.from(JSON.stringify(entry))
  const bytes = json.length
  if (bytes < COMPRESS_FROM_BYTES) return { entry, value: json, bytes }
  const isOversized = (write: Write): boolean =>
    Buffer.byteLength(JSON.stringify(write)) > VALUE_BYTES_MAX
  if (bytes <= VALUE_BYTES_MAX || (bytes <= ENTRY_BYTES_MAX && !entry.writes.some(isOversized))) {
    const value = Buffer.concat([Buffer.of(COMPRESSED), deflateRawSync(json, { level: 1 })])
    if (value.length <= VALUE_BYTES_MAX) return { entry, value, bytes }
  }
  throw tooLarge(bytes)
}

export function tooLarge(bytes: number): RaftbaseError {
  const message =
    "the call is too large: a job's data or result may take 1,400 KiB, and so may a whole flow after compression; store large data elsewhere, or split the flow"
  return new RaftbaseError('REQUEST_TOO_LARGE', message, { details: { bytes } })
}

export function decodeEntry(value: Uint8Array): Encoded {
  const json =
    value[0] === COMPRESSED
      ? inflateRawSync(value.subarray(1), { maxOutputLength: ENTRY_BYTES_MAX })
      : Buffer.from(value)
  return { entry: decodeHead(json.toString()) as JournalEntry, value, bytes: json.length }
}

export function decodeHead(json: string): Head {
  const head = JSON.parse(json) as Head
  if (head.format === FORMAT) return head
  const message = 'the queues were written in a newer format: upgrade raftbase in this program'
  throw new RaftbaseError('LEVEL_UNSUPPORTED', message, { details: { format: head.format } })
}
