// Builds the compares of conditional writes.

import { type Compare, CompareResult, CompareTarget, newCompare } from '../wire/kv.gen.ts'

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

export function heldBy({ key, token }: LockOwnership): Compare {
  const targetUnion = { type: 'createRevision', value: BigInt(token) } as const
  return newCompare({ key, result: CompareResult.EQUAL, target: CompareTarget.CREATE, targetUnion })
}
