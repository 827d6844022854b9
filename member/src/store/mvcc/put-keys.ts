// The distinct keys that a transaction puts, in any branch and at any depth, in key order. Nested
// transactions can hold tens of thousands of operations, so checks search this list instead of
// comparing operations in pairs.

import { asBuffer } from '../../../../lib/bytes.ts'
import type { TxnOp, TxnRequest } from './requests.ts'

export class PutKeys {
  /** The keys as Latin-1 strings, which sort as their bytes do. */
  readonly #sorted: readonly string[]
  #valueBytes = 0

  constructor({ success, failure }: TxnRequest) {
    const keys = new Set<string>()
    this.#gather(success, keys)
    this.#gather(failure, keys)
    this.#sorted = [...keys].toSorted()
  }

  get count(): number {
    return this.#sorted.length
  }

  /** The total size of the values that are put. */
  get valueBytes(): number {
    return this.#valueBytes
  }

  /** Returns how many of the keys sort before `key`. */
  countBelow(key: Uint8Array): number {
    return this.#search(textOf(key))
  }

  /** Returns how many of the keys sort before `key` or equal it. */
  countThrough(key: Uint8Array): number {
    const text = textOf(key)
    const below = this.#search(text)
    return this.#sorted[below] === text ? below + 1 : below
  }

  #search(text: string): number {
    let low = 0
    let high = this.#sorted.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#sorted[middle]! < text) low = middle + 1
      else high = middle
    }
    return low
  }

  #gather(ops: readonly TxnOp[], keys: Set<string>): void {
    for (const op of ops) {
      if (op.type === 'put') {
        keys.add(textOf(op.put.key))
        this.#valueBytes += op.put.value.length
      } else if (op.type === 'txn') {
        this.#gather(op.txn.success, keys)
        this.#gather(op.txn.failure, keys)
      }
    }
  }
}

function textOf(key: Uint8Array): string {
  return asBuffer(key).toString('latin1')
}
