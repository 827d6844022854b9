// The keys that a migration treats specially: its own two bookkeeping keys, and keys that it cannot
// copy.

import { Buffer } from 'node:buffer'
import { asBuffer, equalBytes } from '../../../../lib/bytes.ts'
import { quoteGiven } from '../../../../lib/config/config.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'

/** This key names the source, and the only run that may write. */
export const OWNER_KEY = Buffer.from('raftbase-migrate/owner')
/** This key holds the checkpoint of the copy. */
export const CHECKPOINT_KEY = Buffer.from('raftbase-migrate/place')

export const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) } as const

/** The prefix under which sdk/machine/layout.ts keeps state machines. */
export const MACHINE_PREFIX = Buffer.from('machine/')

export function isBookkeeping(key: Uint8Array): boolean {
  return equalBytes(key, OWNER_KEY) || equalBytes(key, CHECKPOINT_KEY)
}

/** Returns the key as a string with one character for each byte. */
export function keyText(key: Uint8Array): string {
  return asBuffer(key).toString('latin1')
}

export function quoteKey(key: Uint8Array): string {
  return quoteGiven(asBuffer(key).toString())
}

/** Throws for a key of the source that would mean something else in the target. */
export function mustBeCopyable({ key, value }: KeyValue): void {
  if (isBookkeeping(key)) {
    throw new RaftbaseError(
      'CONDITION_FAILED',
      `the source is itself the target of an unfinished migration (it has the key ${quoteKey(key)}): check the order of --from and --to, or finish that one with --switch`,
    )
  }
  const isOfMachine =
    equalBytes(key.subarray(0, MACHINE_PREFIX.length), MACHINE_PREFIX) &&
    /\/log\/[^/]+$|\/snapshot$/.test(keyText(key)) &&
    /^\{"(command|version|revision)":/.test(keyText(value.subarray(0, 16)))
  if (isOfMachine) {
    throw new RaftbaseError(
      'CONDITION_FAILED',
      `the source holds a state machine (key ${quoteKey(key)}), whose commands are ordered by revisions, and a copy gives keys new revisions: call upgrade() on the machine first, or move this cluster with "raftbase snapshot save" and "raftbase snapshot restore"`,
    )
  }
}
