// Checks the argument of `kv.write`, and turns it into the compares and operations of a request.

import {
  type Compare,
  newDeleteRangeRequest,
  newPutRequest,
  type PutRequest,
  type RequestOp,
} from '../wire/kv.gen.ts'
import { unchanged } from './compares.ts'
import { type Key, keyBytes, type Value, valueBytes } from './entry.ts'
import type { Lifetime, Lifetimes } from './expiring-keys.ts'
import { TTL } from './expiry.ts'
import { checkArgument, checkOptions, KEY, type Validator, NAME, REVISION } from './options.ts'

/** One part of `kv.write`. A check writes nothing. An `ifRevision` of 0 requires a missing key. */
export type KeyWrite =
  | {
      readonly type: 'put'
      readonly key: Key
      readonly value: Value
      readonly ttlSeconds?: number | undefined
      readonly ifRevision?: number | undefined
    }
  | { readonly type: 'delete'; readonly key: Key; readonly ifRevision?: number | undefined }
  | { readonly type: 'check'; readonly key: Key; readonly ifRevision: number }

const FIELDS = { type: NAME, key: KEY, ifRevision: REVISION }
const PUT_FIELDS = {
  ...FIELDS,
  ttlSeconds: TTL,
  value: { accepted: 'a value', isValid: () => true },
}
const WRITES: Validator = {
  accepted: "an array of objects whose type is 'put', 'delete' or 'check'",
  isValid: (value) =>
    Array.isArray(value) &&
    value.every((write?: KeyWrite) => ['put', 'delete', 'check'].includes(write?.type ?? '')),
}

/** @internal */
export function operationsOf(writes: readonly KeyWrite[]): {
  readonly compares: readonly Compare[]
  readonly operations: readonly RequestOp[]
  readonly lifetimes: Lifetimes
} {
  checkArgument('kv.write', 'writes', writes, WRITES)
  const compares: Compare[] = []
  const operations: RequestOp[] = []
  const lifetimes = new Map<PutRequest, Lifetime>()
  for (const write of writes) {
    checkOptions('kv.write', write, write.type === 'put' ? PUT_FIELDS : FIELDS)
    const key = keyBytes(write.key)
    if (write.ifRevision !== undefined) compares.push(unchanged(key, write.ifRevision))
    if (write.type === 'put') {
      const value = newPutRequest({ key, value: valueBytes(write.value) })
      if (write.ttlSeconds !== undefined) lifetimes.set(value, { ttlSeconds: write.ttlSeconds })
      operations.push({ request: { type: 'requestPut', value } })
    } else if (write.type === 'delete') {
      const value = newDeleteRangeRequest({ key })
      operations.push({ request: { type: 'requestDeleteRange', value } })
    } else checkArgument('kv.write', 'ifRevision', write.ifRevision, REVISION)
  }
  return { compares, operations, lifetimes }
}
