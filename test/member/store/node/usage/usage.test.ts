// Load sampling and the log of slow requests, on a fake clock.

import { expect, test, vi } from 'vitest'
import { Registry } from '../../../../../lib/telemetry/metrics.ts'
import { registerCallMetrics } from '../../../../../member/src/server/etcd-api/call-metrics.ts'
import { atOnce } from '../../../../../member/src/store/mvcc/slices.ts'
import { LoadSampler } from '../../../../../member/src/store/node/usage/load-sampler.ts'
import { SlowRequests } from '../../../../../member/src/store/node/usage/slow-requests.ts'
import { busiestPrefixes } from '../../../../../member/src/store/node/usage/usage.ts'

function fakeClock() {
  const clock = { nowMs: 0, monotonicMs: (): number => clock.nowMs, wallMs: () => 0 }
  return clock
}

test('a bounded sample estimates a periodic load by prefix and user, and forgets it', () => {
  const clock = fakeClock()
  const sampler = new LoadSampler(clock)
  for (let i = 0; i < 30_000; i++, clock.nowMs += 0.5) {
    const key = Buffer.from(`${i % 4 === 0 ? 'jobs' : 'pods'}/${i}`)
    if (i % 4 > 0) sampler.countRead(key, { user: 'reader', revision: 1 })
    else sampler.countRequest({ type: 'deleteRange', key }, undefined)
  }
  expect(sampler.samples()).toHaveLength(2000)
  const query = { prefix: new Uint8Array(0), limit: 1 }
  const { prefixes, other, total } = atOnce(busiestPrefixes(sampler.samples(), query))
  expect(prefixes).toMatchObject([
    { prefix: 'pods/', readsPerSecond: expect.closeTo(1500, -2), users: [{ user: 'reader' }] },
  ])
  expect(other).toEqual({ readsPerSecond: 0, writesPerSecond: expect.closeTo(500, -2), users: [] })
  expect(total.readsPerSecond + total.writesPerSecond).toBeCloseTo(2000)
  clock.nowMs += 11_000
  expect(sampler.samples()).toEqual([])
})

test('slow calls are logged once a second, unless they wait by design', () => {
  const clock = fakeClock()
  const log = { warn: vi.fn<(...line: unknown[]) => void>() }
  const slowRequests = new SlowRequests({ thresholdMs: 300, clock, log })
  const meters = registerCallMetrics(new Registry(), clock, { slowRequests })
  const end = (path: string, ms: number) => meters.get(path)!.ended(0, clock.nowMs - ms, 'anna')
  const method = '/etcdserverpb.KV/Put'
  for (const ms of [300, 301, 400, 400]) end(method, ms)
  for (const path of ['/v3lockpb.Lock/Lock', '/etcdserverpb.Watch/Watch']) end(path, 9000)
  clock.nowMs += 1000
  end(method, 500)
  expect(log.warn.mock.calls.map(([fields]) => fields)).toEqual([
    { method, user: 'anna', durationMs: 301, result: 'OK', suppressed: 0 },
    { method, user: 'anna', durationMs: 500, result: 'OK', suppressed: 2 },
  ])
  expect(new SlowRequests({ thresholdMs: 0, clock, log }).isSlow(9000)).toBe(false)
})
