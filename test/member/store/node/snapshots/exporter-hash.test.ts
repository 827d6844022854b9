// Reading the whole key space for a client, above all for its hash. The work runs between other
// work, covers one state, finishes in time or fails, and never blocks the next request.

import { expect, test } from 'vitest'
import type { StateMachine } from '../../../../../member/src/store/apply/state-machine.ts'
import { Store } from '../../../../../member/src/store/mvcc/store.ts'
import { Exporter } from '../../../../../member/src/store/node/snapshots/exporter.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

/** This is more than is hashed in one step. */
const KEYS = 7000

function storeOf(value: string): Store {
  const store = new Store()
  for (let i = 0; i < KEYS; i++) {
    store.put({ key: Buffer.from(`k${i}`), value: Buffer.from(value) })
  }
  return store
}

/**
 * Returns an exporter whose clock advances whenever the state is read, so that the work pauses each
 * time.
 */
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

test("a hash that is computed in steps equals the store's own hash, at any revision", async () => {
  const { exporter, state, pauses } = setUp()
  for (const revision of [0, 10, KEYS]) {
    const hash = await exporter.hash(revision, { timeoutMs: 60_000 })
    expect(hash).toEqual(state.store.hash(revision))
  }
  expect(pauses.count).toBeGreaterThan(3)
  expect(await exporter.hash(KEYS + 2, { timeoutMs: 60_000 })).toMatchObject({ reason: 'future' })
})

test('when a snapshot replaces the store, the hash is that of the new store', async () => {
  const { exporter, state, pauses } = setUp()
  const other = storeOf('b')
  pauses.act = () => {
    state.store = other
  }
  expect(await exporter.hash(0, { timeoutMs: 60_000 })).toEqual(other.hash(0))
})

test('a hash that takes too long is given up and frees its slot', async () => {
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

test('an export releases its capture once, however often it is released', () => {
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

test('a snapshot that is further ahead does not change the revision that is hashed', async () => {
  const { exporter, state, pauses } = setUp()
  const { revision } = state.store
  const further = storeOf('a')
  further.put({ key: Buffer.from('later'), value: Buffer.from('a') })
  pauses.act = () => {
    state.store = further
  }
  expect(await exporter.hash(0, { timeoutMs: 60_000 })).toEqual(further.hash(revision))
})
