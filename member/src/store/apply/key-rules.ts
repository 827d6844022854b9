// States which keys each operation writes. The checks of size, TTL and class, eviction and the bound
// on copied values all follow from this table, and an operation without a row does not compile.
// Every release must apply an entry alike, so a released row changes only with a new feature level.

import type { PutRequest, Store, TxnRequest } from '../mvcc/store.ts'
import { type BatchWrite, type KeyOperation, type RequestBody, somePut } from './operations.ts'

const KEY_BYTES_MAX = 2 ** 24 - 1
const VALUE_BYTES_MAX = 2 ** 26

/** A key with the value, expiry and class that a request gives it. */
type KeyWrite = Pick<PutRequest, 'key'> & Partial<PutRequest>
type WriteTest = (write: KeyWrite) => boolean
type Values = Pick<Store, 'get'>

interface KeyRules<Body> {
  /** Tests each write that the request may make. Their TTLs and classes are validated. */
  readonly someWrite: (body: Body, holds: WriteTest) => boolean
  /**
   * If true, the sizes of the writes are checked, and the entry evicts. Other entries must not
   * evict, because those that members propose for themselves may carry no quota.
   */
  readonly mayAddKeys: boolean
  /** The most bytes of stored values that the request stores again if it is applied now. */
  readonly copiedBytes: (body: Body, store: Values) => number
}

/** An operation that names a key cannot take this row by mistake: its type refuses that. */
const WRITES_NO_KEY: KeyRules<Exclude<RequestBody, KeyOperation>> = {
  someWrite: () => false,
  mayAddKeys: false,
  copiedBytes: () => 0,
}

const KEY_RULES: {
  readonly [Type in RequestBody['type']]: KeyRules<Extract<RequestBody, { type: Type }>>
} = {
  put: { someWrite: itself, mayAddKeys: true, copiedBytes: copiedByPut },
  txn: { someWrite: somePut, mayAddKeys: true, copiedBytes: copiedByTxn },
  increment: { someWrite: itself, mayAddKeys: true, copiedBytes: () => 0 },
  touch: { someWrite: itself, mayAddKeys: false, copiedBytes: copiedByTouch },
  deleteRange: { someWrite: () => false, mayAddKeys: false, copiedBytes: () => 0 },
  // Each write of a batch is checked, and evicts, by its own row.
  batch: {
    someWrite: () => false,
    mayAddKeys: false,
    copiedBytes: ({ writes }) => copiedByWrites(writes),
  },
  expire: WRITES_NO_KEY,
  compaction: WRITES_NO_KEY,
  trimHistory: WRITES_NO_KEY,
  raiseRevision: WRITES_NO_KEY,
  leaseGrant: WRITES_NO_KEY,
  leaseRevoke: WRITES_NO_KEY,
  memberAttributes: WRITES_NO_KEY,
  finalize: WRITES_NO_KEY,
  alarm: WRITES_NO_KEY,
  auth: WRITES_NO_KEY,
  login: WRITES_NO_KEY,
  tokens: WRITES_NO_KEY,
}

function rulesOf(body: RequestBody): KeyRules<RequestBody> {
  // The compiler cannot see that the row and the body are of the same type.
  return KEY_RULES[body.type] as KeyRules<RequestBody>
}

export function someWrite(body: RequestBody, holds: WriteTest): boolean {
  return rulesOf(body).someWrite(body, holds)
}

export function mayAddKeys(body: RequestBody): boolean {
  return rulesOf(body).mayAddKeys
}

export function copiedBytes(body: RequestBody, store: Values): number {
  return rulesOf(body).copiedBytes(body, store)
}

export function hasTooLargeWrite(body: RequestBody): boolean {
  const rules = rulesOf(body)
  return rules.mayAddKeys && rules.someWrite(body, isTooLarge)
}

function isTooLarge({ key, value }: KeyWrite): boolean {
  return key.length > KEY_BYTES_MAX || (value?.length ?? 0) > VALUE_BYTES_MAX
}

function itself(write: KeyWrite, holds: WriteTest): boolean {
  return holds(write)
}

export function copiedByWrites(writes: readonly BatchWrite[]): number {
  return writes.reduce((sum, write) => sum + (write.copiedBytes ?? 0), 0)
}

function copiedByTouch({ key }: KeyWrite, store: Values): number {
  const found = key.length === 0 ? undefined : store.get(key)
  return found === undefined || found.lease === '' ? 0 : found.value.length
}

function copiedByPut(put: PutRequest, store: Values): number {
  return put.ignoreValue === true ? (store.get(put.key)?.value.length ?? 0) : 0
}

function copiedByTxn(txn: TxnRequest, store: Values): number {
  return Math.max(copiedByBranch(txn.success, store), copiedByBranch(txn.failure, store))
}

function copiedByBranch(ops: TxnRequest['success'], store: Values): number {
  let bytes = 0
  for (const op of ops) {
    if (op.type === 'put') bytes += copiedByPut(op.put, store)
    else if (op.type === 'txn') bytes += copiedByTxn(op.txn, store)
  }
  return bytes
}
