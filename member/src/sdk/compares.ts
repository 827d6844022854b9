// Builds the compares of conditional writes, and fences the writes of a lock holder.

import { prefixEnd } from '../../../lib/bytes.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { FENCE_LOST } from '../client/failures.ts'
import {
  type Compare,
  CompareResult,
  CompareTarget,
  newCompare,
  newRangeRequest,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
} from '../wire/kv.gen.ts'

/** A program holds a lock or leadership as long as `key` has the create revision `token`. */
export interface LockOwnership {
  readonly key: Uint8Array
  readonly token: number
}

/** Requires that the key was last changed at `revision`, or with 0 that it does not exist. */
export function unchanged(key: Uint8Array, revision: number): Compare {
  const targetUnion = { type: 'modRevision', value: BigInt(revision) } as const
  return newCompare({ key, result: CompareResult.EQUAL, target: CompareTarget.MOD, targetUnion })
}

/** Returns true if a compare from `unchanged` fails for the key as it was found. */
export function hasChanged(
  { targetUnion }: Compare,
  found: { readonly modRevision: number } | undefined,
): boolean {
  return targetUnion?.value !== BigInt(found?.modRevision ?? 0)
}

export function exists(key: Uint8Array): Compare {
  const targetUnion = { type: 'version', value: 0n } as const
  return newCompare({
    key,
    result: CompareResult.GREATER,
    target: CompareTarget.VERSION,
    targetUnion,
  })
}

/** Requires that the key exists, and that its value is `prefix` followed by anything more. */
export function valueStartsWith(key: Uint8Array, prefix: string): Compare[] {
  const bound = (result: Compare['result'], value: Uint8Array): Compare =>
    newCompare({ key, result, target: CompareTarget.VALUE, targetUnion: { type: 'value', value } })
  const bytes = Buffer.from(prefix)
  return [bound(CompareResult.GREATER, bytes), bound(CompareResult.LESS, prefixEnd(bytes))]
}

export function heldBy({ key, token }: LockOwnership): Compare {
  const targetUnion = { type: 'createRevision', value: BigInt(token) } as const
  return newCompare({ key, result: CompareResult.EQUAL, target: CompareTarget.CREATE, targetUnion })
}

/** Makes a transaction conditional on the lock, if there is one. */
export function fenced(txn: TxnRequest, ownership: LockOwnership | undefined): TxnRequest {
  if (ownership === undefined) return txn
  const failure = [...txn.failure, readOf(ownership.key)]
  return { compare: [heldBy(ownership), ...txn.compare], success: txn.success, failure }
}

/** Throws LOCK_LOST if a transaction from `fenced` failed because of its lock. */
export function mustHaveHeld(response: TxnResponse, ownership: LockOwnership | undefined): void {
  if (response.succeeded || ownership === undefined) return
  if (foundAt(response, response.responses.length - 1)?.createRevision === ownership.token) return
  throw new RaftbaseError('LOCK_LOST', FENCE_LOST)
}

/** Returns the key that the read at this position of a branch found. */
export function foundAt({ responses }: TxnResponse, position: number) {
  const response = responses[position]?.response
  return response?.type === 'responseRange' ? response.value.kvs[0] : undefined
}

export function readOf(key: Uint8Array): RequestOp {
  return { request: { type: 'requestRange', value: newRangeRequest({ key }) } }
}
