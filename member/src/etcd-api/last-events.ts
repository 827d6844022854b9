// Many watchers are told of the same change, one right after the other, and most of them with the same bytes. This keeps the
// last such answer, so that it is encoded once. Connections only read a message, so they can share it.

import type { Records, Told } from '../mvcc/store.ts'

/** Everything beside the change that an answer depends on, while one list of records is told. */
export interface Audience {
  readonly id: bigint
  readonly wantsPrevious: boolean
}

interface LastAnswer extends Audience {
  readonly row: number
  readonly revision: number
  readonly message: Uint8Array
}

export class LastEvents {
  /** Weak: records keep the memory of the state that they come from. */
  readonly #last = new WeakMap<Records, LastAnswer>()

  /** `revision` is that of the answer's header. */
  find({ records, rows }: Told, revision: number, audience: Audience): Uint8Array | undefined {
    const last = rows.length === 1 ? this.#last.get(records) : undefined
    if (last === undefined || last.row !== rows[0] || last.revision !== revision) return undefined
    const isSame = last.id === audience.id && last.wantsPrevious === audience.wantsPrevious
    return isSame ? last.message : undefined
  }

  /** Keeps only answers with one event: those are never cut into fragments. */
  keep({ records, rows }: Told, revision: number, audience: Audience, message: Uint8Array): void {
    if (rows.length !== 1) return
    const { id, wantsPrevious } = audience
    this.#last.set(records, { id, wantsPrevious, row: rows[0]!, revision, message })
  }
}
