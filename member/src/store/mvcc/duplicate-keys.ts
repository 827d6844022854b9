// Finds a key that a transaction may write twice, by etcd's rules. Every member runs this check
// when it applies the transaction, so the results must never change between versions.
//
// Each write claims the keys that it covers, and a put of a claimed key is a duplicate. A branch
// claims for its deletes first, then for its nested transactions in order, then for its puts.

import { PutKeys } from './put-keys.ts'
import { type Interval, intervalKind, type TxnOp, type TxnRequest } from './requests.ts'

export function hasDuplicateKey(request: TxnRequest): boolean {
  return !new Claims(new PutKeys(request)).claimTxn(request)
}

/** A half-open range of positions in PutKeys. */
interface Claim {
  readonly from: number
  readonly to: number
}

class Claims {
  readonly #keys: PutKeys
  readonly #claims: Claim[] = []
  /** A Fenwick tree whose prefix sum at a position is the number of claims on that key. */
  readonly #tree: Int32Array

  constructor(keys: PutKeys) {
    this.#keys = keys
    this.#tree = new Int32Array(keys.count + 1)
  }

  /** Returns false at the first duplicate. */
  claimTxn({ success, failure }: TxnRequest): boolean {
    const first = this.#claims.length
    if (!this.#claimBranch(success)) return false
    if (failure.length === 0) return true
    // Only one branch runs, so the second may repeat the writes of the first.
    const suspended = this.#claims.slice(first)
    for (const claim of suspended) this.#add(claim, -1)
    if (!this.#claimBranch(failure)) return false
    for (const claim of suspended) this.#add(claim, 1)
    return true
  }

  #claimBranch(ops: readonly TxnOp[]): boolean {
    for (const op of ops) if (op.type === 'delete') this.#claimDelete(op.delete)
    for (const op of ops) if (op.type === 'txn' && !this.claimTxn(op.txn)) return false
    for (const op of ops) {
      if (op.type !== 'put') continue
      const from = this.#keys.countBelow(op.put.key)
      if (this.#isClaimed(from)) return false
      this.#claim({ from, to: from + 1 })
    }
    return true
  }

  /** As in etcd, a delete "to the end" claims nothing. */
  #claimDelete(interval: Interval): void {
    const kind = intervalKind(interval)
    if (kind === 'from') return
    const { key, rangeEnd } = interval
    const from = this.#keys.countBelow(key)
    const to = kind === 'point' ? this.#keys.countThrough(key) : this.#keys.countBelow(rangeEnd!)
    if (from < to) this.#claim({ from, to })
  }

  #claim(claim: Claim): void {
    this.#claims.push(claim)
    this.#add(claim, 1)
  }

  #add({ from, to }: Claim, amount: number): void {
    const tree = this.#tree
    for (let i = from + 1; i < tree.length; i += i & -i) tree[i]! += amount
    for (let i = to + 1; i < tree.length; i += i & -i) tree[i]! -= amount
  }

  #isClaimed(position: number): boolean {
    let count = 0
    for (let i = position + 1; i > 0; i -= i & -i) count += this.#tree[i]!
    return count > 0
  }
}
