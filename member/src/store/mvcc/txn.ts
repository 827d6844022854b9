// Transactions evaluate guards and then run one of two branches, nested to any depth that the
// operation limit allows. First, every guard on the path taken is evaluated against the state
// before the transaction. Next, the chosen branches are checked for anything that would be refused.
// Finally, they are executed in one main revision.

import { invariant, InvariantViolation, unreachable } from '../../../../lib/assert.ts'
import { compareBytes, EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type { Location } from './record-log.ts'
import { type RangeResult, placesOf, refuseRevision } from './range.ts'
import { leaseHalf } from './records.ts'
import { type Refusal, type RefusalReason, refuse } from './refusal.ts'
import { checkDelete, checkPut, checkRange } from './request-shape.ts'
import type {
  Compare,
  CompareResult,
  PutRequest,
  RangeQuery,
  TxnOp,
  TxnRequest,
} from './requests.ts'
import type { Slab } from './slab.ts'
import { BYTES_PER_KEY, type SliceBudget, type Slices } from './slices.ts'
import type { State } from './state.ts'
import type { DeleteResult, PutResult, WriteTxn } from './write-txn.ts'

export type TxnOpResult =
  | { readonly type: 'range'; readonly range: RangeResult }
  | { readonly type: 'put'; readonly put: PutResult }
  | { readonly type: 'delete'; readonly delete: DeleteResult }
  | { readonly type: 'txn'; readonly txn: TxnResult }

export interface TxnResult {
  readonly ok: true
  /** The new revision if the executed branch changed something, else the one before. */
  readonly revision: number
  readonly succeeded: boolean
  /** One for each operation of the executed branch, in order. */
  readonly responses: readonly TxnOpResult[]
}

/** See sliced-txn.ts. */
interface SlicedParts {
  readonly budget: SliceBudget
  nextGuardResult(): boolean
  range(query: RangeQuery, txn: WriteTxn): Slices<RangeResult>
}

export interface TxnOptions {
  /**
   * Returns true if the lease exists now. Without this function, every lease counts as existing.
   */
  readonly leaseExists?: (lease: string) => boolean
}

/** The chosen branch of a transaction, and those of its nested transactions in order. */
interface Path {
  readonly succeeded: boolean
  readonly ops: readonly TxnOp[]
  readonly nested: readonly Path[]
}

/**
 * Chooses the branches of `request` or refuses it, and changes nothing. `sliced`, if given, has
 * evaluated the guards. The request has passed validateTxn. If it is invalid nonetheless, it is
 * refused where the problem is met.
 */
export function planTxn(
  state: State,
  request: TxnRequest,
  options: TxnOptions,
  sliced?: SlicedParts,
): Path | Refusal {
  const path = choose(state, request, sliced)
  return precheck(state, path, options) ?? path
}

/** Returns true if both branches hold only ranges, so that the request needs no log entry. */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  return [...request.success, ...request.failure].every((op) => op.type === 'range')
}

function choose(state: State, request: TxnRequest, sliced: SlicedParts | undefined): Path {
  const succeeded =
    sliced?.nextGuardResult() ?? request.compares.every((compare) => holds(state, compare))
  const ops = succeeded ? request.success : request.failure
  const nested: Path[] = []
  for (const op of ops) if (op.type === 'txn') nested.push(choose(state, op.txn, sliced))
  return { succeeded, ops, nested }
}

/** Returns the reason, if any, why the chosen branches cannot be executed. */
function precheck(state: State, path: Path, options: TxnOptions): Refusal | undefined {
  let nestedCount = 0
  for (const op of path.ops) {
    const refusal =
      op.type === 'txn'
        ? precheck(state, path.nested[nestedCount++]!, options)
        : precheckOp(state, op, options)
    if (refusal !== undefined) return refusal
  }
  return undefined
}

function precheckOp(
  state: State,
  op: Exclude<TxnOp, { type: 'txn' }>,
  options: TxnOptions,
): Refusal | undefined {
  switch (op.type) {
    case 'range':
      return refuseShape(state, checkRange(op.range)) ?? refuseRevision(op.range, state)
    case 'put':
      return refuseShape(state, checkPut(op.put)) ?? refusePut(state, op.put, options)
    case 'delete':
      return refuseShape(state, checkDelete(op.delete))
    case 'none':
      return refuse('keyNotFound', state)
    default:
      return unreachable(op)
  }
}

function refuseShape(state: State, reason: RefusalReason | undefined): Refusal | undefined {
  return reason === undefined ? undefined : refuse(reason, state)
}

function refusePut(state: State, put: PutRequest, options: TxnOptions): Refusal | undefined {
  if (put.lease !== undefined && put.lease !== '' && options.leaseExists?.(put.lease) === false) {
    return refuse('leaseNotFound', state)
  }
  const needsKey = put.ignoreValue === true || put.ignoreLease === true
  if (!needsKey || state.locateLive(put.key, Infinity) >= 0) return undefined
  return refuse('keyNotFound', state)
}

/** Executes the chosen branches, and pauses only with `sliced`. The caller commits. */
export function* executeTxn(txn: WriteTxn, path: Path, sliced?: SlicedParts): Slices<TxnResult> {
  const responses: TxnOpResult[] = []
  let nestedCount = 0
  for (const op of path.ops) {
    switch (op.type) {
      case 'range': {
        const range =
          sliced === undefined ? txn.range(op.range) : yield* sliced.range(op.range, txn)
        responses.push({ type: 'range', range: mustSucceed(range) })
        break
      }
      case 'put':
        responses.push({ type: 'put', put: executePut(txn, op.put) })
        sliced?.budget.add(op.put.value.length / BYTES_PER_KEY)
        break
      case 'delete': {
        const deleted = yield* txn.deleteInSlices(op.delete, sliced?.budget)
        responses.push({ type: 'delete', delete: mustSucceed(deleted) })
        break
      }
      case 'txn':
        responses.push({
          type: 'txn',
          txn: yield* executeTxn(txn, path.nested[nestedCount++]!, sliced),
        })
        break
      default:
        throw new InvariantViolation('operation passed the pre-check', { type: op.type })
    }
    if (sliced?.budget.spend() === true) yield
  }
  return { ok: true, revision: txn.revision, succeeded: path.succeeded, responses }
}

/**
 * A put may keep the stored value or lease of a key that an earlier delete "to the end" in the same
 * transaction has removed. Nothing is left to keep, so it writes an empty value and no lease.
 */
function executePut(txn: WriteTxn, put: PutRequest): PutResult {
  const result = txn.put(put)
  if (result.ok || result.reason !== 'keyNotFound') return mustSucceed(result)
  return mustSucceed(txn.put({ ...put, ignoreValue: false, ignoreLease: false }))
}

function mustSucceed<T extends { readonly ok: true }>(result: T | Refusal): T {
  invariant(result.ok, 'operation refused after the pre-check', result.ok ? {} : { ...result })
  return result
}

/**
 * Returns true if the guard holds for every key of its interval, or for a missing key if the
 * interval is empty.
 */
function holds(state: State, compare: Compare): boolean {
  const { index, log } = state
  const { from, to } = placesOf(state, compare)
  let isEmpty = true
  for (let place = index.firstLive(from, to); place < to; place = index.firstLive(place + 1, to)) {
    isEmpty = false
    const location = log.mustLocate(index.sequenceAt(place))
    if (!holdsAt(state, compare, location)) return false
  }
  return !isEmpty || holdsAt(state, compare, -1)
}

/** Returns true if the guard holds for the record at `at`, or with -1 for a missing key. */
export function holdsAt(state: State, compare: Compare, at: Location): boolean {
  // A missing key has zero numbers, and no value that could be compared.
  if (at < 0 && compare.target === 'value') return false
  return satisfies(compare.result, orderOf(state, compare, at))
}

/** Compares the stored operand with the given one. The result is negative if the stored is less. */
function orderOf(state: State, compare: Compare, at: Location): number {
  const slab = at < 0 ? undefined : state.log.slabOf(at)
  const word = at < 0 ? 0 : state.log.wordOf(at)
  switch (compare.target) {
    case 'version':
      return (slab?.version(word) ?? 0) - (compare.number ?? 0)
    case 'create':
      return (slab?.createRevision(word) ?? 0) - (compare.number ?? 0)
    case 'mod':
      return (slab?.main(word) ?? 0) - (compare.number ?? 0)
    case 'lease':
      return compareLease(slab, word, compare.lease)
    case 'value':
      return compareBytes(slab?.value(word) ?? EMPTY_BYTES, compare.value ?? EMPTY_BYTES)
    default:
      return unreachable(compare)
  }
}

/** The protocol compares lease IDs as signed 64-bit numbers. */
function compareLease(slab: Slab | undefined, word: number, given: string | undefined): number {
  const high = ((slab?.leaseHigh(word) ?? 0) | 0) - (leaseHalf(given, 'high') | 0)
  return high === 0 ? (slab?.leaseLow(word) ?? 0) - leaseHalf(given, 'low') : high
}

function satisfies(result: CompareResult, order: number): boolean {
  switch (result) {
    case 'equal':
      return order === 0
    case 'notEqual':
      return order !== 0
    case 'greater':
      return order > 0
    case 'less':
      return order < 0
    default:
      return unreachable(result)
  }
}
