// The tests that compare raftbase with Redis under one installation of BullMQ.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type { IQueueBackend } from 'bullmq'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createBackend } from '../../../../member/src/sdk/adapters/bullmq/bullmq.ts'
import { startTestCluster, type TestCluster } from '../../../../member/src/sdk/testing/testing.ts'
import { type RedisServer, startRedisServer } from '../../../support/redis-server.ts'
import { ARE_SEEDS_CHOSEN, seeds } from '../../../support/seeds.ts'
import { compare, type OpenStores, reduce } from './comparison.ts'
import { runLive } from './live-run.ts'
import type { Store } from './player.ts'
import { openRedisStore } from './redis-store.ts'
import { generate } from './sequences.ts'

const STEPS = 200
const REDUCTION_MS = 60_000

/** Adds the name of each method that is called to `reached`. */
function recording(backend: IQueueBackend, reached: Set<unknown>): IQueueBackend {
  return new Proxy(backend, {
    get(target, name) {
      const member = Reflect.get(target, name)
      if (typeof member !== 'function') return member
      return (...args: unknown[]) => {
        reached.add(name)
        return Reflect.apply(member, target, args)
      }
    },
  })
}

/** BullMQ's classes and its Redis backend are loaded from these folders, after earlier hooks. */
export function compareWithRedis({
  classes,
  control,
  seedCount,
}: {
  classes: string
  control: string
  seedCount: number
}): void {
  const require = createRequire(join(classes, 'package.json'))
  // BullMQ never calls these two, which the backend inherits from EventEmitter.
  const reached = new Set<unknown>(['once', 'removeListener'])
  let redis: RedisServer
  let cluster: TestCluster
  let storeCount = 0
  beforeAll(async () => {
    redis = await startRedisServer()
    cluster = await startTestCluster()
  })
  afterAll(() => Promise.all([redis.stop(), cluster.close()]))

  const open: OpenStores = async () => {
    const bullmq: Store['bullmq'] = require('bullmq')
    const name = `run-${++storeCount}`
    const newFactory: Store['newFactory'] = () => {
      const factory = createBackend(cluster, { name })
      return (...args) => recording(factory(...args), reached)
    }
    const close = async () => {
      await cluster.kv.delete({ prefix: `machine/${name}/` })
    }
    const onRedis = await openRedisStore(
      createRequire(join(control, 'package.json'))('bullmq'),
      redis,
    )
    return [
      { ...onRedis, bullmq },
      { bullmq, newFactory, close },
    ]
  }

  test.each(seeds(seedCount))(
    'every call has the same result and effect, SEED=%i',
    async (seed) => {
      const found = await compare(open, generate(seed, STEPS))
      const { calls = [], fields = [] } = found ? await reduce(open, found, REDUCTION_MS) : {}
      expect(fields, `the calls:\n${calls.join('\n')}`).toEqual([])
    },
  )

  test('an idle worker wakes for a job, however that becomes ready', async () => {
    const stores = await open()
    for (const store of stores) onTestFinished(() => store.close())
    const [expected, actual] = await Promise.all(stores.map(runLive))
    expect(actual).toEqual(expected)
  })

  test.skipIf(ARE_SEEDS_CHOSEN)('these tests have called every method of the interface', () => {
    const types = join(dirname(require.resolve('bullmq')), '../esm/interfaces/queue-backend.d.ts')
    const methods = readFileSync(types, 'utf8').match(/(?<=^ {4})\w+(?=[(<])/gm)!
    expect(methods.length).toBeGreaterThan(70)
    expect(methods.filter((name) => !reached.has(name))).toEqual([])
  })
}
