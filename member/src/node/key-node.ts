// What front ends ask of the key space beside single keys (facade.ts): lists, writes on a condition, and changes as they
// come.

import { RaftbaseError } from '../../../lib/errors.ts'
import type { Caller } from './auth-node.ts'
import type { CallOptions, Consistency, DeleteResult, KeyValue, PutResult } from './types.ts'

export interface ListRequest {
  /** Empty: every key. */
  readonly prefix: Uint8Array
  /** Only keys behind this one. */
  readonly after?: Uint8Array
  /** At most so many; fewer where they are large. */
  readonly limit: number
  readonly revision?: number
  readonly consistency: Consistency
}

export interface ListResult {
  /** The store's revision at evaluation. */
  readonly revision: number
  /** In the order of their keys. */
  readonly kvs: readonly KeyValue[]
  /** Whether there are keys behind the last of these. */
  readonly more: boolean
}

/** What a key must be like for a write to happen. */
export type KeyCondition =
  | { readonly type: 'absent' }
  | { readonly type: 'present' }
  /** It still has the value that was put at this revision. */
  | { readonly type: 'unchanged'; readonly modRevision: number }

export interface KeyChange {
  readonly key: Uint8Array
  readonly modRevision: number
  /** Undefined for a deletion. */
  readonly kv: KeyValue | undefined
}

/** An array, or a list that makes each change when it is asked for. */
export interface KeyChanges {
  readonly length: number
  at(position: number): KeyChange | undefined
}

/** None of these may throw. */
export interface KeyListener {
  /** Whether it has memory for changes of about this size; if not, it calls `resume` later. */
  admit?(bytes: number): boolean
  /**
   * Changes in the order of their revisions, of which none is split. Their bytes never change. Returns whether more
   * can be taken; if not, `resume` of the watch says when.
   */
  changed(changes: readonly KeyChange[]): boolean
  /** As `changed`, for one revision of about `bytes` that is too large to go through in one go. */
  changedMany?(changes: KeyChanges, bytes: number): boolean
  /** What comes next is compacted: the present has to be read anew. Nothing follows. */
  compacted(compactRevision: number): void
  /** The member takes part no more or, with an error, the caller may read no more. Nothing follows. */
  ended(error?: RaftbaseError): void
}

export interface KeyWatch {
  /** Changes after this one are told. */
  readonly since: number
  resume(): void
  close(): void
}

export interface KeyNode {
  /** Rejects as `get` of a member does. */
  list(request: ListRequest, options: CallOptions): Promise<ListResult>
  /** Rejects with CONDITION_FAILED, and as `put`. */
  putIf(
    request: {
      readonly key: Uint8Array
      readonly value: Uint8Array
      readonly condition: KeyCondition
    },
    options: CallOptions,
  ): Promise<PutResult>
  /** Rejects with CONDITION_FAILED, and as `delete`. */
  deleteIf(
    request: { readonly key: Uint8Array; readonly condition: KeyCondition },
    options: CallOptions,
  ): Promise<DeleteResult>
  /** Changes after `since`, or from now on. Throws NOT_READY, as `get` for a caller who may not, and REVISION_COMPACTED. */
  watch(
    request: {
      readonly prefix: Uint8Array
      readonly since?: number
      readonly caller?: Caller | undefined
    },
    listener: KeyListener,
  ): KeyWatch
}

/** `revision`: of the state that was looked at. */
export function conditionFailed(revision: number): RaftbaseError {
  return new RaftbaseError('CONDITION_FAILED', "the key does not meet the request's condition", {
    details: { revision },
  })
}
