// Tests when a store near its quota reports that it is full.

import { describe, expect, test } from 'vitest'
import { Quota } from '../../../../member/src/store/apply/quota.ts'

const QUOTA_BYTES = 10_000

function quotaOver(store: { liveBytes: number; keyCount: number }) {
  return new Quota(Object.assign(store, { disposables: [] }))
}

describe('a store that is close to its quota', () => {
  test('is full from the first write that it refuses until that write would fit', () => {
    const store = { liveBytes: 9000, keyCount: 0 }
    const quota = quotaOver(store)
    expect(quota.isFull(QUOTA_BYTES)).toBe(false)
    expect(quota.takes(1000, QUOTA_BYTES)).toBe(false)
    expect(quota.isFull(QUOTA_BYTES)).toBe(true)
    expect(quota.takes(100, QUOTA_BYTES), 'a smaller one fits').toBe(true)
    expect(quota.isFull(QUOTA_BYTES), 'the refused one still does not').toBe(true)
    store.liveBytes = 8999
    expect(quota.isFull(QUOTA_BYTES)).toBe(false)
  })

  test('is full for a smaller write later only once one of that size is refused', () => {
    const store = { liveBytes: 9000, keyCount: 0 }
    const quota = quotaOver(store)
    quota.takes(5000, QUOTA_BYTES)
    store.liveBytes = 1000
    expect(quota.takes(100, QUOTA_BYTES)).toBe(true)
    store.liveBytes = 9000
    expect(quota.isFull(QUOTA_BYTES), 'the large one would have fitted meanwhile').toBe(false)
    expect(quota.takes(1000, QUOTA_BYTES)).toBe(false)
    expect(quota.isFull(QUOTA_BYTES)).toBe(true)
  })

  test('stays full for the largest write that it refused, whatever it refuses later', () => {
    const store = { liveBytes: 9000, keyCount: 0 }
    const quota = quotaOver(store)
    quota.takes(1000, QUOTA_BYTES)
    store.liveBytes = 9600
    quota.takes(400, QUOTA_BYTES)
    store.liveBytes = 9100
    expect(quota.isFull(QUOTA_BYTES)).toBe(true)
  })

  test('has free space again when the quota is raised', () => {
    const quota = quotaOver({ liveBytes: 9000, keyCount: 0 })
    quota.takes(1000, QUOTA_BYTES)
    expect(quota.isFull(QUOTA_BYTES + 1)).toBe(false)
  })

  test('does not count as full after a write that is larger than the whole quota', () => {
    const quota = quotaOver({ liveBytes: 10, keyCount: 0 })
    expect(quota.takes(QUOTA_BYTES, QUOTA_BYTES)).toBe(false)
    expect(quota.isFull(QUOTA_BYTES)).toBe(false)
  })
})
