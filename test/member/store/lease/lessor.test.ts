// Tests how a leader times leases: none expires before its TTL, and each expiry is reported once.

import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { Lessor } from '../../../../member/src/store/lease/lessor.ts'

const LOOK_MS = 500

function lessorOf(leases: Record<string, number>, graceMs = 0): Lessor {
  return new Lessor(new Map(Object.entries(leases)), { clockMs: 1000, graceMs })
}

/** Polls every half second until `untilMs`, and returns when each lease was reported as expired. */
function runTo(
  lessor: Lessor,
  untilMs: number,
  max = Infinity,
  fromMs = 1000,
): Map<string, number> {
  const named = new Map<string, number>()
  for (let nowMs = fromMs + LOOK_MS; nowMs <= untilMs; nowMs += LOOK_MS) {
    for (const id of lessor.takeExpired(nowMs, max)) {
      expect(named.has(id)).toBe(false)
      named.set(id, nowMs)
    }
  }
  return named
}

test('an expired lease is reported once', () => {
  const lessor = lessorOf({ a: 3, b: 5 })
  expect([...runTo(lessor, 20_000)]).toEqual([
    ['a', 4000],
    ['b', 6000],
  ])
})

test('leases of an earlier leader restart, and last longer by the grace period', () => {
  expect([...runTo(lessorOf({ a: 3 }, 1000), 20_000)]).toEqual([['a', 5000]])
})

test('a renewal or a grant drops the grace', () => {
  const lessor = lessorOf({ a: 3, b: 3 }, 5000)
  lessor.renew('a', 1000)
  lessor.granted({ id: 'b', ttlSeconds: 3 }, 1000)
  expect(Object.fromEntries(runTo(lessor, 20_000))).toEqual({ a: 4000, b: 4000 })
})

test('a renewal restarts the TTL, unless the lease has expired', () => {
  const lessor = lessorOf({ a: 3 })
  expect(lessor.renew('a', 3900)).toBe(true)
  expect(lessor.remaining('a', 3900)).toEqual({ remainingMs: 3000, grantedSeconds: 3 })
  expect([...runTo(lessor, 6500, Infinity, 3900)]).toEqual([])
  lessor.takeExpired(6900, 10)
  expect(lessor.renew('a', 6901)).toBe(false)
  expect(lessor.remaining('a', 6901)!.remainingMs).toBeLessThanOrEqual(0)
})

test('an expiry whose revocation did not reach the log is reported again, unless the lease is gone', () => {
  const lessor = lessorOf({ a: 2, b: 2 })
  expect(lessor.takeExpired(3000, 10)).toEqual(['a', 'b'])
  lessor.revoked('b')
  lessor.endFailed('a')
  lessor.endFailed('b')
  expect(lessor.takeExpired(3100, 10)).toEqual(['a'])
  expect(lessor.count).toBe(1)
})

test('a pause of the process counts little, and expires no lease', () => {
  const lessor = lessorOf({ a: 10 })
  expect(lessor.takeExpired(1_000_000, 10)).toEqual([])
  expect(lessor.remaining('a', 1_000_000)!.remainingMs).toBe(8000)
})

test('leases that expire together are all reported, in batches', () => {
  const leases = Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`l${i}`, 2]))
  const lessor = lessorOf(leases)
  expect(lessor.takeExpired(3000, 300)).toHaveLength(300)
  expect(runTo(lessor, 20_000, 300, 3000).size).toBe(700)
})

test('100,000 leases cost almost nothing while none expires', () => {
  const leases = Object.fromEntries(Array.from({ length: 100_000 }, (_, i) => [`l${i}`, 3600]))
  const lessor = lessorOf(leases)
  let expired = 0
  const before = process.threadCpuUsage()
  for (let look = 1; look <= 10_000; look++) {
    lessor.renew(`l${look}`, 1000 + look)
    expired += lessor.takeExpired(1000 + look, 500).length
  }
  const { user, system } = process.threadCpuUsage(before)
  expect(expired).toBe(0)
  // Checking every lease at each poll would take many times as long.
  expect((user + system) / 1000).toBeLessThan(1000)
})

test('each lease is reported when it expires, under random grants, renewals and revocations', () => {
  const wrong: string[] = []
  for (let seed = 1; seed <= 50; seed++) {
    const prng = new SeededPrng(seed)
    const lessor = lessorOf({})
    const deadlines = new Map<string, number>()
    const ttls = new Map<string, number>()
    for (let nowMs = 1000, id = 0; nowMs < 60_000; nowMs += prng.next(400)) {
      const some = [...deadlines.keys()][prng.next(deadlines.size || 1)]
      const choice = prng.next(4)
      if (choice === 0) {
        const ttlSeconds = 2 + prng.next(10)
        lessor.granted({ id: `l${++id}`, ttlSeconds }, nowMs)
        ttls.set(`l${id}`, ttlSeconds * 1000)
        deadlines.set(`l${id}`, nowMs + ttlSeconds * 1000)
      } else if (choice === 1 && some !== undefined) {
        const renewed = lessor.renew(some, nowMs)
        if (renewed !== deadlines.get(some)! > nowMs) wrong.push(`renewing ${some} at ${nowMs}`)
        if (renewed) deadlines.set(some, nowMs + ttls.get(some)!)
      } else if (choice === 2 && some !== undefined && prng.next(3) === 0) {
        lessor.revoked(some)
        deadlines.delete(some)
      } else {
        const due = [...deadlines]
          .filter(([, deadlineMs]) => deadlineMs <= nowMs)
          .map(([key]) => key)
        const taken = lessor.takeExpired(nowMs, Infinity).toSorted()
        if (!isDeepStrictEqual(taken, due.toSorted())) wrong.push(`ends at ${nowMs}`)
        for (const key of due) deadlines.delete(key)
      }
    }
  }
  expect(wrong).toEqual([])
})
