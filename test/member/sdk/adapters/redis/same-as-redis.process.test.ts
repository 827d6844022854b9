// Runs the same generated calls on each adapter and on its Redis counterpart. The only permitted
// differences are the rows of docs/library/adapters/replacing-redis.md, whose results are checked here too.

import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../../lib/prng.ts'
import { connect } from '../../../../../member/src/sdk/connect.ts'
import { readText } from '../../../../support/architecture/repository.ts'
import { eventually } from '../../../../support/eventually.ts'
import { IS_NIGHTLY } from '../../../../support/nightly.ts'
import { ProcessCluster } from '../../../../support/process-cluster.ts'
import { type RedisServer, startRedisServer } from '../../../../support/redis-server.ts'
import { seeds } from '../../../../support/seeds.ts'
import { hasPrograms } from '../../../../support/tools.ts'
import { raftbaseSide, redisSide, type Side } from './sides.ts'
import { SOCKET_SCRIPTS, startChat } from './socket-scripts.ts'
import { cookieFor, HOUR_MS, hours, STORE_SCRIPTS } from './store-scripts.ts'

const ROWS = Array.from(
  readText('docs/library/adapters/replacing-redis.md').matchAll(
    /^\| \*\*(.*?)\.\*\* .*? \| (.*?) \| (.*?) \|/gm,
  ),
  ([, name, ...results]) => ({ name: name!, results }),
)

const DIFFERENCES: Record<string, (side: Side) => Promise<unknown>> = {
  async Margin(side) {
    const store = side.sessions()
    await store.set('a', cookieFor(HOUR_MS))
    await store.touch('a', cookieFor(2 * HOUR_MS))
    return Math.ceil((await side.sessionMs('a')) / 60_000)
  },
  async 'Late save'(side) {
    const store = side.sessions()
    await store.set('a', cookieFor(HOUR_MS))
    const loaded = await promisify(store.load.bind(store)<object>)('a')
    await store.destroy('a')
    await store.set('a', loaded!)
    return store.length()
  },
  async 'Long response'(side) {
    const store = side.sessions()
    await store.set('a', cookieFor(HOUR_MS))
    await store.touch('a', { cookie: { originalMaxAge: HOUR_MS, expires: new Date(1) } })
    return store.length()
  },
  async 'Cookie date'(side) {
    const store = side.sessions()
    await store.set('a', { cookie: { ...cookieFor(HOUR_MS).cookie, originalMaxAge: 2 * HOUR_MS } })
    await store.touch('a', cookieFor(2 * HOUR_MS))
    return hours(Date.parse((await store.get('a'))!.cookie!.expires!) - Date.now())
  },
  'Session write': (side) => side.sessions().set('a', {}),
  async 'Separate limiters'(side) {
    await (await side.express(HOUR_MS)).increment('a')
    return (await (await side.express(2 * HOUR_MS)).increment('a')).totalHits
  },
  'Short window'(side) {
    const store = side.fastify({ continueExceeding: false, exponentialBackoff: false })
    return new Promise((resolve) => store.incr('a', (_, hits) => resolve(hits?.ttl), 1500, 1))
  },
  'Unknown client': async (side) => (await (await side.express(HOUR_MS)).get('a'))?.totalHits,
  async 'Extra refund'(side) {
    const store = await side.express(HOUR_MS)
    for (const method of ['increment', 'decrement', 'decrement'] as const) await store[method]('a')
    return (await store.get('a'))?.totalHits
  },
  async 'Permanent counter'(side) {
    const limiter = side.flexible({ points: 5, duration: 3600 })
    await limiter.set('a', 1, 0)
    return (await limiter.consume('a')).msBeforeNext === -1 ? 'never' : 'after `duration`'
  },
  async 'Local join'(side) {
    const { io } = (await startChat(side, { recovers: false })).servers[0]!
    io.socketsJoin('red')
    return io.sockets.adapter.rooms.has('red') ? 'at once' : 'later'
  },
}

describe.runIf(hasPrograms('the adapters against Redis', 'redis-server'))('beside Redis', () => {
  let redis: RedisServer
  let members: ProcessCluster
  let cluster: ReturnType<typeof connect>
  const onBoth = <T>(run: (side: Side) => Promise<T>) =>
    Promise.all([redisSide(redis.url), raftbaseSide(cluster)].map(run))

  beforeAll(async () => {
    redis = await startRedisServer()
    members = await ProcessCluster.create(3)
    for (const member of members.members) members.start(member)
    const leader = await members.agreedLeader()
    const follower = members.running.find((member) => member !== leader)!
    cluster = connect({ endpoints: [`http://127.0.0.1:${follower.clientPort}`] })
    await eventually(() => cluster.kv.put('ready', '', { ttlSeconds: 1 }).catch(() => false))
  })
  afterAll(() => Promise.all([cluster?.close(), members?.destroy(), redis?.stop()]))

  describe.each(Object.entries({ ...STORE_SCRIPTS, ...SOCKET_SCRIPTS }))('%s', (_name, script) => {
    test.each(seeds(IS_NIGHTLY ? 20 : 1))('gives the same results with SEED=%i', async (seed) => {
      const [expected, actual] = await onBoth((side) => script(side, new SeededPrng(seed)))
      expect(actual).toStrictEqual(expected)
    })
  })

  test('the manual lists exactly the intended differences', () => {
    expect(ROWS.map(({ name }) => name)).toEqual(Object.keys(DIFFERENCES))
  })

  test.each(ROWS)('the difference $name is as the manual says', async ({ name, results }) => {
    expect((await onBoth(DIFFERENCES[name]!)).map(String)).toEqual(results)
  })
})
