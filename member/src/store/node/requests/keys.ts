// Implements the REST API's lists, conditional writes and watches with the ranges, transactions and
// watchers that the member has for etcd clients.

import { invariant } from '../../../../../lib/assert.ts'
import { compareBytes, prefixEnd } from '../../../../../lib/bytes.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { IncrementRequest, RequestBody, TouchRequest } from '../../apply/request.ts'
import type { IncrementResult, Need, TouchResult } from '../../apply/state-machine.ts'
import type { Compare, KeyValue, WatchBatch, TxnOp, Watcher, WatchOwner } from '../../mvcc/store.ts'
import {
  conditionFailed,
  type KeyChange,
  type KeyCondition,
  type KeyListener,
  type KeyNode,
  type KeyWatch,
  type ListRequest,
  type ListResult,
} from '../key-node.ts'
import type { CallOptions, DeleteResult, PutResult } from '../types.ts'
import { incrementResult, rangeResult, touchResult, txnResult } from './outcomes.ts'
import type { ServingMember } from '../facade.ts'
import { checkOverdue } from '../time/overdue.ts'

/** The most bytes of keys and values in one list. */
const LIST_BYTES_MAX = 4 * 1024 * 1024
const FIRST_KEY = new Uint8Array(1)

export class Keys implements KeyNode {
  readonly #member: () => ServingMember
  readonly #watches = new Set<PrefixWatch>()

  /** `member` throws NOT_READY while no member is serving. */
  constructor(member: () => ServingMember) {
    this.#member = member
  }

  async list(request: ListRequest, options: CallOptions): Promise<ListResult> {
    const { prefix, after, limit, revision, consistency } = request
    const member = this.#member()
    await member.requests.confirm(consistency, options)
    const { store } = member.stateMachine
    const first = firstOf(prefix)
    member.access.mustHave(options.caller, needOf(prefix))
    const key = after === undefined || compareBytes(after, first) < 0 ? first : keyAfter(after)
    const at = revision === undefined ? {} : { revision }
    const query = { key, rangeEnd: prefixEnd(prefix), limit, countMax: limit + 1, ...at }
    // A page at a past revision may have to skip any number of keys that did not exist then.
    const isCostly = (revision !== undefined || store.isWriting) && store.isCostlyRange(query)
    const found = isCostly
      ? await member.requests.inSlices(store.rangeInSlices(query), options)
      : store.range(query)
    // The permissions may have changed while the read waited.
    if (isCostly) member.access.mustHave(options.caller, needOf(prefix))
    const result = rangeResult(found)
    checkOverdue(member, query, result.kvs)
    const kvs: KeyValue[] = []
    let bytes = 0
    for (let row = 0; row < result.kvs.length; row++) {
      const kv = result.kvs.at(row)
      bytes += kv.key.length + kv.value.length
      if (bytes > LIST_BYTES_MAX && kvs.length > 0) break
      kvs.push(kv)
    }
    return { revision: result.revision, kvs, more: result.more || kvs.length < result.kvs.length }
  }

  async putIf(
    { key, value, ttlMs = 0, condition }: Parameters<KeyNode['putIf']>[0],
    options: CallOptions,
  ): Promise<PutResult> {
    const done = await this.#writeIf(
      condition,
      { type: 'put', put: { key, value, ttlMs } },
      options,
    )
    invariant(done.type === 'put', 'a put was answered as something else', { type: done.type })
    const { revision, version, createRevision } = done.put
    return { revision, version, createRevision }
  }

  async touch(request: TouchRequest, options: CallOptions): Promise<TouchResult> {
    return this.#member().requests.propose({ type: 'touch', ...request }, options, touchResult)
  }

  async increment(request: IncrementRequest, options: CallOptions): Promise<IncrementResult> {
    const body = { type: 'increment', ...request } as const
    return this.#member().requests.propose(body, options, incrementResult)
  }

  async deleteIf(
    { key, condition }: { readonly key: Uint8Array; readonly condition: KeyCondition },
    options: CallOptions,
  ): Promise<DeleteResult> {
    const done = await this.#writeIf(condition, { type: 'delete', delete: { key } }, options)
    invariant(done.type === 'delete', 'a delete was answered as something else', {
      type: done.type,
    })
    const { revision, deleted } = done.delete
    return { revision, deleted }
  }

  watch(
    { prefix, since, caller }: Parameters<KeyNode['watch']>[0],
    listener: KeyListener,
  ): KeyWatch {
    const member = this.#member()
    member.access.mustHave(caller, needOf(prefix))
    if (member.refusal !== undefined) throw member.refusal
    const { revision, compactRevision } = member.stateMachine.store
    if (since !== undefined && since < compactRevision) {
      const details = { revision, compactRevision }
      throw new RaftbaseError('REVISION_COMPACTED', 'the revision has been compacted', { details })
    }
    const reader = caller && { ...caller, isPinned: false }
    const reauthorize = (): void => {
      const error = member.access.errorOf(reader, needOf(prefix))
      if (error !== undefined) watch.end(error)
    }
    const unsubscribe = member.access.onChange(reauthorize, () => reader)
    const onOver = (): void => {
      unsubscribe()
      this.#watches.delete(watch)
    }
    const watch = new PrefixWatch({ member, listener, since: since ?? revision, onOver })
    this.#watches.add(watch)
    watch.begin(prefix)
    return watch
  }

  /** Ends all watches, because the member no longer participates. */
  close(): void {
    for (const watch of this.#watches) watch.end()
  }

  async #writeIf(condition: KeyCondition, op: KeyWrite, options: CallOptions) {
    const { key } = op.type === 'put' ? op.put : op.delete
    const compares = [{ key, ...guardOf(condition) }]
    const request: RequestBody = { type: 'txn', compares, success: [op], failure: [] }
    const txn = await this.#member().requests.propose(request, options, txnResult)
    if (!txn.succeeded) throw conditionFailed(txn.revision)
    return txn.responses[0]!
  }
}

type KeyWrite = Extract<TxnOp, { type: 'put' | 'delete' }>

function guardOf(condition: KeyCondition): Omit<Extract<Compare, { number?: number }>, 'key'> {
  switch (condition.type) {
    case 'absent':
      return { target: 'version', result: 'equal', number: 0 }
    case 'present':
      return { target: 'version', result: 'greater', number: 0 }
    default:
      return { target: 'mod', result: 'equal', number: condition.modRevision }
  }
}

class PrefixWatch implements WatchOwner, KeyWatch {
  readonly #member: ServingMember
  readonly #listener: KeyListener
  readonly #onOver: () => void
  readonly since: number
  #watcher: Watcher | undefined
  isReady = true

  constructor(options: {
    readonly member: ServingMember
    readonly listener: KeyListener
    readonly since: number
    readonly onOver: () => void
  }) {
    this.#member = options.member
    this.#listener = options.listener
    this.#onOver = options.onOver
    this.since = options.since
  }

  begin(prefix: Uint8Array): void {
    const startRevision = this.since + 1
    const range = { key: firstOf(prefix), rangeEnd: prefixEnd(prefix), startRevision }
    this.#watcher = this.#member.watching.watch(range, this)
  }

  admit(bytes: number): boolean {
    return this.#listener.admit?.(bytes) ?? true
  }

  deliver({ records, rows, largeBytes }: WatchBatch): void {
    const changeAt = (row: number): KeyChange => ({
      key: records.key(row),
      modRevision: records.modRevision(row),
      kv: records.isTombstone(row) ? undefined : records.at(row),
    })
    if (largeBytes === undefined || this.#listener.changedMany === undefined) {
      this.isReady = this.#listener.changed(rows.map(changeAt))
      return
    }
    const at = (i: number) => (i < rows.length ? changeAt(rows[i]!) : undefined)
    this.isReady = this.#listener.changedMany({ length: rows.length, at }, largeBytes)
  }

  compacted(compactRevision: number): void {
    this.#onOver()
    this.#listener.compacted(compactRevision)
  }

  resume(): void {
    this.isReady = true
    if (this.#watcher !== undefined) this.#member.watching.resume(this.#watcher)
  }

  close(): void {
    this.#onOver()
    if (this.#watcher !== undefined) this.#member.watching.cancel(this.#watcher)
  }

  end(error?: RaftbaseError): void {
    this.close()
    this.#listener.ended(error)
  }
}

function needOf(prefix: Uint8Array): Need {
  return { type: 'read', key: firstOf(prefix), rangeEnd: prefixEnd(prefix) }
}

/** Returns the first key of a prefix. The empty key does not exist. */
function firstOf(prefix: Uint8Array): Uint8Array {
  return prefix.length === 0 ? FIRST_KEY : prefix
}

function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}
