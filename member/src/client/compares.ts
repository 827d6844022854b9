// Conditions that a write depends on.

import { type Compare, CompareResult, CompareTarget, newCompare } from '../wire/kv.gen.ts'

/** Somebody leads, or holds a lock, as long as this key has this create revision. */
export interface LockOwnership {
  readonly key: Uint8Array
  readonly token: number
}

/** The last change of the key has this revision; 0: there is no such key. */
export function unchanged(key: Uint8Array, revision: number): Compare {
  const targetUnion = { type: 'modRevision', value: BigInt(revision) } as const
  return newCompare({ key, result: CompareResult.EQUAL, target: CompareTarget.MOD, targetUnion })
}

export function heldBy({ key, token }: LockOwnership): Compare {
  const targetUnion = { type: 'createRevision', value: BigInt(token) } as const
  return newCompare({ key, result: CompareResult.EQUAL, target: CompareTarget.CREATE, targetUnion })
}
