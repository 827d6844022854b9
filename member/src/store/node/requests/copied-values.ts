// Bounds what puts with `ignore_value` and touches of leased keys add to the history before the
// quota sees them. Such a request is a few bytes long but stores the whole value again, so the bound
// on the bytes of pending requests does not cover it.

import type { BatchWrite, RequestBody } from '../../apply/request.ts'
import { UserShares } from '../../../net/budget/user-shares.ts'
import type { PutRequest, Store, TxnRequest } from '../../mvcc/store.ts'

type Values = Pick<Store, 'get'>

/** The most bytes of stored values that the request copies if it is applied now. */
export function copiedBytes(request: RequestBody, store: Values): number {
  if (request.type === 'put') return ofPut(request, store)
  if (request.type === 'touch') return ofTouch(request.key, store)
  if (request.type === 'batch') {
    return copiedByWrites(request.writes)
  }
  return request.type === 'txn' ? ofTxn(request, store) : 0
}

export function copiedByWrites(writes: readonly BatchWrite[]): number {
  return writes.reduce((sum, write) => sum + (write.copiedBytes ?? 0), 0)
}

function ofTouch(key: Uint8Array, store: Values): number {
  const found = key.length === 0 ? undefined : store.get(key)
  return found === undefined || found.lease === '' ? 0 : found.value.length
}

function ofPut(put: PutRequest, store: Values): number {
  return put.ignoreValue === true ? (store.get(put.key)?.value.length ?? 0) : 0
}

function ofTxn(txn: TxnRequest, store: Values): number {
  return Math.max(ofBranch(txn.success, store), ofBranch(txn.failure, store))
}

function ofBranch(ops: TxnRequest['success'], store: Values): number {
  let bytes = 0
  for (const op of ops) {
    if (op.type === 'put') bytes += ofPut(op.put, store)
    else if (op.type === 'txn') bytes += ofTxn(op.txn, store)
  }
  return bytes
}

export class PendingCopies {
  readonly #proposals: { nextSequence(): number; has(sequence: number): boolean }
  /** The oldest request comes first. */
  readonly #queue: {
    readonly sequence: number
    readonly bytes: number
    readonly user: string | undefined
  }[] = []
  readonly #shares = new UserShares()
  #bytes = 0

  constructor(proposals: { nextSequence(): number; has(sequence: number): boolean }) {
    this.#proposals = proposals
  }

  /** Counts the next proposal unless that exceeds `bytesMax` or its user's share. A single one always fits. */
  maybeAdd(bytes: number, bytesMax: number, user?: string): boolean {
    const queue = this.#queue
    while (queue.length > 0 && !this.#proposals.has(queue[0]!.sequence)) {
      const done = queue.shift()!
      this.#bytes -= done.bytes
      this.#shares.add(done.user, -done.bytes)
    }
    if (queue.length > 0 && this.#bytes + bytes > bytesMax) return false
    if (!this.#shares.allows(user, bytes, bytesMax - this.#bytes)) return false
    queue.push({ sequence: this.#proposals.nextSequence(), bytes, user })
    this.#shares.add(user, bytes)
    this.#bytes += bytes
    return true
  }
}
