// Computes the state hash at a revision in steps, while writes and compactions continue. Its
// progress stays valid until a compaction may remove records that it has not read. It then starts
// again.

import type { Compactor, HashResult } from './compaction.ts'
import { HashTask, WORDS_PER_RECORD } from './hash.ts'
import type { Refusal } from './refusal.ts'
import type { State } from './state.ts'

export class Hashing {
  readonly #state: State
  readonly #compactor: Compactor
  readonly #revision: number
  #task: HashTask | undefined
  /** The sequence number of the first record that has not been added. */
  #from = 0

  /** `revision` must not be 0 for the latest, which could differ at each step. */
  constructor(state: State, compactor: Compactor, revision: number) {
    this.#state = state
    this.#compactor = compactor
    this.#revision = revision
  }

  /** Reads about `maxRecords` records of ordinary size. Returns undefined while more are left. */
  step(maxRecords: number): HashResult | Refusal | undefined {
    const found = this.#compactor.hashAt(this.#revision)
    if ('ok' in found) return found
    const { revision, compactRevision, trimmed } = found
    if (
      this.#task?.compactRevision !== compactRevision ||
      this.#task.trimmed.prefixes !== trimmed.prefixes
    ) {
      this.#task = new HashTask(found)
      this.#from = 0
    }
    if (!this.#read(this.#task, maxRecords)) return undefined
    const hash = this.#task.value
    const current = this.#state.revision
    return { ok: true, hash, hashRevision: revision, compactRevision, revision: current }
  }

  /** Returns true if all records have been read. */
  #read(task: HashTask, maxRecords: number): boolean {
    const { log } = this.#state
    const { slabs } = log
    let left = maxRecords
    let { position, record } = log.seek(this.#from)
    for (; position < slabs.length; position++, record = 0) {
      const slab = slabs[position]!
      for (; record < slab.count; record++) {
        const word = slab.offsetAt(record)
        if (slab.main(word) > task.revision) return true
        if (left <= 0) {
          this.#from = slab.sequenceAt(record)
          return false
        }
        task.add(slab, word)
        left -= 1 + slab.dataWords(word) / WORDS_PER_RECORD
      }
    }
    return true
  }
}
