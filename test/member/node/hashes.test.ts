// What reads the whole key space for a client, its hash above all: made between other work, of one state, in time or not at all, and
// never at the cost of the next.

import { expect, test } from 'vitest'
import type { StateMachine } from '../../../member/src/apply/state-machine.ts'
import { Store } from '../../../member/src/mvcc/store.ts'
import { Exporter } from '../../../member/src/node/snapshots/exporter.ts'
import { ManualTimers } from '../../support/manual-timers.ts'

/** More than is hashed at once. */
const KEYS = 7000

function storeOf(value: string): Store {
  const store = new Store()
  for (let i = 0; i < KEYS; i++) {
    store.put({ key: Buffer.from(`k${i}`), value: Buffer.from(value) })
  }
  return store
}

/** Whose clock goes on whenever the state is looked at, so that the work pauses each time. */
function setUp() {
  const timers = new ManualTimers()
  const state = { store: storeOf('a') }
  const pauses = { count: 0, act: (): void => undefined }
  const exporter = new Exporter({
    clusterId: 'c',
    clock: timers,
    timers: {
      after: (...timer) => timers.after(...timer),
      every: (...timer) => timers.every(...timer),
      endOfTurn: (callback) => {
        pauses.count++
        pauses.act()
        queueMicrotask(callback)
      },
    },
    stateMachine: () => {
      timers.advance(500)
      return state as unknown as StateMachine
    },
    isBusy: () => false,
  })
  return { exporter, state, pauses }
}

test('it is that of a store that nobody hashes in parts, at any revision', async () => {
  const { exporter, state, pauses } = setUp()
  for (const revision of [0, 10, KEYS]) {
    const hash = await exporter.hash(revision, { timeoutMs: 60_000 })
    expect(hash).toEqual(state.store.hash(revision))
  }
  expect(pauses.count).toBeGreaterThan(3)
  expect(await exporter.hash(KEYS + 2, { timeoutMs: 60_000 })).toMatchObject({ reason: 'future' })
})

test('when a snapshot takes the place of the store, it is of the new one', async () => {
  const { exporter, state, pauses } = setUp()
  const other = storeOf('b')
  pauses.act = () => {
    state.store = other
  }
  expect(await exporter.hash(0, { timeoutMs: 60_000 })).toEqual(other.hash(0))
})

test('what takes too long is given up, and makes room for the next', async () => {
  const { exporter } = setUp()
  for (let i = 0; i < 5; i++) {
    await expect(exporter.hash(0, { timeoutMs: 600 })).rejects.toMatchObject({ code: 'TIMEOUT' })
  }
  const abandoned = exporter.hash(0, { timeoutMs: 60_000, isAborted: true })
  await expect(abandoned).rejects.toMatchObject({ code: 'TIMEOUT' })
  expect(await exporter.hash(0, { timeoutMs: 60_000 })).toMatchObject({ ok: true })
  exporter.stop()
  await expect(exporter.hash(0, { timeoutMs: 1 })).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
})

test('a snapshot that was handed out lets go of the state when it is released, once', () => {
  const { exporter, state } = setUp()
  const released: number[] = []
  const meta = { index: 1, term: 1 }
  const capture = { meta, chunks: () => [], release: () => released.push(1) }
  Object.assign(state, { members: new Map(), capture: () => capture })
  const snapshot = exporter.open()
  expect(released).toEqual([])
  snapshot.release()
  snapshot.release()
  expect(released).toEqual([1])
})

test('a snapshot that is further on does not change which revision it is of', async () => {
  const { exporter, state, pauses } = setUp()
  const { revision } = state.store
  const further = storeOf('a')
  further.put({ key: Buffer.from('later'), value: Buffer.from('a') })
  pauses.act = () => {
    state.store = further
  }
  expect(await exporter.hash(0, { timeoutMs: 60_000 })).toEqual(further.hash(revision))
})
