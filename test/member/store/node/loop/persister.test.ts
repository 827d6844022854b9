// The queue of Readies for the WAL. Whatever the disk does, the log ends up as if every Ready had
// been stored by itself, in order, and nothing is reported before it is stored.

import { describe, expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { SeededPrng } from '../../../../../lib/prng.ts'
import {
  type LogBatch,
  type LogWriter,
  merge,
  Persister,
} from '../../../../../member/src/store/node/loop/persister.ts'
import type { PeerMessage } from '../../../../../member/src/wire/raft-message.ts'
import type { Ready } from '../../../../../member/src/store/raft/ready.ts'
import type { Entry } from '../../../../../member/src/wire/raft-types.ts'
import { entry, hardState, LogModel, MEMBER, snapshotAt } from '../../../../support/log-harness.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

/** A log in memory whose saves end when the test says so, or meet a full disk. */
class SlowLog implements LogWriter {
  readonly model = new LogModel()
  readonly saves: LogBatch[] = []
  /** The indexes of the snapshots whose files have their final names. */
  readonly files = new Set<number>()
  isFull = false
  isBroken = false
  isFailed = false
  #waiting: (() => void)[] = []

  async save(batch: LogBatch): Promise<void> {
    await new Promise<void>((resolve) => this.#waiting.push(resolve))
    if (this.isBroken) throw new RaftbaseError('DISK_FAILED', 'broken')
    if (this.isFull) throw new RaftbaseError('NO_SPACE', 'no space')
    // As in the real WAL, entries must not leave a gap.
    const next = (batch.snapshot?.index ?? this.model.lastIndex) + 1
    const first = batch.entries[0]
    if (first !== undefined && first.index > next) throw new Error(`gap: ${first.index} > ${next}`)
    const { snapshot } = batch
    if (snapshot !== undefined && !this.files.has(snapshot.index)) throw new Error('no such file')
    this.saves.push(batch)
    this.model.apply(batch)
  }

  get isBusy(): boolean {
    return this.#waiting.length > 0
  }

  /** Finishes the save that is in progress. */
  finish(): void {
    this.#waiting.shift()?.()
  }
}

function message(number: number): PeerMessage {
  return { type: 'MsgTermNotice', from: MEMBER, to: MEMBER, term: number }
}

function ready(number: number, parts: Partial<Ready> = {}): Ready {
  return {
    number,
    softState: undefined,
    hardState: undefined,
    entries: [],
    snapshot: undefined,
    mustSync: parts.entries !== undefined,
    messages: [],
    messagesAfterPersist: [message(number)],
    committedEntries: [],
    readStates: [],
    refusedReads: [],
    trace: [],
    ...parts,
  }
}

function setUp() {
  const wal = new SlowLog()
  const timers = new ManualTimers()
  const persisted: number[] = []
  const left: number[] = []
  const space: boolean[] = []
  const failures: unknown[] = []
  const persister = new Persister({
    wal,
    clock: timers,
    timers,
    onPersisted: (number, messages) => {
      persisted.push(number)
      left.push(...messages.map(({ term }) => term))
    },
    onSpace: (isFull) => space.push(isFull),
    onFailure: (error) => failures.push(error),
  })
  return { wal, timers, persister, persisted, left, space, failures }
}

/** Runs everything that needs no further event. */
async function settle(): Promise<void> {
  await new Promise((resolve) => {
    setImmediate(resolve)
  })
}

describe('the persister', () => {
  test('shares one save among the Readies that arrived during the previous one', async () => {
    const { wal, persister, persisted, left } = setUp()
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    persister.enqueue(ready(2, { entries: [entry(2, 1)] }))
    persister.enqueue(ready(3))
    persister.enqueue(ready(4, { entries: [entry(3, 1)] }))
    await settle()
    expect(persisted).toEqual([])
    wal.finish()
    await settle()
    expect([persisted, left]).toEqual([[1], [1]])
    wal.finish()
    await settle()
    expect(wal.saves.map(({ entries }) => entries.length)).toEqual([1, 2])
    expect([persisted, left]).toEqual([
      [1, 4],
      [1, 2, 3, 4],
    ])
  })

  test('writes a large backlog in parts, and reports each when it is stored', async () => {
    const { wal, persister, persisted } = setUp()
    const data = new Uint8Array(3 * 1024 * 1024)
    for (let i = 1; i <= 6; i++)
      persister.enqueue(ready(i, { entries: [{ ...entry(i, 1), data }] }))
    while (wal.isBusy) {
      wal.finish()
      await settle()
    }
    expect(persisted).toEqual([1, 4, 6])
  })

  test('writes no more than 8 MiB at once when hundreds of Readies wait', async () => {
    const { wal, persister, persisted } = setUp()
    const data = new Uint8Array(64 * 1024)
    for (let i = 1; i <= 600; i++)
      persister.enqueue(ready(i, { entries: [{ ...entry(i, 1), data }] }))
    while (wal.isBusy) {
      wal.finish()
      await settle()
    }
    expect(persisted).toEqual([1, 129, 257, 385, 513, 600])
    expect(wal.model.entries).toHaveLength(600)
  })

  test('reports a Ready that stores nothing at once if no save is in progress', () => {
    const { persister, persisted } = setUp()
    persister.enqueue(ready(1))
    expect(persisted).toEqual([1])
  })

  test('holds the Readies after a snapshot until its file is named, and stores them after the snapshot', async () => {
    const { wal, persister, persisted } = setUp()
    const file = Promise.withResolvers<void>()
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    const name = async (): Promise<void> => {
      await file.promise
      wal.files.add(9)
    }
    persister.enqueue(ready(2, { snapshot: snapshotAt(9, 2), mustSync: true }), name)
    persister.enqueue(ready(3, { entries: [entry(10, 2)] }))
    await settle()
    wal.finish()
    await settle()
    expect([persisted, wal.isBusy]).toEqual([[1], false])
    file.resolve()
    await settle()
    wal.finish()
    await settle()
    expect(persisted).toEqual([1, 3])
    expect(wal.saves.at(-1)).toMatchObject({ snapshot: { index: 9 }, entries: [{ index: 10 }] })
  })

  test('fails when the step before a Ready fails', async () => {
    const { persister, failures } = setUp()
    persister.enqueue(ready(1, { snapshot: snapshotAt(9, 2) }), () =>
      Promise.reject(new Error('no')),
    )
    await settle()
    expect(failures).toHaveLength(1)
  })

  test('keeps retrying a full disk, reports it once, and does not count it as hung', async () => {
    const { wal, timers, persister, persisted, space, failures } = setUp()
    wal.isFull = true
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    for (let i = 0; i < 20; i++) {
      await settle()
      wal.finish()
      await settle()
      expect(persister.stalledMs(timers.monotonicMs())).toBe(0)
      timers.advance(250)
    }
    expect(persister.fullMs(timers.monotonicMs())).toBe(5000)
    wal.isFull = false
    await settle()
    wal.finish()
    await settle()
    expect([persisted, space, failures]).toEqual([[1], [true, false], []])
    expect(persister.fullMs(timers.monotonicMs())).toBe(undefined)
  })

  test('holds a bounded amount while it waits, and stores all of it', async () => {
    const { wal, timers, persister, persisted, left } = setUp()
    wal.isFull = true
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    for (let number = 2; number <= 20_000; number++) {
      persister.enqueue(ready(number, { hardState: hardState(1, number) }))
    }
    await settle()
    wal.finish()
    await settle()
    wal.isFull = false
    for (let i = 0; i < 3; i++) {
      timers.advance(250)
      await settle()
      wal.finish()
      await settle()
    }
    expect(persisted.at(-1)).toBe(20_000)
    expect(wal.saves.at(-1)!.hardState).toEqual(hardState(1, 20_000))
    // The newest messages are kept. A network may drop the old ones just as well.
    expect(left.length).toBeLessThanOrEqual(1 + 4096 + 256)
    expect(left.at(-1)).toBe(20_000)
  })

  test('stops although there is no space, and reports nothing that is not stored', async () => {
    const { wal, persister, persisted, failures } = setUp()
    wal.isFull = true
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    await settle()
    wal.finish()
    await settle()
    await persister.stop()
    expect([persisted, failures]).toEqual([[], []])
  })
})

describe('a Ready that is not stored is never reported', () => {
  test.each([
    ['the disk has failed', { isBroken: true }],
    ['a write without space was left half done', { isFull: true, isFailed: true }],
  ])('once %s, neither that Ready nor any later one is reported', async (_, problem) => {
    const { wal, timers, persister, persisted, left, failures } = setUp()
    Object.assign(wal, problem)
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    await settle()
    wal.finish()
    await settle()
    expect([failures.length, timers.count]).toEqual([1, 0])
    Object.assign(wal, { isBroken: false, isFull: false })
    persister.enqueue(ready(2))
    persister.enqueue(ready(3, { entries: [entry(2, 1)] }))
    await settle()
    expect([wal.isBusy, persisted, left, failures.length]).toEqual([false, [], [], 1])
    await persister.stop()
  })

  test('a snapshot is not reported before its file is named, however many Readies wait behind it', async () => {
    const { wal, persister, persisted } = setUp()
    persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
    const file = Promise.withResolvers<void>()
    const name = async (): Promise<void> => {
      await file.promise
      wal.files.add(9)
    }
    persister.enqueue(ready(2, { snapshot: snapshotAt(9, 2), mustSync: true }), name)
    for (let number = 3; number <= 1000; number++) {
      persister.enqueue(ready(number, { hardState: hardState(2, number) }))
    }
    await settle()
    wal.finish()
    await settle()
    expect([persisted, wal.isBusy]).toEqual([[1], false])
    file.resolve()
    await settle()
    wal.finish()
    await settle()
    expect(persisted).toEqual([1, 1000])
  })
})

test('a disk that has responded does not count as slow, and of too many messages the newest are kept', async () => {
  const { wal, timers, persister, left } = setUp()
  persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
  persister.enqueue(ready(2, { entries: [entry(2, 1)] }))
  for (let number = 3; number <= 5002; number++) persister.enqueue(ready(number))
  timers.advance(70)
  expect(persister.stalledMs(timers.monotonicMs())).toBe(70)
  for (let i = 0; i < 2; i++) {
    await settle()
    wal.finish()
    await settle()
  }
  timers.advance(1000)
  expect(persister.stalledMs(timers.monotonicMs())).toBe(0)
  expect(left).toEqual([1, ...Array.from({ length: 4096 }, (_, i) => 5002 - 4095 + i)])
})

test('a stop during the wait for a full disk leaves no timer', async () => {
  const { wal, timers, persister } = setUp()
  wal.isFull = true
  persister.enqueue(ready(1, { entries: [entry(1, 1)] }))
  await settle()
  wal.finish()
  await settle()
  expect(timers.count).toBe(1)
  await persister.stop()
  expect(timers.count).toBe(0)
})

function batch(index: number, sync: boolean): LogBatch {
  return { snapshot: undefined, entries: [entry(index, 1)], hardState: undefined, sync }
}

test('a merged batch is fsynced if one of its parts must be, and the parts are not modified', () => {
  const commit = { ...batch(1, false), entries: [], hardState: hardState(1, 1) }
  // The core keeps using the lists of entries that it has handed out.
  const parts = [batch(1, true), batch(2, false), commit]
  const merged = merge(parts)!
  expect([merged.sync, merged.entries.length, merged.hardState]).toEqual([true, 2, hardState(1, 1)])
  expect(parts.map(({ entries }) => entries.length)).toEqual([1, 1, 0])
  expect(merge([commit, batch(1, false)])!.sync).toBe(false)
})

test.each(Array.from({ length: 30 }, (_, seed) => seed))(
  'random Readies leave the log as if stored one by one, seed %i',
  async (seed) => {
    const prng = new SeededPrng(seed)
    const { wal, timers, persister, persisted, failures } = setUp()
    const model = new LogModel()
    const states: string[] = [model.describe()]
    let term = 1
    for (let number = 1; number <= 200; number++) {
      const parts = randomParts(prng, model, () => (term += prng.next(2)))
      model.apply({ snapshot: undefined, entries: [], hardState: undefined, ...parts })
      states.push(model.describe())
      const { snapshot } = parts
      const name = async (index: number): Promise<void> => {
        await settle()
        wal.files.add(index)
      }
      const before = snapshot === undefined ? undefined : () => name(snapshot.index)
      persister.enqueue(ready(number, { ...parts, mustSync: true }), before)
      if (prng.next(4) > 0) continue
      wal.isFull = prng.next(3) === 0
      await settle()
      wal.finish()
      timers.advance(250)
      await settle()
      // The reported Ready matches the log's contents exactly.
      const reported = persisted.at(-1) ?? 0
      expect(wal.model.describe()).toBe(states[reported])
    }
    wal.isFull = false
    for (let i = 0; i < 50; i++) {
      timers.advance(250)
      await settle()
      wal.finish()
      await settle()
    }
    expect(failures).toEqual([])
    expect(persisted.at(-1)).toBe(200)
    expect(wal.model.describe()).toBe(model.describe())
  },
)

/**
 * Returns entries that append or overwrite, a snapshot beyond the end, a hard state, or nothing.
 */
function randomParts(
  prng: SeededPrng,
  model: LogModel,
  nextTerm: () => number,
): Partial<Pick<Ready, 'entries' | 'snapshot' | 'hardState'>> {
  const { lastIndex } = model
  const kind = prng.next(12)
  if (kind === 0) return { snapshot: snapshotAt(lastIndex + 1 + prng.next(5), nextTerm()) }
  if (kind < 3) return { hardState: hardState(nextTerm(), lastIndex) }
  if (kind < 4) return {}
  const start = model.after?.index ?? 0
  const back = kind < 6 ? prng.next(Math.min(4, lastIndex - start + 1)) : 0
  const first = lastIndex + 1 - back
  const term = nextTerm()
  const entries: Entry[] = Array.from({ length: 1 + prng.next(3) }, (_, i) =>
    entry(first + i, term),
  )
  return { entries }
}
