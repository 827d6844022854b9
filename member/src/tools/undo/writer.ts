// Writes a plan in batches, and records the outcome in each change. Every write is a
// compare-and-swap, so a batch whose response was lost can be sent again.

import { hasCode } from '../../../../lib/errors.ts'
import { hasReason } from '../../client/failures.ts'
import { unchanged } from '../../sdk/compares.ts'
import { EXPIRING_TXN, TXN } from '../../client/methods.ts'
import { withDeadlines } from '../../client/bulk/deadlines.ts'
import { inParallel } from '../../client/bulk/parallel.ts'
import { TXN_OPS_DEFAULT } from '../../config/limits.ts'
import * as kv from '../../wire/kv.gen.ts'
import { type Change, isPending, markExpired, statusGiven, unpack } from './change.ts'
import type { Cluster } from './cluster.ts'
import { markGoneLeases } from './plan.ts'

const BATCH_BYTES_MAX = 512 * 1024
const BATCHES_AT_ONCE = 8
const OPERATION_BYTES = 48
const WRITE = { ...TXN, isIdempotent: true } as const
const EXPIRING_WRITE = { ...EXPIRING_TXN, isIdempotent: true } as const
const READ = { ...WRITE, isRead: true } as const

export class Writer {
  readonly #cluster: Cluster
  /** Members do not publish their limits, so these two shrink when a batch is refused. */
  #keysMax = TXN_OPS_DEFAULT
  #bytesMax = BATCH_BYTES_MAX
  /** Each acknowledged batch has made one revision. */
  batchCount = 0
  /** No key that this writer has marked as done was written after this revision. */
  lastRevision = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** After a failure or an abort, it waits for the batches under way and then rejects. */
  write(changes: readonly Change[], signal: AbortSignal): Promise<void> {
    return inParallel(
      this.#batches(changes),
      (batch) => this.#write(batch, signal),
      BATCHES_AT_ONCE,
    )
  }

  *#batches(changes: readonly Change[]): Generator<readonly Change[]> {
    let batch: Change[] = []
    let bytes = 0
    for (const change of changes) {
      if (!isPending(change)) continue
      const isFull = batch.length >= this.#keysMax || bytes + bytesOf(change) > this.#bytesMax
      if (isFull && batch.length > 0) {
        yield batch
        batch = []
        bytes = 0
      }
      batch.push(change)
      bytes += bytesOf(change)
    }
    if (batch.length > 0) yield batch
  }

  /** The recursion ends because each repetition has fewer keys. */
  async #write(changes: readonly Change[], signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    markExpired(changes, this.#cluster.timeMs)
    const batch = changes.filter(isPending)
    if (batch.length === 0) return
    const obstacle = await this.#attempt(batch)
    if (obstacle === undefined) return
    const rest = batch.filter(isPending)
    if (rest.length === 0) return
    if (rest.length < batch.length) return this.#write(rest, signal)
    if (rest.length === 1) {
      rest[0]!.status = obstacle
      return
    }
    const half = rest.length >> 1
    await this.#write(rest.slice(0, half), signal)
    await this.#write(rest.slice(half), signal)
  }

  /** Returns what kept the batch from being written, and marks the keys known to have caused it. */
  async #attempt(
    batch: readonly Change[],
  ): Promise<'conflict' | 'leaseGone' | 'tooLarge' | undefined> {
    let response: kv.TxnResponse
    try {
      response = await this.#send(batch)
    } catch (error) {
      if (hasCode(error, 'NOT_FOUND')) {
        await markGoneLeases(this.#cluster, batch)
        return 'leaseGone'
      }
      if (this.#maybeShrink(batch, error)) return 'tooLarge'
      if (hasCode(error, 'OUTCOME_UNKNOWN')) for (const change of batch) change.status = 'unknown'
      throw error
    }
    if (!response.succeeded) {
      await this.#readBack(batch)
      return 'conflict'
    }
    for (const change of batch) change.status = 'done'
    this.batchCount++
    this.lastRevision = Math.max(this.lastRevision, response.header!.revision)
    return undefined
  }

  #send(batch: readonly Change[]): Promise<kv.TxnResponse> {
    const txn = transactionOf(batch)
    if (batch.every(({ deadlineMs }) => deadlineMs === 0)) return this.#cluster.call(WRITE, txn)
    const puts = batch.filter(({ action }) => action !== 'delete')
    const expiries = puts.map(({ deadlineMs }) => ({ ttlMs: 0, deadlineMs, disposable: 0 }))
    return this.#cluster.call(EXPIRING_WRITE, { txn, expiries })
  }

  /** A compare also fails if an earlier attempt has written the batch and its response was lost. */
  async #readBack(batch: readonly Change[]): Promise<void> {
    for (const change of batch) change.status = 'unknown'
    const success = batch.map(
      ({ key }): kv.RequestOp => ({
        request: { type: 'requestRange', value: kv.newRangeRequest({ key: unpack(key) }) },
      }),
    )
    const { header, responses } = await this.#cluster.call(READ, kv.newTxnRequest({ success }))
    for (const [i, change] of batch.entries()) {
      const { kvs } = responses[i]!.response!.value as kv.RangeResponse
      const isWritten = kvs[0]?.modRevision !== change.expectedRevision
      const latest = { read: this.#cluster.readDeadlines, revision: 0 }
      const [current] = isWritten ? await withDeadlines(kvs, latest) : kvs
      change.status = statusGiven(change, current)
      if (change.status === 'done')
        this.lastRevision = Math.max(this.lastRevision, header!.revision)
    }
  }

  #maybeShrink(batch: readonly Change[], error: unknown): boolean {
    if (hasCode(error, 'REQUEST_TOO_LARGE')) {
      const bytes = batch.reduce((sum, change) => sum + bytesOf(change), 0)
      this.#bytesMax = Math.min(this.#bytesMax, bytes / 2)
      return true
    }
    if (!hasCode(error, 'INVALID_ARGUMENT') || !hasReason(error, 'tooManyOps')) return false
    this.#keysMax = Math.min(this.#keysMax, Math.ceil(batch.length / 2))
    return true
  }
}

function bytesOf({ key, value }: Change): number {
  return OPERATION_BYTES + 2 * key.length + value.length
}

function transactionOf(batch: readonly Change[]): kv.TxnRequest {
  const compare: kv.Compare[] = []
  const success: kv.RequestOp[] = []
  for (const { key: packed, value, lease, action, expectedRevision } of batch) {
    const key = unpack(packed)
    compare.push(unchanged(key, expectedRevision))
    success.push({
      request:
        action === 'delete'
          ? { type: 'requestDeleteRange', value: kv.newDeleteRangeRequest({ key }) }
          : { type: 'requestPut', value: kv.newPutRequest({ key, value: unpack(value), lease }) },
    })
  }
  return { compare, success, failure: [] }
}
