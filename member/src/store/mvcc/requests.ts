// The requests to the key space, as data. Keys, values and leases mean the same as in etcd's v3
// API. Enumerations are strings, with 'unknown' for a wire value that this version does not know.

/**
 * A range by etcd's convention. Without `rangeEnd`, or with an empty one, it is the key alone. A
 * single 0x00 means "to the end".
 */
export interface Interval {
  readonly key: Uint8Array
  readonly rangeEnd?: Uint8Array | undefined
}

/** 'point' is one key, 'span' from key to rangeEnd, 'from' from key to the end. */
export function intervalKind(interval: Interval): 'point' | 'span' | 'from' {
  const end = interval.rangeEnd
  if (end === undefined || end.length === 0) return 'point'
  return end.length === 1 && end[0] === 0 ? 'from' : 'span'
}

export type SortOrder = 'none' | 'ascend' | 'descend' | 'unknown'
export type SortTarget = 'key' | 'version' | 'create' | 'mod' | 'value' | 'unknown'

export interface RangeQuery extends Interval {
  /** The maximum number of rows. If it is 0, negative or absent, there is no limit. */
  readonly limit?: number
  /** Reads the state at this main revision. If it is 0, negative or absent, the latest is read. */
  readonly revision?: number
  readonly sortOrder?: SortOrder
  readonly sortTarget?: SortTarget
  readonly keysOnly?: boolean
  readonly countOnly?: boolean
  /**
   * Counting may stop at this number, which is above the limit. The member uses it for its own
   * lists in key order. No client can set it.
   */
  readonly countMax?: number
  /** These bounds are inclusive. If one is 0 or absent, it does not apply. */
  readonly minModRevision?: number
  readonly maxModRevision?: number
  readonly minCreateRevision?: number
  readonly maxCreateRevision?: number
}

export interface PutRequest {
  readonly key: Uint8Array
  readonly value: Uint8Array
  /** The lease ID as 16 lower-case hex digits. If it is '' or absent, there is no lease. */
  readonly lease?: string
  /** If true, the response includes the replaced version. */
  readonly prevKv?: boolean
  /** Keep the stored value; `value` must be empty and the key must exist. */
  readonly ignoreValue?: boolean
  /** Keep the stored lease; `lease` must be none and the key must exist. */
  readonly ignoreLease?: boolean
  /**
   * The cluster time at which the key expires, in ms since 1970. If it is 0 or absent, the put
   * clears the key's deadline, unless `ignoreLease` keeps it.
   */
  readonly deadlineMs?: number
  /** The state machine turns this into `deadlineMs`, because the store does not know the time. */
  readonly ttlMs?: number
  /** The class of a key that may be evicted. If it is 0 or absent, the put makes the key durable. */
  readonly disposable?: number
}

export interface DeleteRequest extends Interval {
  /** If true, the response includes the deleted versions. */
  readonly prevKv?: boolean
}

/** `stored <result> given`: 'greater' holds if the stored operand is greater. */
export type CompareResult = 'equal' | 'greater' | 'less' | 'notEqual'

/** A guard. An operand that is absent is 0, or empty bytes. */
export type Compare = Interval & { readonly result: CompareResult } & CompareOperand

type CompareOperand =
  | { readonly target: 'version' | 'create' | 'mod'; readonly number?: number }
  | { readonly target: 'value'; readonly value?: Uint8Array }
  | { readonly target: 'lease'; readonly lease?: string }

export type TxnOp =
  | { readonly type: 'range'; readonly range: RangeQuery }
  | { readonly type: 'put'; readonly put: PutRequest }
  | { readonly type: 'delete'; readonly delete: DeleteRequest }
  | { readonly type: 'txn'; readonly txn: TxnRequest }
  /** No field of the oneof is set. Such an operation is always refused. */
  | { readonly type: 'none' }

/** The success branch runs if all guards hold, otherwise the failure branch. */
export interface TxnRequest {
  readonly compares: readonly Compare[]
  readonly success: readonly TxnOp[]
  readonly failure: readonly TxnOp[]
}
