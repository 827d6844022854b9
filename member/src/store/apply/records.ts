// Encodes records as etcd's KeyValue and Event messages, directly from the store's memory.

import type { KeyValue, Records } from '../mvcc/store.ts'
import { varintSize, type Writer } from '../../wire/writer.ts'

const KEY = (1 << 3) | 2
const CREATE_REVISION = 2 << 3
const MOD_REVISION = 3 << 3
const VERSION = 4 << 3
const VALUE = (5 << 3) | 2
const LEASE = 6 << 3
const EVENT_TYPE = 1 << 3
const EVENT_KV = (2 << 3) | 2
const EVENT_PREVIOUS = (3 << 3) | 2
const DELETE = 1

/** The capacity to reserve for a record's fields other than its key and value. */
export const RECORD_OVERHEAD_BYTES = 64

/** Writes the rows as a repeated field with this tag. */
export function writeRows(w: Writer, tag: number, records: Records): void {
  const { length } = records
  for (let row = 0; row < length; row++) {
    w.byte(tag)
    w.uint32(rowBytes(records, row))
    writeRow(w, records, row)
  }
}

/** Writes one element of such a repeated field. */
export function writeTaggedRow(
  w: Writer,
  { tag, records }: { readonly tag: number; readonly records: Records },
  row: number,
): void {
  w.byte(tag)
  w.uint32(rowBytes(records, row))
  writeRow(w, records, row)
}

/** Returns exactly how many bytes `writeRows` writes for the rows in `[from, to)`. */
export function rowsBytes(records: Records, { from = 0, to = records.length } = {}): number {
  let bytes = 0
  for (let row = from; row < to; row++) bytes += fieldBytes(rowBytes(records, row))
  return bytes
}

function rowBytes(records: Records, row: number): number {
  const valueBytes = records.valueLength(row)
  const lease = records.lease(row)
  return (
    fieldBytes(records.keyLength(row)) +
    (1 + varintSize(records.createRevision(row))) +
    (1 + varintSize(records.modRevision(row))) +
    (1 + varintSize(records.version(row))) +
    (valueBytes === 0 ? 0 : fieldBytes(valueBytes)) +
    (lease === '' ? 0 : 1 + Math.ceil(BigInt(`0x${lease}`).toString(2).length / 7))
  )
}

/** Returns the size of a field, including its tag and its length. */
function fieldBytes(bytes: number): number {
  return 1 + varintSize(bytes) + bytes
}

/** Writes the record as a field with this tag. */
export function writeRecord(w: Writer, tag: number, record: KeyValue): void {
  w.byte(tag)
  const mark = w.begin()
  writeFields(w, record)
  w.end(mark)
}

/** Writes the row as an event, followed by the key's previous record if one is given. */
export function writeEvent(
  w: Writer,
  { records, row }: { readonly records: Records; readonly row: number },
  previous: KeyValue | undefined,
): void {
  const isDelete = records.isTombstone(row)
  if (isDelete) {
    w.byte(EVENT_TYPE)
    w.byte(DELETE)
  }
  w.byte(EVENT_KV)
  const mark = w.begin()
  if (isDelete) {
    w.byte(KEY)
    w.bytes(records.key(row))
    w.byte(MOD_REVISION)
    w.safeInt(records.modRevision(row))
  } else {
    writeRow(w, records, row)
  }
  w.end(mark)
  if (previous !== undefined) writeRecord(w, EVENT_PREVIOUS, previous)
}

function writeRow(w: Writer, records: Records, row: number): void {
  w.byte(KEY)
  w.bytes(records.key(row))
  w.byte(CREATE_REVISION)
  w.safeInt(records.createRevision(row))
  w.byte(MOD_REVISION)
  w.safeInt(records.modRevision(row))
  w.byte(VERSION)
  w.safeInt(records.version(row))
  const value = records.value(row)
  if (value.length > 0) {
    w.byte(VALUE)
    w.bytes(value)
  }
  writeLease(w, records.lease(row))
}

function writeFields(w: Writer, record: KeyValue): void {
  w.byte(KEY)
  w.bytes(record.key)
  w.byte(CREATE_REVISION)
  w.safeInt(record.createRevision)
  w.byte(MOD_REVISION)
  w.safeInt(record.modRevision)
  w.byte(VERSION)
  w.safeInt(record.version)
  if (record.value.length > 0) {
    w.byte(VALUE)
    w.bytes(record.value)
  }
  writeLease(w, record.lease)
}

function writeLease(w: Writer, lease: string): void {
  if (lease === '') return
  w.byte(LEASE)
  w.uint64(BigInt(`0x${lease}`))
}
