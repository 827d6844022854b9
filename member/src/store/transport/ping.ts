// The number in a ping. Every release echoes any number, so it can carry the sender's pace without a
// further message or a negotiation. From the highest bit down, it has a marker (4 bits), `isSlow`,
// `mayLead`, `majorityMs` in tenths (16 bits) and a sequence number (10 bits). Releases up to 0.6.0
// count their pings from 0, and would reach the marker only after decades on one connection.

import type { Pace } from './transport.ts'

export const PING_SEQUENCES = 1 << 10

const MARKER = 0xe
const IS_SLOW = 1 << 27
const MAY_LEAD = 1 << 26
const TENTHS_MAX = 0xffff

export function pingNumber(count: number, pace: Pace | undefined): number {
  const sequence = count % PING_SEQUENCES
  if (pace === undefined) return sequence
  const tenths = Math.min(TENTHS_MAX, Math.ceil(pace.majorityMs * 10))
  const flags = (pace.isSlow ? IS_SLOW : 0) | (pace.mayLead ? MAY_LEAD : 0)
  return ((MARKER << 28) | flags | (tenths << 10) | sequence) >>> 0
}

export function paceOfPing(number: number): Pace | undefined {
  if (number >>> 28 !== MARKER) return undefined
  return {
    majorityMs: ((number >>> 10) & TENTHS_MAX) / 10,
    isSlow: (number & IS_SLOW) !== 0,
    mayLead: (number & MAY_LEAD) !== 0,
  }
}
