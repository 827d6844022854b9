// Tests the rate limiters and the cache in three processes, through a failover and an outage.

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { expectAtMostNightly } from '../../../support/nightly.ts'
import type { MemberProcess } from '../../../support/process-cluster.ts'
import { load } from '../machine/machine-load.ts'
import { Instances } from './support/instances.ts'

const APP = join(import.meta.dirname, 'support/limited-app.ts')
const LIMIT = 60
const LIMITERS = ['express', 'fastify', 'flexible']
const CACHES = ['manager', 'keyv5']

test('counts are exact through a killed leader, and an outage gets quick answers', async () => {
  const instances = await Instances.started(APP, { limit: LIMIT })
  const send = (instance: MemberProcess, path: string, method = 'GET') =>
    fetch(instances.url(instance, path), { method })
  const cached = (instance: MemberProcess, key: string) =>
    Promise.all(CACHES.map(async (name) => (await send(instance, `/${name}/${key}`)).json()))
  const cache = (instance: MemberProcess, key: string, value: string) =>
    Promise.all(CACHES.map((name) => send(instance, `/${name}/${key}/${value}`, 'PUT')))

  // Each allowed request must get another of the remaining counts, and all the rest 429.
  const answers = LIMITERS.map((): string[] => [])
  const round = async (n: number, instance: MemberProcess, reader: MemberProcess) => {
    for (const [i, name] of LIMITERS.entries()) {
      const { status, headers } = await send(instance, `/${name}/refuse`)
      answers[i]!.push(
        status === 200 ? `left ${headers.get('x-ratelimit-remaining')}` : `${status}`,
      )
    }
    await cache(instance, `k${n}`, `v${n}`)
    expect(await cached(reader, `k${n}`)).toEqual([`v${n}`, `v${n}`])
  }
  const leader = await instances.cluster.agreedLeader()
  const followers = instances.running.filter((instance) => instance !== leader)
  await load(20, 4, (n) => round(n, leader, followers[0]!))
  await load(LIMIT, 8, async (n) => {
    if (n === 15) await instances.cluster.kill(leader)
    await round(20 + n, followers[n % 2]!, followers[(n + 1) % 2]!)
  })
  const expected = Array.from({ length: LIMIT + 20 }, (_, i) => (i < LIMIT ? `left ${i}` : '429'))
  for (const answered of answers) expect(answered.toSorted()).toEqual(expected.toSorted())

  const survivor = await instances.loseMajority()
  const duringOutage = async (): Promise<number> => {
    const startMs = performance.now()
    const paths = LIMITERS.flatMap((name) => [`/${name}/allow`, `/${name}/refuse`])
    const [values, ...responses] = await Promise.all([
      cached(survivor, 'k0'),
      ...paths.map((path) => send(survivor, path)),
    ])
    expect(values).toEqual([null, null])
    expect(responses.map(({ status }) => status)).toEqual([200, 503, 200, 503, 200, 503])
    return performance.now() - startMs
  }
  expectAtMostNightly('the first answers', await duringOutage(), 2500)
  await duringOutage()
  expectAtMostNightly('later answers', await duringOutage(), 200)
  expect((await cache(survivor, 'k1', 'lost')).map(({ status }) => status)).toEqual([200, 200])
  expect(survivor.output.match(/so the cache misses/g)).toHaveLength(CACHES.length)
  expect(survivor.output.match(/so requests are not counted/g)).toHaveLength(LIMITERS.length)
  expect(survivor.output.match(/so requests are refused/g)).toHaveLength(LIMITERS.length)

  // The instance that returns must not go on serving the value that could not be replaced.
  await instances.start(leader)
  for (const instance of [survivor, leader]) {
    await expect.poll(() => cached(instance, 'k0')).toEqual(['v0', 'v0'])
  }
  await expect.poll(() => cached(leader, 'k1')).toEqual([null, null])
  for (const name of LIMITERS) {
    await expect.poll(async () => (await send(survivor, `/${name}/refuse`)).status).toBe(429)
  }
})
