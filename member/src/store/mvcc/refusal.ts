// The key space returns refusals as results and does not throw them. The front ends map the reasons
// to their own errors.

export type RefusalReason =
  /** The revision is below the compact revision. */
  | 'compacted'
  /** The revision is above the current one. */
  | 'future'
  | 'keyNotProvided'
  | 'keyNotFound'
  | 'valueProvided'
  | 'leaseProvided'
  | 'leaseNotFound'
  | 'tooManyOps'
  | 'duplicateKey'
  | 'invalidSortOption'

export interface Refusal {
  readonly ok: false
  readonly reason: RefusalReason
  /** The store's revisions at the time, or 0 if the refusal did not involve a store. */
  readonly revision: number
  readonly compactRevision: number
}

export function refuse(
  reason: RefusalReason,
  at: { readonly revision: number; readonly compactRevision: number } = NOWHERE,
): Refusal {
  return { ok: false, reason, revision: at.revision, compactRevision: at.compactRevision }
}

const NOWHERE = { revision: 0, compactRevision: 0 } as const
