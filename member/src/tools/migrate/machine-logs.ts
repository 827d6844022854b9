// Computes the writes that keep state machines intact at the switch. A copy gives keys new
// revisions and versions, but a machine's entries are ordered by revision, and counted by the
// version of its counter. So the entries are written again in order, and the count moves into the
// counter's value. This module does no I/O.

import { counterValue, countOf, kindOfKey } from '../../sdk/machine/layout.ts'
import type { KeyValue } from '../../wire/mvcc.gen.ts'
import type { Checkpoint } from './bookkeeping.ts'
import { keyText } from './keys.ts'
import type { Change } from './target.ts'

export class MachineLogs {
  readonly #entries: Pick<KeyValue, 'key' | 'modRevision'>[] = []
  readonly #counters: Pick<KeyValue, 'key' | 'value'>[] = []

  /** Copies what it keeps, because a view would keep its whole page in memory. */
  add(kv: KeyValue): void {
    const count = countIn(kv)
    if (count !== undefined) {
      this.#counters.push({ key: Uint8Array.from(kv.key), value: counterValue(count) })
    } else if (kindOfKey(keyText(kv.key)) === 'entry') {
      this.#entries.push({ key: Uint8Array.from(kv.key), modRevision: kv.modRevision })
    }
  }

  /** No transaction may span two of the lists. */
  *writes(checkpoint: Checkpoint): Generator<Change[], void> {
    for (const { key } of this.#entries.toSorted((a, b) => a.modRevision - b.modRevision)) {
      yield [{ key, value: 'kept', checkpoint }]
    }
    yield this.#counters.map(({ key }) => ({ key, value: 'deleted', checkpoint }))
    yield this.#counters.map((counter) => ({ ...counter, checkpoint }))
  }
}

export function isSameCounter(source: KeyValue, target: KeyValue): boolean {
  const count = countIn(source)
  return count !== undefined && count === countIn(target)
}

function countIn(kv: KeyValue): number | undefined {
  return kindOfKey(keyText(kv.key)) === 'counter' ? countOf(kv) : undefined
}
