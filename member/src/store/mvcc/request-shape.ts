// Validates single requests, and whole transactions before they are proposed. The checks are pure
// functions of the request and do not depend on the store.

import { unreachable } from '../../../../lib/assert.ts'
import { hasDuplicateKey } from './duplicate-keys.ts'
import type { RefusalReason } from './refusal.ts'
import type { DeleteRequest, PutRequest, RangeQuery, TxnOp, TxnRequest } from './requests.ts'

/** Up to this many operations are compared in pairs, by the last bytes of their keys. */
const PLAIN_OPS_MAX = 32
const END_BYTES = 16

export function checkPut(request: PutRequest): RefusalReason | undefined {
  if (request.key.length === 0) return 'keyNotProvided'
  if (request.ignoreValue === true && request.value.length > 0) return 'valueProvided'
  const hasLease = request.lease !== undefined && request.lease !== ''
  return request.ignoreLease === true && hasLease ? 'leaseProvided' : undefined
}

export function checkDelete(request: DeleteRequest): RefusalReason | undefined {
  return request.key.length === 0 ? 'keyNotProvided' : undefined
}

export function checkRange(query: RangeQuery): RefusalReason | undefined {
  if (query.key.length === 0) return 'keyNotProvided'
  const isUnknown = query.sortOrder === 'unknown' || query.sortTarget === 'unknown'
  return isUnknown ? 'invalidSortOption' : undefined
}

/** Returns the first reason to refuse the transaction regardless of the store, or undefined. */
export function validateTxn(
  request: TxnRequest,
  limits: { readonly opsMax: number },
): RefusalReason | undefined {
  const reason = checkShape(request, limits.opsMax)
  if (reason !== undefined) return reason
  if (isPlain(request.success) && isPlain(request.failure)) return undefined
  return hasDuplicateKey(request) ? 'duplicateKey' : undefined
}

/**
 * Returns true if a quick check shows that the branch writes no key twice. Most branches pass,
 * which saves building sets of keys.
 */
function isPlain(ops: readonly TxnOp[]): boolean {
  if (ops.length > PLAIN_OPS_MAX) return false
  for (let i = 0; i < ops.length; i++) {
    const op = ops[i]!
    if (op.type === 'txn' || (op.type === 'delete' && ops.length > 1)) return false
    if (op.type !== 'put') continue
    for (let j = 0; j < i; j++) {
      const other = ops[j]!
      if (other.type === 'put' && endAlike(op.put.key, other.put.key)) return false
    }
  }
  return true
}

/** True for equal keys, and seldom for others. */
function endAlike(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  const first = Math.max(0, a.length - END_BYTES)
  for (let i = a.length - 1; i >= first; i--) if (a[i] !== b[i]) return false
  return true
}

function checkShape(request: TxnRequest, opsMax: number): RefusalReason | undefined {
  const { compares, success, failure } = request
  const ops = Math.max(compares.length, success.length, failure.length)
  if (ops > opsMax) return 'tooManyOps'
  for (const compare of compares) if (compare.key.length === 0) return 'keyNotProvided'
  for (const op of [...success, ...failure]) {
    const reason = checkOp(op, opsMax - ops)
    if (reason !== undefined) return reason
  }
  return undefined
}

function checkOp(op: TxnOp, opsMax: number): RefusalReason | undefined {
  switch (op.type) {
    case 'range':
      return checkRange(op.range)
    case 'put':
      return checkPut(op.put)
    case 'delete':
      return checkDelete(op.delete)
    case 'txn':
      return checkShape(op.txn, opsMax)
    case 'none':
      return 'keyNotFound'
    default:
      return unreachable(op)
  }
}
