// Sends the same requests to a Nest application on raftbase and to one on Redis, and prints
// `served` if their responses agree.
//
//   node nest-beside-redis.mjs CLIENT_URL REDIS_URL

import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { ThrottlerStorageRedisService } from '@nest-lab/throttler-storage-redis'
import { openCluster } from 'raftbase'
import { NestThrottlerStorage } from 'raftbase/rate-limit'
import serve from './nest.cjs'

const [endpoints, redisUrl] = process.argv.slice(2)
const cluster = openCluster({ endpoints })
const throttlers = [
  { name: 'short', ttl: 4000, limit: 2, blockDuration: 9000 },
  { name: 'long', ttl: 60_000, limit: 3, blockDuration: 4000 },
]
const logger = { info() {}, warn() {} }
const storages = [
  new NestThrottlerStorage(cluster, { logger }),
  new ThrottlerStorageRedisService(redisUrl),
]
const urls = [await serve(storages[0], throttlers), await serve(storages[1], throttlers)]

/** Returns the results of generated calls, of which a third are awaited. Times are in hours. */
async function generatedHits(storage, seed) {
  const calls = []
  for (let i = 0; i < 60; i++) {
    const [client, kind, wait] = hash('sha256', `${seed} ${i}`, 'buffer').map((byte) => byte % 3)
    const [windowMs, blockMs] = [1 + kind, 3 - kind].map((hours) => hours * 3_600_000)
    calls.push(storage.increment(`${seed}-${client}`, windowMs, 2 * kind, blockMs, `t${kind}`))
    if (wait === 0) await calls.at(-1)
  }
  return (await Promise.all(calls)).map((hits) => ({
    ...hits,
    timeToExpire: Math.round(hits.timeToExpire / 3600),
    timeToBlockExpire: Math.round(hits.timeToBlockExpire / 3600),
  }))
}

for (let seed = 1; seed <= 10; seed++) {
  const [ours, theirs] = await Promise.all(storages.map((each) => generatedHits(each, seed)))
  assert.deepEqual({ seed, hits: ours }, { seed, hits: theirs })
}

// The first block outlasts its window. The second ends within its window, and so starts again.
const statuses = []
for (const pauseMs of [0, 0, 0, 0, 5000, 5000, 0, 5000]) {
  await sleep(pauseMs)
  const [ours, theirs] = await Promise.all(urls.map((url) => fetch(url)))
  assert.equal(ours.status, theirs.status)
  assert.deepEqual([...ours.headers.keys()], [...theirs.headers.keys()])
  for (const [name, value] of theirs.headers) {
    const own = ours.headers.get(name)
    if (/reset|retry/.test(name)) assert.ok(Math.abs(own - value) <= 1, `${name}: ${own}, ${value}`)
    else if (name !== 'date') assert.equal(own, value, name)
  }
  statuses.push(ours.status)
}
assert.deepEqual(statuses, [200, 200, 429, 429, 429, 200, 429, 429])

await (await cluster).close()
assert.equal((await fetch(urls[0])).status, 503)
console.log('served')
process.exit()
