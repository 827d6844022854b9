// A change costs time for the watchers that match it, and almost none for the others, however many
// there are.

import { expect, test } from 'vitest'
import {
  Store,
  type WatchBatch,
  Watchers,
  type WatchOwner,
} from '../../../../member/src/store/mvcc/store.ts'
import { expectAtMostNightly } from '../../../support/nightly.ts'
import { bytes, put } from './support.ts'

const WATCHERS = 20_000
const CHANGES = 5000
/** Checking each watcher for each change would take several times as long. */
const CPU_MS_MAX = 2000

test('thousands of watchers of other keys do not slow changes down', () => {
  const store = new Store()
  const watchers = new Watchers(store)
  const heard: number[] = []
  const owner: WatchOwner = {
    isReady: true,
    deliver: ({ revision }: WatchBatch) => heard.push(revision),
    compacted: () => undefined,
  }
  for (let i = 0; i < WATCHERS; i++) {
    watchers.add({ key: bytes(`key/${i}`) }, owner)
    watchers.add({ key: bytes(`range/${i}/`), rangeEnd: bytes(`range/${i}0`) }, owner)
  }
  const before = process.threadCpuUsage()
  for (let i = 0; i < CHANGES; i++) {
    put(store, `range/${i}`)
    watchers.changed()
  }
  const { user, system } = process.threadCpuUsage(before)
  expect(heard).toEqual([])
  expectAtMostNightly('CPU time', (user + system) / 1000, CPU_MS_MAX)
  const revision = put(store, `range/${WATCHERS - 1}/a`)
  watchers.changed()
  expect(heard).toEqual([revision])
})
