// Decides which key ranges an undo covers. The keys of state machines are left out: their replicas
// have applied the log there already, and would diverge if it changed.

import { Buffer } from 'node:buffer'
import { prefixEnd } from '../../../../lib/bytes.ts'
import { MACHINES_PREFIX } from '../../sdk/machine/layout.ts'

export interface KeyRange {
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

const MACHINE_KEYS: KeyRange = rangeOf(MACHINES_PREFIX)

export function enclosesMachines(prefix: string): boolean {
  return prefix !== MACHINES_PREFIX && MACHINES_PREFIX.startsWith(prefix)
}

/** Machines trim their history, so a range across their keys could not even be read in the past. */
export function rangesOf(prefix: string): readonly KeyRange[] {
  const { key, rangeEnd } = rangeOf(prefix)
  if (!enclosesMachines(prefix)) return [{ key, rangeEnd }]
  return [
    { key, rangeEnd: MACHINE_KEYS.key },
    { key: MACHINE_KEYS.rangeEnd, rangeEnd },
  ]
}

function rangeOf(prefix: string): KeyRange {
  const key = Buffer.from(prefix)
  return { key: prefix === '' ? Uint8Array.of(0) : key, rangeEnd: prefixEnd(key) }
}
