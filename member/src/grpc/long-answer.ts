// An answer of the KV service with many records: one message, encoded piece by piece as its client reads. Rows copy nothing and
// never change, so a client that does not read holds one piece, and others are served between two (X4, X12).

import type { Records } from '../mvcc/store.ts'
import { Writer } from '../wire/writer.ts'
import { rowsBytes, writeTaggedRow } from './records.ts'

/** Shorter answers leave in one go. */
export const PIECE_BYTES = 256 * 1024
/** For the row that fills a piece; a larger one makes it grow. */
const SPARE_BYTES = 8192

/** A repeated field that is not encoded yet, and its length once it is. */
interface Rows {
  readonly tag: number
  readonly records: Records
  readonly length: number
}

export type Part = Uint8Array | Rows

export function rowsPart(tag: number, records: Records): Part {
  return { tag, records, length: rowsBytes(records) }
}

export function written(write: (w: Writer) => void): Part {
  const w = new Writer()
  write(w)
  return w.finish()
}

/** As a message within another. */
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

export function* piecesOf(parts: readonly Part[]): Generator<Uint8Array, void> {
  let w = new Writer(PIECE_BYTES + SPARE_BYTES)
  for (const part of parts) {
    const count = part instanceof Uint8Array ? 1 : part.records.length
    for (let row = 0; row < count; row++) {
      if (part instanceof Uint8Array) w.raw(part)
      else writeTaggedRow(w, part, row)
      if (w.length < PIECE_BYTES) continue
      yield w.finish()
      w = new Writer(PIECE_BYTES + SPARE_BYTES)
    }
  }
  if (w.length > 0) yield w.finish()
}
