// The key operations that front ends need beyond single keys (facade.ts): lists, conditional writes
// and watches.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { IncrementRequest, TouchRequest } from '../apply/request.ts'
import type { IncrementResult, TouchResult } from '../apply/state-machine.ts'
import type { Principal } from './auth-node.ts'
import type { CallOptions, Consistency, DeleteResult, KeyValue, PutResult } from './types.ts'

export interface ListRequest {
  /** An empty prefix selects every key. */
  readonly prefix: Uint8Array
  /** The list has only keys that sort after this one. */
  readonly after?: Uint8Array
  /** The most keys to return. The list has fewer if they are large. */
  readonly limit: number
  readonly revision?: number
  readonly consistency: Consistency
}

export interface ListResult {
  /** The store's revision at evaluation. */
  readonly revision: number
  /** The entries are sorted by key. */
  readonly kvs: readonly KeyValue[]
  /** True if more keys follow the last one in `kvs`. */
  readonly more: boolean
}

/** The condition that a key must meet for a write to be applied. */
export type KeyCondition =
  | { readonly type: 'absent' }
  | { readonly type: 'present' }
  /** The key still has the value that was put at this revision. */
  | { readonly type: 'unchanged'; readonly modRevision: number }

export interface KeyChange {
  readonly key: Uint8Array
  readonly modRevision: number
  /** Undefined for a deletion. */
  readonly kv: KeyValue | undefined
}

/** An array, or a list that builds each change on demand. */
export interface KeyChanges {
  readonly length: number
  at(position: number): KeyChange | undefined
}

/** None of these may throw. */
export interface KeyListener {
  /**
   * Returns true if the listener has memory for changes of about this size. If not, the listener
   * calls `resume` later.
   */
  admit?(bytes: number): boolean
  /**
   * Delivers changes in revision order, and never splits a revision. Their bytes never change.
   * Returns true if the listener can take more. If not, the listener calls the watch's `resume`
   * later.
   */
  changed(changes: readonly KeyChange[]): boolean
  /**
   * Works like `changed`, for one revision of about `bytes` that is too large to process at once.
   */
  changedMany?(changes: KeyChanges, bytes: number): boolean
  /**
   * The next changes have been compacted, so the client must read the current state again. No
   * further calls follow.
   */
  compacted(compactRevision: number): void
  /**
   * The member no longer participates or, with an error, the caller has lost read permission. No
   * further calls follow.
   */
  ended(error?: RaftbaseError): void
}

export interface KeyWatch {
  /** The watch delivers the changes after this revision. */
  readonly since: number
  resume(): void
  close(): void
}

export interface KeyNode {
  /** Rejects as a member's `get` does. */
  list(request: ListRequest, options: CallOptions): Promise<ListResult>
  /** Rejects with CONDITION_FAILED, and as `put` does. */
  putIf(
    request: {
      readonly key: Uint8Array
      readonly value: Uint8Array
      readonly ttlMs?: number
      readonly condition: KeyCondition
    },
    options: CallOptions,
  ): Promise<PutResult>
  /** Gives a key a new deadline. Rejects as a `put` with a TTL does, and with LOCK_LOST. */
  touch(request: TouchRequest, options: CallOptions): Promise<TouchResult>
  /** Rejects as `touch` does, and with INVALID_ARGUMENT if the value or the sum is no counter. */
  increment(request: IncrementRequest, options: CallOptions): Promise<IncrementResult>
  /** Rejects with CONDITION_FAILED, and as `delete` does. */
  deleteIf(
    request: { readonly key: Uint8Array; readonly condition: KeyCondition },
    options: CallOptions,
  ): Promise<DeleteResult>
  /**
   * Watches the changes after `since`, or from now on. Throws NOT_READY, REVISION_COMPACTED, and as
   * `get` does for a caller without permission.
   */
  watch(
    request: {
      readonly prefix: Uint8Array
      readonly since?: number
      readonly caller?: Principal | undefined
    },
    listener: KeyListener,
  ): KeyWatch
}

/** `revision` is that of the state in which the condition was evaluated. */
export function conditionFailed(revision: number): RaftbaseError {
  return new RaftbaseError('CONDITION_FAILED', "the key does not meet the request's condition", {
    details: { revision },
  })
}
