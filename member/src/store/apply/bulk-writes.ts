// Executes in slices the requests whose work grows with the store rather than with their own size
// (docs/internals/decisions/storage.md#0076). Nothing is visible before the last slice, and the outcome is
// the one that the state machine gives in one go.

import { unreachable } from '../../../../lib/assert.ts'
import { intervalKind, type Refusal, type Slices, type Store } from '../mvcc/store.ts'
import { type BatchBody, DEADLINE_LEVEL, LEASE_LEVEL, type RequestBody } from './operations.ts'
import type { ApplyOutcome } from './outcome.ts'
import { withDeadlines } from './put-expiries.ts'
import type { DecodedRequest } from './request.ts'

export type BulkRequest = BulkWrite | (DecodedRequest & { readonly request: BatchBody })

export interface BulkWrite extends DecodedRequest {
  readonly request: Extract<RequestBody, { type: 'deleteRange' | 'txn' | 'leaseRevoke' }>
}

/** Returns true if applying the request at once may block other work. Members may disagree. */
export function isBulk(
  decoded: DecodedRequest | undefined,
  store: Pick<Store, 'isCostlyTxn'>,
): decoded is BulkRequest {
  const whole = decoded?.request
  const request =
    whole?.type === 'batch' && whole.writes.length === 1 ? whole.writes[0]!.request : whole
  if (request === undefined) return false
  switch (request.type) {
    case 'put':
    case 'touch':
    case 'increment':
    case 'batch':
    case 'expire':
    case 'compaction':
    case 'trimHistory':
    case 'raiseRevision':
    case 'leaseGrant':
    case 'memberAttributes':
    case 'finalize':
    case 'alarm':
    case 'auth':
    case 'login':
    case 'tokens':
      return false
    case 'txn':
      return store.isCostlyTxn(request)
    case 'deleteRange':
      return intervalKind(request) !== 'point'
    case 'leaseRevoke':
      return true
    default:
      return unreachable(request)
  }
}

export function* executeInSlices(
  { store, leases }: { readonly store: Store; readonly leases: Map<string, number> },
  { request, level }: BulkWrite,
  { timeMs, ...options }: { readonly skipsRanges: boolean; readonly timeMs: number },
): Slices<ApplyOutcome | Refusal> {
  if (request.type === 'deleteRange') {
    const deleted = yield* store.deleteInSlices(request)
    return deleted.ok ? { type: 'deleteRange', delete: deleted } : deleted
  }
  if (request.type === 'txn') {
    const leaseExists = (lease: string): boolean => level < LEASE_LEVEL || leases.has(lease)
    const timed = level < DEADLINE_LEVEL ? request : withDeadlines(request, timeMs)
    const txn = yield* store.txnInSlices(timed, { ...options, leaseExists })
    return txn.ok ? { type: 'txn', txn } : txn
  }
  const { id } = request
  if (!leases.has(id)) {
    const { revision, compactRevision } = store
    return { ok: false, reason: 'leaseNotFound', revision, compactRevision }
  }
  const revision = yield* store.deleteLeasedInSlices(id)
  leases.delete(id)
  return { type: 'leaseRevoke', id, revision }
}
