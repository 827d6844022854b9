// A KV response with many records: one message, encoded piece by piece as its client reads. Rows
// are immutable and are not copied, so a client that does not read holds only one piece. Other
// clients are served between pieces (X4, X12).

import type { Records, Slices } from '../../store/mvcc/store.ts'
import { Writer } from '../../wire/writer.ts'
import { rowsBytes, writeTaggedRow } from '../../store/apply/records.ts'

/** Shorter responses are sent whole. */
export const PIECE_BYTES = 256 * 1024
/** Extra capacity for the row that fills a piece. A larger row makes the buffer grow. */
const SPARE_BYTES = 8192
const MEASURED_AT_ONCE = 512
/** A row in a list of records takes this much memory. */
export const ROW_BYTES = 24

/** A repeated field that is not encoded yet, with its encoded length. */
interface Rows {
  readonly tag: number
  readonly records: Records
  readonly length: number
  readonly largestBytes: number
}

export type Part = Uint8Array | Rows

/** Measures the rows in slices, because the length depends on every row. */
export function* rowsPart(tag: number, records: Records): Slices<Part> {
  let length = 0
  let largestBytes = 0
  for (let from = 0; from < records.length; from += MEASURED_AT_ONCE) {
    const to = Math.min(from + MEASURED_AT_ONCE, records.length)
    length += rowsBytes(records, { from, to })
    for (let row = from; row < to; row++) {
      largestBytes = Math.max(largestBytes, records.keyLength(row) + records.valueLength(row))
    }
    yield
  }
  return { tag, records, length, largestBytes }
}

export function written(write: (w: Writer) => void): Part {
  const w = new Writer()
  write(w)
  return w.finish()
}

/** Wraps the parts as a nested message. */
export function nested(tag: number, parts: readonly Part[]): Part[] {
  const head = written((w) => {
    w.byte(tag)
    w.safeUint(lengthOf(parts))
  })
  return [head, ...parts]
}

export function lengthOf(parts: readonly Part[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}

/** Returns the memory that the lists of rows take. */
export function listBytes(parts: readonly Part[]): number {
  let rows = 0
  for (const part of parts) if (!(part instanceof Uint8Array)) rows += part.records.length
  return ROW_BYTES * rows
}

/** Returns the most memory that a response holds while it is sent: its parts and one piece. */
export function sendingBytes(parts: readonly Part[]): number {
  let writtenBytes = 0
  let largestBytes = 0
  for (const part of parts) {
    if (part instanceof Uint8Array) writtenBytes += part.length
    else largestBytes = Math.max(largestBytes, part.largestBytes)
  }
  return listBytes(parts) + writtenBytes + PIECE_BYTES + largestBytes
}

/**
 * Encodes the parts in pieces of about `pieceBytes`, without splitting a row or an encoded part.
 */
export function* piecesOf(
  parts: readonly Part[],
  pieceBytes = PIECE_BYTES,
): Generator<Uint8Array, void> {
  let w = new Writer(pieceBytes + SPARE_BYTES)
  for (const part of parts) {
    const count = part instanceof Uint8Array ? 1 : part.records.length
    for (let row = 0; row < count; row++) {
      if (part instanceof Uint8Array) w.raw(part)
      else writeTaggedRow(w, part, row)
      if (w.length < pieceBytes) continue
      yield w.finish()
      w = new Writer(pieceBytes + SPARE_BYTES)
    }
  }
  if (w.length > 0) yield w.finish()
}
