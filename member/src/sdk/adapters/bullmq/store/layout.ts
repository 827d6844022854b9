// The keys of the store, all below `machine/NAME/`. Its state is the rows with the entries applied.
//
//   row/TABLE/KEY           a row as of a checkpoint, as JSON
//   journal/entry/POSITION  the rows that one batch wrote
//   journal/head            the position and ID of the last entry
//   journal/checkpoint      the position of the last checkpoint that was begun
//   journal/request/WRITER  calls that a program asks the last writer to run, if that has no inbox
//   journal/turn/WRITER     the milliseconds for which a program asks the others not to append
//   journal/reserve/N       says that reserve/N exists, which is too large to send to every program
//   inbox/SERVER/WRITER     calls that a program asks SERVER to run, which no other program receives
//   client/ID               the name of a running Worker or QueueEvents

import { Buffer } from 'node:buffer'
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { invariant } from '../../../../../../lib/assert.ts'
import { RaftbaseError } from '../../../../../../lib/errors.ts'
import type { Write } from './draft.ts'

/** A program refuses a journal of another format. */
export const FORMAT = 1
/** A checkpoint gives the rows of this table a time to live. */
export const RECEIPTS = 'receipt'
export const RECEIPT_TTL_SECONDS = 600
export const QUEUES = 'queue'

/** A value of this size fits the default of -max-request-bytes. */
export const VALUE_BYTES_MAX = 1400 * 1024
const ENTRY_BYTES_MAX = 16 * 1024 * 1024
export const COMPRESS_FROM_BYTES = 4096
const COMPRESSED = 0
const NEWLINE = 0x0a
/** A row's key counts about this much against the quota, beyond the row's bytes in the journal. */
export const KEY_BYTES = 288

export interface Head {
  readonly format: number
  readonly position: number
  /** Tells this entry from other attempts at its position, also after a restore. */
  readonly id: string
  /** The program that takes requests: the one that wrote the entry, or its successor. */
  readonly writer: string
  /** Programs of release 0.5.0 watch no inbox. */
  readonly hasInbox?: true | undefined
}

export interface JournalEntry extends Head {
  readonly previousId: string
}

/** An entry's writes to one section. They are JSON until they are first read. */
export interface Line {
  readonly section: string
  readonly writes: readonly Write[] | Buffer
  readonly length: number
}

export interface Encoded {
  readonly entry: JournalEntry
  readonly lines: readonly Line[]
  readonly writeCount: number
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
    inboxes: `${root}inbox/`,
    reserve: `${root}reserve/`,
    rows: `${root}row/`,
    clients: `${root}client/`,
  }
}

/** A section is a table, or one row of the two tables from which every program needs a few rows. */
export function sectionOf(table: string, key: string | undefined): string {
  if (!hasSingleRows(table)) return table
  invariant(key !== undefined, 'a table of single rows is scanned', { table })
  return `${table}/${key}`
}

export function hasSingleRows(table: string): boolean {
  return table === RECEIPTS || table === QUEUES
}

export function tableOf(section: string): string {
  const first = section.split('/', 1)[0]!
  return hasSingleRows(first) ? first : section
}

const WRITES_START = ',"writes":[\n'
const LINE_END = ',\n'
const WRITES_END = ']}'

/**
 * Throws REQUEST_TOO_LARGE unless the entry fits a request, and later each of its rows does. The entry
 * is one JSON object with a line for each section, so that a reader can parse any of them alone:
 *
 *     {"position":7,…,"writeCount":3,"sections":["wait/q","queue/q"],"writes":[
 *     ["wait/q","a0a1","1",1],["wait/q","a0a2","2",1],
 *     ["queue","q",{…},0]]}
 */
export function encodeEntry(entry: JournalEntry, writes: readonly Write[]): Encoded {
  const groups = [...bySection(writes)]
  const texts = groups.map(([, group]) => JSON.stringify(group).slice(1, -1))
  const lines = groups.map(([section, group], i) => ({
    section,
    writes: group,
    length: texts[i]!.length,
  }))
  const writeCount = writes.length
  const header = JSON.stringify({ ...entry, writeCount, sections: groups.map(([name]) => name) })
  const json = Buffer.from(header.slice(0, -1) + WRITES_START + texts.join(LINE_END) + WRITES_END)
  const bytes = json.length
  if (bytes < COMPRESS_FROM_BYTES) return { entry, lines, writeCount, value: json, bytes }
  const isOversized = (write: Write): boolean =>
    Buffer.byteLength(JSON.stringify(write)) > VALUE_BYTES_MAX
  if (bytes <= VALUE_BYTES_MAX || (bytes <= ENTRY_BYTES_MAX && !writes.some(isOversized))) {
    const value = Buffer.concat([Buffer.of(COMPRESSED), deflateRawSync(json, { level: 1 })])
    if (value.length <= VALUE_BYTES_MAX) return { entry, lines, writeCount, value, bytes }
  }
  throw tooLarge(bytes)
}

/** Escaping can double a text, and a result is also copied into an event and to the job's parent. */
export function tooLarge(bytes: number): RaftbaseError {
  const message =
    "the call is too large: keep a job's result within 450 KiB of JSON, its data within 650 KiB, and a whole flow within 1,400 KiB after compression; store large data elsewhere, or split the flow"
  return new RaftbaseError('REQUEST_TOO_LARGE', message, { details: { bytes } })
}

export function decodeEntry(value: Uint8Array): Encoded {
  const plain =
    value[0] === COMPRESSED
      ? inflateRawSync(value.subarray(1), { maxOutputLength: ENTRY_BYTES_MAX })
      : value
  // Unread lines live until the next checkpoint, and a pooled buffer would keep its whole pool alive.
  const json = Buffer.from(new Uint8Array(plain).buffer)
  const bytes = json.length
  let start = json.indexOf(NEWLINE) + 1
  if (start === 0) {
    // Release 0.5.0 writes one line.
    const { writes, ...entry } = decodeHead(json.toString()) as JournalEntry & { writes: Write[] }
    const lines = Array.from(bySection(writes), ([section, group]) => {
      return { section, writes: group, length: Math.ceil((bytes * group.length) / writes.length) }
    })
    return { entry, lines, writeCount: writes.length, value, bytes }
  }
  const entry = decodeHead(json.toString('utf8', 0, start) + WRITES_END) as JournalEntry & {
    writeCount: number
    sections: string[]
  }
  const lines = entry.sections.map((section) => {
    const next = json.indexOf(NEWLINE, start) + 1
    const writes = json.subarray(start, next > 0 ? next - LINE_END.length : -WRITES_END.length)
    start = next
    return { section, writes, length: writes.length }
  })
  return { entry, lines, writeCount: entry.writeCount, value, bytes }
}

function bySection(writes: readonly Write[]): Map<string, Write[]> {
  return Map.groupBy(writes, (write) => sectionOf(write[0], write[1]))
}

export function decodeHead(json: string): Head {
  const head = JSON.parse(json) as Head
  if (head.format === FORMAT) return head
  const message = 'the queues were written in a newer format: upgrade raftbase in this program'
  throw new RaftbaseError('LEVEL_UNSUPPORTED', message, { details: { format: head.format } })
}
