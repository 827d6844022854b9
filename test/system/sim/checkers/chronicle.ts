// Records every change of the key space in revision order, from the first member that applies it.
// Changes are derived by comparing the keys after each entry, independently of the history from
// which watchers are served.

import type { Store as WholeStore } from '../../../../member/src/store/mvcc/store.ts'
import type { SimMember } from '../../../../member/src/simulator/member.ts'
import type { AppliedEntry, Checker } from '../../../../member/src/simulator/checkers/checker.ts'

type Store = Pick<WholeStore, 'range' | 'get' | 'revision' | 'keyCount'>

export interface KeyState {
  readonly value: string
  readonly createRevision: number
  readonly modRevision: number
  /** This is undefined if the API does not report the lease. */
  readonly lease: string | undefined
}

export interface Change {
  readonly key: string
  /** This is undefined if the key is deleted. */
  readonly after: KeyState | undefined
  readonly before: KeyState | undefined
}

const FIRST_KEY = new Uint8Array(1)
const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class Chronicle implements Checker {
  readonly name = 'chronicle'
  readonly #keys = new Map<string, KeyState>()
  /** The changes of each revision, sorted by key. A revision that was not observed has no entry. */
  readonly #changes = new Map<number, readonly Change[]>()
  #revision = 1
  #index = 0

  /** The newest revision that any member has applied. */
  get revision(): number {
    return this.#revision
  }

  /** The log index of the entry that made the newest revision. */
  get index(): number {
    return this.#index
  }

  onApplied(_member: SimMember, { index, stateMachine: { store } }: AppliedEntry): void {
    if (store.revision <= this.#revision) return
    // An entry creates at most one revision. If several are new, the earlier ones were not
    // observed.
    const isWhole = store.revision === this.#revision + 1
    const changes = this.#diff(store, this.#revision + 1)
    this.#revision = store.revision
    this.#index = index
    if (isWhole) this.#changes.set(this.#revision, changes)
  }

  /** Returns the changes of a revision, or undefined if they were not observed. */
  at(revision: number): readonly Change[] | undefined {
    return this.#changes.get(revision)
  }

  /** Returns the keys that are attached to the lease at the newest revision. */
  attachedTo(lease: string): readonly string[] {
    return Array.from(this.#keys)
      .filter(([, state]) => state.lease === lease)
      .map(([key]) => key)
  }

  #diff(store: Store, minModRevision: number): readonly Change[] {
    const keys = this.#keys
    const changes: Change[] = []
    const found = store.range({ key: FIRST_KEY, rangeEnd: FIRST_KEY, minModRevision })
    if (!found.ok) throw new Error(`the newest revision is ${found.reason}`)
    for (let row = 0; row < found.kvs.length; row++) {
      const { key: bytes, value, createRevision, modRevision, lease } = found.kvs.at(row)
      const key = decoder.decode(bytes)
      const after = { value: decoder.decode(value), createRevision, modRevision, lease }
      changes.push({ key, after, before: keys.get(key) })
      keys.set(key, after)
    }
    if (keys.size === store.keyCount) return changes
    for (const [key, before] of keys) {
      if (store.get(encoder.encode(key)) !== undefined) continue
      changes.push({ key, after: undefined, before })
      keys.delete(key)
    }
    return changes.toSorted((a, b) => (a.key < b.key ? -1 : 1))
  }
}
