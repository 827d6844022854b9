// Computes the writes that attach keys to their leases at the switch. The oldest key under a lock's
// or an election's name is the holder or leader, so such keys are recreated in the order in which
// the source created them. Only their values are kept in memory. This module does no I/O.

import type { KeyValue } from '../../wire/mvcc.gen.ts'
import type { Checkpoint } from './bookkeeping.ts'
import { keyText } from './keys.ts'
import type { Change } from './target.ts'

interface LeasedKey {
  readonly key: Uint8Array
  readonly lease: bigint
}

type Contender = LeasedKey & Pick<KeyValue, 'value' | 'createRevision'>

export class LeasedKeys {
  readonly #plain: LeasedKey[] = []
  /** The contenders, by the name of their lock or election. */
  readonly #queues = new Map<string, Contender[]>()
  readonly leases = new Set<bigint>()
  count = 0

  /** Copies what it keeps: a view would keep its whole page in memory. */
  add({ key, value, lease, createRevision }: KeyValue): void {
    if (lease === 0n) return
    this.leases.add(lease)
    this.count++
    const text = keyText(key)
    const ending = `/${lease.toString(16)}`
    if (!text.endsWith(ending)) {
      this.#plain.push({ key: Uint8Array.from(key), lease })
      return
    }
    const name = text.slice(0, -ending.length)
    const queue = this.#queues.get(name) ?? []
    queue.push({ key: Uint8Array.from(key), value: Uint8Array.from(value), lease, createRevision })
    this.#queues.set(name, queue)
  }

  /**
   * No transaction may span two of the lists. Keys whose lease has ended in the source are deleted.
   */
  *writes(isAlive: (lease: bigint) => boolean, checkpoint: Checkpoint): Generator<Change[], void> {
    const attach = ({ key, lease }: LeasedKey): Change =>
      isAlive(lease)
        ? { key, value: 'kept', lease, checkpoint }
        : { key, value: 'deleted', checkpoint }
    yield this.#plain.map(attach)
    const queues = [...this.#queues.values()]
    yield queues.flat().map(({ key }) => ({ key, value: 'deleted', checkpoint }))
    const rounds: Change[][] = []
    for (const queue of queues) {
      const waiting = queue.filter(({ lease }) => isAlive(lease))
      waiting.sort((a, b) => a.createRevision - b.createRevision)
      for (const [position, { key, value, lease }] of waiting.entries()) {
        rounds[position] ??= []
        rounds[position].push({ key, value, lease, checkpoint })
      }
    }
    yield* rounds
  }
}
