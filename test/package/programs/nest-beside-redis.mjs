// Sends the same requests to a Nest application on raftbase and to one on Redis, and prints
// `served` if their responses agree.
//
//   node nest-beside-redis.mjs CLIENT_URL REDIS_URL

import assert from 'node:assert/strict'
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
const urls = [
  await serve(new NestThrottlerStorage(cluster, { logger }), throttlers),
  await serve(new ThrottlerStorageRedisService(redisUrl), throttlers),
]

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
