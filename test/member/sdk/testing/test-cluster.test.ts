// Tests the throwaway cluster of `raftbase/testing` and its clock, with real members.

import { existsSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type Cluster, connect } from '../../../../member/src/sdk/index.ts'
import { reservePorts } from '../../../../member/src/sdk/testing/ports.ts'
import { startTestCluster, type TestCluster } from '../../../../member/src/sdk/testing/testing.ts'
import { useBundledThreads } from '../../../support/bundled-threads.ts'
import { ALARMS, HOUR_MS } from './alarms.ts'

useBundledThreads()

const START = new Date('2020-01-01T00:30:00Z')

async function valueOf(cluster: Cluster, key: string): Promise<string | undefined> {
  return (await cluster.kv.get(key)).value
}

/** Runs an hourly schedule in each program until the test ends, and returns the ticks' hours. */
function hourly(name: string, programs: readonly Cluster[]): readonly number[] {
  const hours: number[] = []
  const aborter = new AbortController()
  const running = programs.map((program) =>
    program.schedule(
      name,
      '@hourly',
      async ({ kv, scheduledAt }) => {
        await kv.put('last-tick', scheduledAt.toISOString())
        hours.push(scheduledAt.getTime() / HOUR_MS)
      },
      { signal: aborter.signal },
    ),
  )
  onTestFinished(async () => {
    aborter.abort()
    await Promise.all(running)
  })
  return hours
}

describe('a test cluster of three members', () => {
  let cluster: TestCluster
  const hour = (): number => Math.floor(cluster.clock.now() / HOUR_MS)
  beforeAll(async () => {
    cluster = await startTestCluster({ members: 3, now: START })
  })
  afterAll(() => cluster.close())

  test('deletes a key when the clock reaches its deadline, counted from the moved time', async () => {
    expect(cluster.clock.now() - START.getTime()).toSatisfy((ms: number) => ms >= 0 && ms < HOUR_MS)
    for (const name of ['n1', 'n2', 'n3']) {
      await cluster.member(name).kv.put('session', name, { ttlSeconds: 3600 })
      await cluster.clock.advance(HOUR_MS - 60_000)
      expect(await valueOf(cluster, 'session')).toBe(name)
      await cluster.clock.advance(60_000)
      expect(await valueOf(cluster, 'session')).toBeUndefined()
    }
  })

  test('stops at each timer, also at one that a timer has set', async () => {
    using alarms = await cluster.machine(ALARMS)
    using replica = await cluster.member('n2').machine(ALARMS)
    const startMs = await alarms.propose('start')
    await cluster.clock.advance(3 * HOUR_MS)
    const rings = await replica.read((times) => times)
    expect(rings.map((ms) => Math.floor((ms - startMs) / HOUR_MS))).toEqual([1, 2, 3])
    await cluster.clock.jump(3 * HOUR_MS)
    expect(await replica.read((times) => times.length)).toBe(4)
  })

  test('runs each tick once on an advance, and only the latest after a jump', async () => {
    const first = hour()
    const hours = hourly('report', [cluster.member('n3'), cluster.connect()])
    await cluster.clock.advance(3 * HOUR_MS)
    expect(hours).toEqual([first + 1, first + 2, first + 3])
    await cluster.clock.jump(3 * HOUR_MS)
    expect(hours.slice(3)).toEqual([first + 6])
  })

  test('keeps its leader and its locks through a year', async () => {
    const { term } = cluster.member().state.status
    await cluster.lock('held', async ({ kv }) => {
      await cluster.clock.advance(365 * 24 * HOUR_MS)
      await kv.put('guarded', 'yes')
    })
    expect(cluster.member().state.status.term).toBe(term)
  })

  test('names a schedule whose work does not end, and refuses a second advance meanwhile', async () => {
    const aborter = new AbortController()
    const work = Promise.withResolvers<void>()
    const running = cluster.schedule('stuck', '@hourly', () => work.promise, {
      signal: aborter.signal,
    })
    await cluster.clock.advance(0)
    const advancing = cluster.clock.advance(HOUR_MS, { timeoutMs: 1000 })
    await expect(cluster.clock.advance(1)).rejects.toThrow('await the earlier call first')
    await expect(advancing).rejects.toMatchObject({
      code: 'TIMEOUT',
      details: { schedule: 'stuck' },
    })
    aborter.abort()
    work.resolve()
    await running
  })

  test('serves without one member, and keeps data, time and endpoints through an outage', async () => {
    await cluster.stop('n1')
    expect(() => cluster.member('n1')).toThrow("call restart('n1') first")
    await cluster.kv.put('kept', 'yes')
    await cluster.kv.put('brief', 'yes', { ttlSeconds: 3600 })
    await cluster.stop('n2')
    await cluster.clock.advance(HOUR_MS)
    await cluster.restart('n1')
    await cluster.clock.advance(0)
    await using client = connect({ endpoints: cluster.endpoints[0]! })
    expect([await valueOf(client, 'kept'), await valueOf(client, 'brief')]).toEqual([
      'yes',
      undefined,
    ])
  })
})

test('close ends the schedules, the machines, the members and the clock, and deletes the directory', async () => {
  const cluster = await startTestCluster()
  onTestFinished(() => cluster.close())
  const member = cluster.member()
  const alarms = await cluster.machine(ALARMS)
  const running = cluster.connect().schedule('report', '@hourly', () => undefined)
  await cluster.kv.put('greeting', 'hello')
  expect(await (await fetch(`${cluster.apiUrls[0]}/v1/kv/greeting`)).text()).toBe('hello')
  await cluster.close()
  await Promise.all([running, member.closed, alarms.closed])
  expect(existsSync(cluster.directory)).toBe(false)
  await expect(cluster.clock.advance(1)).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
  await expect(cluster.restart()).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
})

test('no port is reserved twice, although nothing listens on it yet', async () => {
  // Without the reservation, 100 random blocks out of 400 would almost certainly overlap.
  const blocks = await Promise.all(Array.from({ length: 100 }, reservePorts))
  await Promise.all(blocks.map((block) => block.release()))
  const ports = blocks.flatMap((block) => block.ports)
  expect(new Set(ports).size).toBe(ports.length)
})

test.each([
  [{ members: 2 }, 'members of startTestCluster takes 1 or 3'],
  [{ now: 5 }, 'now of startTestCluster takes a Date'],
  [{ settings: { dataDir: 'data' } }, 'settings.dataDir of startTestCluster cannot be set'],
  [{ settings: { electionTimout: 500 } }, 'did you mean electionTimeout?'],
])('startTestCluster refuses %j', async (options, message) => {
  await expect(startTestCluster(options as object)).rejects.toThrow(message)
})
