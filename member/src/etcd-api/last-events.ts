// Many watchers are told of the same changes, one right after the other. This keeps the last
// answer, so that its events are encoded once. Connections only read a message, so they share it.

import type { Records, Told } from '../mvcc/store.ts'

/** The options of a watcher that change how its events are encoded. */
export interface EventFormat {
  readonly prevKv: boolean
  readonly fragment: boolean
}

/** An answer as it was encoded for the first watcher. Others may need another head before it. */
export interface EncodedEvents {
  readonly rows: readonly number[]
  readonly id: bigint
  readonly revision: number
  /** In each message the events begin at this offset. */
  readonly headBytes: number
  /** There are several only if the answer is fragmented. */
  readonly messages: readonly Uint8Array[]
}

export class LastEvents {
  /** Weak: records keep the memory of the state that they come from. */
  readonly #last = new WeakMap<Records, (EncodedEvents | undefined)[]>()

  find({ records, rows }: Told, format: EventFormat): EncodedEvents | undefined {
    const last = this.#last.get(records)?.[slotOf(format)]
    return last !== undefined && areSame(last.rows, rows) ? last : undefined
  }

  keep({ records }: Told, format: EventFormat, encoded: EncodedEvents): void {
    const slots = this.#last.get(records) ?? []
    slots[slotOf(format)] = encoded
    this.#last.set(records, slots)
  }
}

function slotOf({ prevKv, fragment }: EventFormat): number {
  return (prevKv ? 1 : 0) + (fragment ? 2 : 0)
}

function areSame(a: readonly number[], b: readonly number[]): boolean {
  return a === b || (a.length === b.length && a.every((row, i) => row === b[i]))
}
