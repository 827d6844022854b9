// Encodes and decodes the two bookkeeping keys that a migration keeps in its target. Their values
// are JSON, so that an administrator can read them. This module does no I/O.

import { Buffer } from 'node:buffer'
import { asBuffer } from '../../../../lib/bytes.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { OWNER_KEY, CHECKPOINT_KEY, quoteKey } from './keys.ts'

export interface Owner {
  /** The id of the source cluster. */
  readonly source: string
  /** A random ID for each run of the command. */
  readonly run: string
}

const STAGES = ['copy', 'follow', 'switch'] as const

/**
 * The progress of the copy. The stage says what the target holds:
 * - copy: the keys up to `after`, as the source had them at `revision`. Later keys are unknown.
 * - follow: all keys as of `revision`, and perhaps part of the next revision. No key expires.
 * - switch: the same, but keys are getting their leases and deadlines, and may have expired since.
 */
export interface Checkpoint {
  readonly stage: (typeof STAGES)[number]
  readonly revision: number
  readonly after?: Uint8Array
}

export function encodeOwner(owner: Owner): Uint8Array {
  return Buffer.from(JSON.stringify(owner))
}

export function decodeOwner(bytes: Uint8Array): Owner {
  const { source, run } = fieldsOf(OWNER_KEY, bytes)
  if (typeof source !== 'string' || typeof run !== 'string') throw unreadable(OWNER_KEY)
  return { source, run }
}

/**
 * `write` identifies the transaction, so that a run can find out whether it was applied after its
 * response was lost.
 */
export function encodeCheckpoint(
  { stage, revision, after }: Checkpoint,
  write: string,
): Uint8Array {
  const afterBase64 = after === undefined ? undefined : asBuffer(after).toString('base64')
  return Buffer.from(JSON.stringify({ stage, revision, afterBase64, write }))
}

export function decodeCheckpoint(bytes: Uint8Array | undefined): Checkpoint {
  if (bytes === undefined) throw unreadable(CHECKPOINT_KEY)
  const { stage: named, revision, afterBase64 } = fieldsOf(CHECKPOINT_KEY, bytes)
  const stage = STAGES.find((one) => one === named)
  const isRevision = typeof revision === 'number' && Number.isSafeInteger(revision) && revision > 0
  if (stage === undefined || !isRevision) throw unreadable(CHECKPOINT_KEY)
  if (typeof afterBase64 !== 'string') return { stage, revision }
  return { stage, revision, after: Buffer.from(afterBase64, 'base64') }
}

function fieldsOf(key: Uint8Array, bytes: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(asBuffer(bytes).toString()) as object) }
  } catch (cause) {
    throw unreadable(key, cause)
  }
}

function unreadable(key: Uint8Array, cause?: unknown): RaftbaseError {
  return new RaftbaseError(
    'CONDITION_FAILED',
    `the key ${quoteKey(key)} of the target is not as this command left it: begin again with a new target`,
    { cause },
  )
}
