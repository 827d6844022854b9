// Compares the replay of a log with a plain list of its entries. Whatever was written, overwritten
// and committed, the core begins with the log's final contents, the state has exactly the committed
// entries, and memory holds a bounded part of the log.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../../lib/prng.ts'
import { encodeRequest } from '../../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { ReplayedTail } from '../../../../../member/src/store/node/start/replayed-tail.ts'
import type { Entry } from '../../../../../member/src/wire/raft-types.ts'
import { hardState, LogModel, MEMBER, snapshotAt } from '../../../../support/log-harness.ts'

const TAIL_BYTES = 20_000
/** The bytes that an entry counts in addition to its data. */
const OVERHEAD_BYTES = 200

function put(index: number, term: number, bytes: number): Entry {
  const key = Buffer.from(`k${index % 5}`)
  // The value distinguishes the entries that ever had this index.
  const value = Buffer.alloc(bytes, `${index}/${term} `)
  const request = { type: 'put', key, value } as const
  const data = encodeRequest({ origin: MEMBER, sequence: index, request })
  return { index, term, type: 'normal', data, change: undefined }
}

function texts(entries: readonly Entry[]): string[] {
  return entries.map(
    ({ index, term, data }) => `${index}/${term} ${Buffer.from(data).toString('hex')}`,
  )
}

function sizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { data }) => sum + data.length + OVERHEAD_BYTES, 0)
}

const { confState } = snapshotAt(0, 0)

function stateOf(entries: readonly Entry[]): StateMachine {
  const machine = new StateMachine({ members: [], confState })
  for (const { index, term, data } of entries) machine.applyNormal(index, term, data)
  return machine
}

test.each(Array.from({ length: 8 }, (_, seed) => seed))(
  'the replay of a log of random writes matches the model, seed %i',
  (seed) => {
    const prng = new SeededPrng(seed)
    // Every second log begins after a snapshot.
    const before = seed % 2 === 0 ? [] : [put(1, 1, 9), put(2, 1, 9), put(3, 1, 9)]
    const stateMachine = stateOf(before)
    const after = before.length === 0 ? undefined : snapshotAt(before.length, 1)
    const tail = new ReplayedTail({
      stateMachine,
      after,
      tailBytesMax: () => TAIL_BYTES,
      log: { error: () => undefined },
    })
    const model = new LogModel(after)
    let term = 1
    let commit = before.length
    for (let i = 0; i < 150; i++) {
      // Only entries that are not known to be committed are ever overwritten.
      const back = prng.next(4) === 0 ? prng.next(model.lastIndex - commit + 1) : 0
      if (back > 0) term++
      const first = model.lastIndex + 1 - back
      const entries = Array.from({ length: prng.next(4) }, (_, n) =>
        put(first + n, term, prng.next(2000)),
      )
      const last = entries.at(-1)?.index ?? model.lastIndex
      if (prng.next(2) === 0) commit += prng.next(last - commit + 1)
      const batch = { snapshot: undefined, entries, hardState: hardState(term, commit) }
      model.apply(batch)
      // The reader reuses the memory of the entries.
      const copies = entries.map((entry) => ({ ...entry, data: entry.data.slice() }))
      Array.from(tail.add({ ...batch, entries: copies }))
      for (const { data } of copies) data.fill(0)
    }
    const initial = tail.initialState(model.hardState)
    expect(initial.hardState).toEqual(hardState(term, commit))
    expect([initial.applied, stateMachine.appliedIndex]).toEqual([commit, commit])
    const committed = [...before, ...model.entries.filter(({ index }) => index <= commit)]
    expect(stateMachine.hash()).toBe(stateOf(committed).hash())
    const kept = model.entries.filter(({ index }) => index > initial.logStart.index)
    expect(texts(initial.entries)).toEqual(texts(kept))
    expect(initial.logStart.term).toBe(
      [...before, ...model.entries][initial.logStart.index - 1]?.term ?? 0,
    )
    // Applied entries are kept as far as they fit, and the others always.
    const isWithAnyApplied = kept.some(({ index }) => index <= commit)
    expect(isWithAnyApplied && sizeOf(kept) > TAIL_BYTES).toBe(false)
    expect(tail.appliedBytes).toBe(
      committed.slice(before.length).reduce((sum, { data }) => sum + data.length, 0),
    )
  },
)
