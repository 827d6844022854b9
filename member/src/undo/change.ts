// Decides what an undo does with one key. This file is pure; docs/backup-command.md has the rules.

import { Buffer } from 'node:buffer'
import { asBuffer, equalBytes } from '../../../lib/bytes.ts'
import type { Pair } from '../bulk/pages.ts'
import type { KeyValue } from '../wire/mvcc.gen.ts'

export const ACTIONS = ['recreate', 'revert', 'delete'] as const
export const STATUSES = [
  'pending',
  'done',
  'unknown',
  'conflict',
  'tooLarge',
  'leaseGone',
  'leasedSince',
  'lock',
] as const

export type Action = (typeof ACTIONS)[number]
export type Status = (typeof STATUSES)[number]

export interface Change {
  /** The key and the value are packed, so that they do not keep their whole page in memory. */
  readonly key: string
  readonly value: string
  readonly lease: bigint
  readonly action: Action
  /** The write requires this `modRevision`, or with 0 that the key does not exist. */
  readonly expectedRevision: number
  status: Status
}

/** Returns one character for each byte. Packed keys sort as their bytes do. */
export function pack(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1')
}

export function unpack(text: string): Buffer {
  return Buffer.from(text, 'latin1')
}

/** Returns the change that makes the target equal to the source, or undefined if they are equal. */
export function changeOf({ key, source: wanted, target: found }: Pair): Change | undefined {
  const isInBoth = wanted !== undefined && found !== undefined
  if (isInBoth && wanted.lease === found.lease && equalBytes(wanted.value, found.value)) {
    return undefined
  }
  const isLeasedSince =
    found !== undefined && found.lease !== 0n && found.createRevision !== wanted?.createRevision
  return {
    key: pack(key),
    value: wanted === undefined ? '' : pack(wanted.value),
    lease: wanted?.lease ?? 0n,
    action: isInBoth ? 'revert' : wanted === undefined ? 'delete' : 'recreate',
    expectedRevision: found?.modRevision ?? 0,
    status: isLock(wanted) || isLock(found) ? 'lock' : isLeasedSince ? 'leasedSince' : 'pending',
  }
}

/** Returns the status of a pending change, given the key's current value. */
export function statusGiven(change: Change, current: KeyValue | undefined): Status {
  if ((current?.modRevision ?? 0) === change.expectedRevision) return 'pending'
  const isAsWanted =
    change.action === 'delete'
      ? current === undefined
      : current?.lease === change.lease && pack(current.value) === change.value
  return isAsWanted ? 'done' : 'conflict'
}

export function isPending({ status }: Change): boolean {
  return status === 'pending'
}

/** A reverse undo may find such a key `leasedSince`, and leave it. */
export function isBackWithLease({ status, lease }: Change): boolean {
  return status === 'done' && lease !== 0n
}

/**
 * Locks and elections name their key after its lease. The lease may outlive the lock, and its
 * holder would not release a restored lock a second time.
 */
function isLock(entry: KeyValue | undefined): boolean {
  if (entry === undefined || entry.lease === 0n) return false
  return pack(entry.key).endsWith(`/${entry.lease.toString(16)}`)
}
