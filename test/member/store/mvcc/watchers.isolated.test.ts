// Tests that a watcher that ends, or whose history is compacted, does not affect the others.

import { expect, test, vi } from 'vitest'
import {
  Store,
  type Watcher,
  Watchers,
  type WatchOwner,
} from '../../../../member/src/store/mvcc/store.ts'
import { accepted, bytes, put } from './support.ts'

test('a watcher whose history is compacted ends, while another continues from the compact revision', () => {
  const store = new Store()
  for (const value of ['2', '3', '4', '5', '6']) put(store, 'a', value)
  accepted(store.compact(4))
  const watchers = new Watchers(store)
  const heard: Record<string, number[]> = {}
  for (const startRevision of [3, 4]) {
    const revisions: number[] = []
    heard[`from ${startRevision}`] = revisions
    watchers.add(
      { key: bytes('a'), startRevision },
      {
        isReady: true,
        deliver: ({ records, rows }) => {
          revisions.push(...rows.map((row) => records.modRevision(row)))
        },
        compacted: (compactRevision) => revisions.push(-compactRevision),
      },
    )
  }
  while (watchers.catchUp({ recordsMax: 10, bytesMax: 1000 }));
  expect(heard).toEqual({ 'from 3': [-4], 'from 4': [4, 5, 6] })
})

const SLICE = { recordsMax: 10, bytesMax: 1000 }

/** Returns an owner that accepts every batch. `onDeliver` may end a watcher. */
function owner(heard: number[], onDeliver: () => void = () => undefined): WatchOwner {
  return {
    isReady: true,
    deliver: ({ revision }) => {
      heard.push(revision)
      onDeliver()
    },
    compacted: () => undefined,
  }
}

test.each([
  ['new changes', 0],
  ['history', 2],
])(
  'a watcher that ends during a delivery of %s gets no more, nor does a watcher that it ends',
  (_, startRevision) => {
    const store = new Store()
    put(store, 'a')
    const watchers = new Watchers(store)
    const heard: [number[], number[]] = [[], []]
    const request = { key: bytes('a'), startRevision }
    const all: Watcher[] = []
    const endAll = (): void => {
      for (const watcher of all.splice(0)) watchers.remove(watcher)
    }
    for (const revisions of heard) all.push(watchers.add(request, owner(revisions, endAll)))
    for (let i = 0; i < 3; i++) {
      put(store, 'a')
      watchers.changed()
      watchers.catchUp(SLICE)
    }
    expect([heard.map((revisions) => revisions.length), watchers.count]).toEqual([[1, 0], 0])
  },
)

test('each watcher reads history from its own start revision, in any number of slices', () => {
  const store = new Store()
  for (let i = 0; i < 20; i++) put(store, 'a')
  const watchers = new Watchers(store)
  const starts = [2, 9, 15, 30]
  const heard = starts.map((startRevision) => {
    const revisions: number[] = []
    const deliver: WatchOwner['deliver'] = ({ records, rows }) => {
      revisions.push(...rows.map((row) => records.modRevision(row)))
    }
    watchers.add({ key: bytes('a'), startRevision }, { ...owner([]), deliver })
    return revisions
  })
  while (watchers.catchUp({ recordsMax: 3, bytesMax: 1000 }));
  for (let i = 0; i < 10; i++) put(store, 'a')
  watchers.changed()
  expect(heard).toEqual(
    starts.map((start) => Array.from({ length: 32 - start }, (_, i) => start + i)),
  )
})

function write(stores: readonly Store[], count: number): void {
  for (let i = 0; i < count; i++) for (const one of stores) put(one, 'a')
}

test('a watcher is notified when an installed store has compacted its next revision', () => {
  const [store, next] = [new Store(), new Store()]
  const watchers = new Watchers(store)
  const delivered: number[] = []
  const compacted = (revision: number): number => delivered.push(-revision)
  watchers.add({ key: bytes('a') }, { ...owner(delivered), compacted })
  write([store, next], 3)
  watchers.changed()
  write([next], 5)
  accepted(next.compact(next.revision))
  watchers.install(next)
  watchers.changed()
  while (watchers.catchUp(SLICE));
  expect(delivered).toEqual([2, 3, 4, -9])
})

test('a watcher misses nothing after many changes at once, a pause, or the installation of a store', () => {
  const [store, next] = [new Store(), new Store()]
  const watchers = new Watchers(store)
  const heard: number[] = []
  let isReady = true
  const watcher = watchers.add(
    { key: bytes('a') },
    {
      get isReady() {
        return isReady
      },
      deliver: ({ rows, records }) => {
        expect(isReady).toBe(true)
        heard.push(...rows.map((row) => records.modRevision(row)))
      },
      compacted: () => undefined,
    },
  )
  write([store, next], 2500)
  watchers.changed()
  expect(heard).toHaveLength(2500)
  isReady = false
  write([store, next], 10)
  watchers.changed()
  isReady = true
  watchers.resume(watcher)
  write([next], 10)
  watchers.install(next)
  while (watchers.catchUp(SLICE));
  write([next], 10)
  watchers.changed()
  expect(heard).toEqual(Array.from({ length: 2530 }, (_, i) => 2 + i))
})

test("a watcher is synced when it has all of the store's revisions and does not start in the future", () => {
  const store = new Store()
  put(store, 'a')
  const watchers = new Watchers(store)
  const [now, later, behind] = [0, 5, 1].map((startRevision) =>
    watchers.add({ key: bytes('a'), startRevision }, owner([])),
  ) as [Watcher, Watcher, Watcher]
  const synced = (): boolean[] => [now, later, behind].map((one) => watchers.isSynced(one))
  expect(synced()).toEqual([true, false, false])
  watchers.catchUp(SLICE)
  expect(synced()).toEqual([true, false, true])
  put(store, 'a')
  expect(synced()).toEqual([false, false, false])
  watchers.changed()
  expect(synced()).toEqual([true, false, true])
  put(store, 'b')
  watchers.changed()
  expect(synced()).toEqual([true, true, true])
})

/** Returns the maps that `act` inserts into. */
function mapsFilledBy(act: () => void): Map<unknown, unknown>[] {
  const spy = vi.spyOn(Map.prototype, 'set')
  act()
  const filled = new Set(spy.mock.contexts as Map<unknown, unknown>[])
  spy.mockRestore()
  return [...filled]
}

test('watchers and leases that have ended leave nothing behind', () => {
  const store = new Store()
  const watchers = new Watchers(store)
  const maps = mapsFilledBy(() => {
    for (let i = 0; i < 100; i++) {
      const key = bytes(`k${i}`)
      const lease = i.toString(16).padStart(16, 'a')
      watchers.remove(watchers.add({ key }, owner([])))
      accepted(store.put({ key, value: bytes('1'), lease }))
      store.deleteLeased(lease)
    }
  })
  expect(maps.map(({ size }) => size)).toEqual([0, 0, 0])
  expect([watchers.count, store.keyCount]).toEqual([0, 0])
})
