// Floods a small cluster through the cache and a rate limiter, while it stores durable data too.

import { Keyv } from 'keyv'
import { expect, test } from 'vitest'
import { KeyvRaftbase } from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import { flexibleRateLimiter } from '../../../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import { connect } from '../../../../member/src/sdk/index.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { COUNTER, load } from '../machine/machine-load.ts'

const QUOTA_BYTES = 4 * 1024 * 1024
const ROUNDS = 1500
/** The values add up to three times the quota, and the counters to more than their share. */
const VALUE = 'v'.repeat(8192)
const CLIENT = 'c'.repeat(200)

test('a flood of entries and counters evicts its own, and durable writes go on', async () => {
  const members = await ProcessCluster.create(3, [`-quota-backend-bytes=${QUOTA_BYTES}`])
  await using _ = { [Symbol.asyncDispose]: () => members.destroy() }
  members.startAll()
  await members.agreedLeader()
  const endpoints = members.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
  await using cluster = connect({ endpoints })
  const options = { timeoutMs: 20_000, logger: { info() {}, warn() {} } }
  const keyv = new Keyv({ store: new KeyvRaftbase(cluster, options) })
  const limiter = flexibleRateLimiter(cluster, { points: ROUNDS, duration: 3600, ...options })
  using machine = await cluster.machine(COUNTER)

  let durableCount = 0
  await load(ROUNDS, 16, async (n) => {
    expect(await keyv.set(`k${n}`, VALUE)).toBe(true)
    await limiter.consume(CLIENT + n)
    if (n % 100 !== 0) return
    durableCount++
    await limiter.consume('regular')
    await cluster.kv.put(`session/${n}`, VALUE, { ttlSeconds: 3600 })
    await cluster.lock('job', ({ kv }) => kv.put('last', n))
    await machine.propose('')
  })

  expect(await keyv.hasMany(['k0', `k${ROUNDS - 1}`])).toEqual([false, true])
  expect(await limiter.get(`${CLIENT}0`)).toBeNull()
  expect((await limiter.get('regular'))?.consumedPoints).toBe(durableCount)
  expect(await Array.fromAsync(cluster.kv.list({ prefix: 'session/' }))).toHaveLength(durableCount)
  expect(await machine.read(({ count }) => count)).toBe(durableCount)

  // These exceed the cache's share, the size of a request, and what the transport accepts.
  for (const megabytes of [1.2, 1.8, 5]) {
    await keyv.set('grows', 'small')
    expect(await keyv.set('grows', 'x'.repeat(megabytes * 1e6))).toBe(false)
    expect(await keyv.get('grows')).toBeUndefined()
  }
})
