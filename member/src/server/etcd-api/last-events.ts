// Many watchers receive the same changes, one right after the other. This caches the last response,
// so that its events are encoded once. Connections only read a message, so they can share it.

import type { Records, WatchBatch } from '../../store/mvcc/store.ts'

/** The options of a watcher that change how its events are encoded. */
export interface EventFormat {
  readonly prevKv: boolean
  readonly fragment: boolean
}

/** A response as it was encoded for the first watcher. Other watchers may need a different head. */
export interface EncodedEvents {
  readonly rows: readonly number[]
  readonly id: bigint
  readonly revision: number
  /** In each message the events begin at this offset. */
  readonly headBytes: number
  /** There are several only if the response is fragmented. */
  readonly messages: readonly Uint8Array[]
}

export class LastEvents {
  /** The map is weak because records keep the memory of their state alive. */
  readonly #last = new WeakMap<Records, (EncodedEvents | undefined)[]>()

  find({ records, rows }: WatchBatch, format: EventFormat): EncodedEvents | undefined {
    const last = this.#last.get(records)?.[slotOf(format)]
    return last !== undefined && areSame(last.rows, rows) ? last : undefined
  }

  keep({ records }: WatchBatch, format: EventFormat, encoded: EncodedEvents): void {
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
