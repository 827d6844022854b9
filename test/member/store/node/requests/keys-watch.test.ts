// The REST API's watches on a real key space. Every change after a revision is delivered once and
// in order, however slow the reader is, and the end is reported once.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Store } from '../../../../../member/src/store/mvcc/store.ts'
import type { KeyChange, KeyWatch } from '../../../../../member/src/store/node/key-node.ts'
import { Keys } from '../../../../../member/src/store/node/requests/keys.ts'
import type { ServingMember } from '../../../../../member/src/store/node/facade.ts'
import { openAccess } from '../../../../support/open-access.ts'
import { Watching } from '../../../../../member/src/store/node/requests/watching.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'

function scene() {
  const store = new Store()
  const watching = new Watching(new ManualTimers(), store)
  const keys = new Keys(
    () => ({ access: openAccess(), stateMachine: { store }, watching }) as unknown as ServingMember,
  )
  const put = (key: string, value = 'x'): void => {
    store.put({ key: Buffer.from(key), value: Buffer.from(value) })
    watching.applied()
  }
  const remove = (key: string): void => {
    store.delete({ key: Buffer.from(key) })
    watching.applied()
  }
  const compact = (revision: number): void => {
    store.compact(revision)
    while (store.compactStep(1000));
    watching.applied()
  }
  /**
   * Records `a=1@2`, `-a@3`, and how the watch ended. It accepts `batchesMax` batches at a time.
   */
  const watch = (prefix: string, since?: number, batchesMax = Infinity) => {
    const heard: string[] = []
    const told = { batches: 0 }
    const listener = {
      changed(changes: readonly KeyChange[]) {
        for (const { key, modRevision, kv } of changes) {
          const name = Buffer.from(key).toString()
          const what = kv === undefined ? `-${name}` : `${name}=${Buffer.from(kv.value).toString()}`
          heard.push(`${what}@${modRevision}`)
        }
        return ++told.batches % batchesMax !== 0
      },
      compacted: (revision: number) => void heard.push(`compacted ${revision}`),
      ended: () => void heard.push('ended'),
    }
    const from = since === undefined ? {} : { since }
    const keyWatch: KeyWatch = keys.watch({ prefix: Buffer.from(prefix), ...from }, listener)
    return { heard, keyWatch }
  }
  return { keys, watching, put, remove, compact, watch }
}

test('changes under the prefix are delivered from now on, or from after a revision', async () => {
  const { put, remove, watch } = scene()
  put('a/1', 'old')
  put('a/2', 'old')
  const now = watch('a/')
  const past = watch('a/', 2)
  const all = watch('', 1)
  expect([now, past].map(({ keyWatch }) => keyWatch.since)).toEqual([3, 2])
  await setImmediate()
  put('a/1', 'new')
  put('b')
  remove('a/2')
  await setImmediate()
  expect(now.heard).toEqual(['a/1=new@4', '-a/2@6'])
  expect(past.heard).toEqual(['a/2=old@3', ...now.heard])
  expect(all.heard).toEqual(['a/1=old@2', 'a/2=old@3', 'a/1=new@4', 'b=x@5', '-a/2@6'])
})

test('a reader that resumes gets the missed changes at once', async () => {
  const { put, watch } = scene()
  const { heard, keyWatch } = watch('', undefined, 1)
  for (const key of ['a', 'b', 'c']) put(key)
  await setImmediate()
  expect(heard).toEqual(['a=x@2'])
  keyWatch.resume()
  await setImmediate()
  expect(heard).toEqual(['a=x@2', 'b=x@3', 'c=x@4'])
})

test('a slow reader misses no change and gets none twice', async () => {
  const { put, watch } = scene()
  const { heard, keyWatch } = watch('', undefined, 1)
  for (let i = 2; i < 40; i++) {
    put(`k${i}`)
    if (i % 7 === 0) keyWatch.resume()
    if (i % 5 === 0) await setImmediate()
  }
  while (heard.length < 38) {
    const before = heard.length
    keyWatch.resume()
    await setImmediate()
    expect(heard.length).toBeGreaterThan(before)
  }
  expect(heard).toEqual(Array.from({ length: 38 }, (_, i) => `k${i + 2}=x@${i + 2}`))
})

test('a compacted revision cannot be watched, and ends a watch that has not read it', async () => {
  const { keys, put, compact, watch } = scene()
  const slow = watch('', undefined, 1)
  for (let i = 2; i <= 9; i++) put('k')
  compact(6)
  expect(() => watch('', 5)).toThrow(expect.objectContaining({ code: 'REVISION_COMPACTED' }))
  const last = watch('', 6)
  slow.keyWatch.resume()
  await setImmediate()
  expect(slow.heard).toEqual(['k=x@2', 'compacted 6'])
  expect(last.heard).toEqual(['k=x@7', 'k=x@8', 'k=x@9'])
  // Nothing follows the end.
  keys.close()
  expect([slow.heard.length, last.heard.at(-1)]).toEqual([2, 'ended'])
})

test('a closed watch gets nothing more, and the others are notified once when the member stops', async () => {
  const { keys, watching, put, watch } = scene()
  const [closed, open] = [watch(''), watch('')]
  closed.keyWatch.close()
  put('a')
  keys.close()
  keys.close()
  put('b')
  await setImmediate()
  expect([closed.heard, open.heard]).toEqual([[], ['a=x@2', 'ended']])
  expect(watching.count).toBe(0)
})
