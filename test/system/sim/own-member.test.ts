// An instance calls its own member, moves to the other voters while that is sick, and moves back.

import { expect, test } from 'vitest'
import { PUT } from '../../../member/src/client/methods.ts'
import { newPutRequest } from '../../../member/src/wire/kv.gen.ts'
import { seeds } from '../../support/seeds.ts'
import { SimInstance } from './own-member-rig.ts'
import { Scenario } from './scenario.ts'

/** The leader's instance comes first. */
async function scene(seed: number, delayMs = 0.5) {
  const settings = { raisesNewCluster: true, segmentBytes: 16 * 1024 }
  const scenario = await Scenario.started({ seed, settings, isQuiet: true, isAlone: true })
  const { network } = scenario.cluster
  network.profile = { ...network.profile, delayMinMs: delayMs, delayMaxMs: delayMs }
  const homes = [scenario.leader, ...scenario.followers]
  const instances = homes.map((home) => new SimInstance(scenario, home))
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => (isSettled = true))
    await scenario.until('the calls', () => isSettled, 30_000)
    return promise
  }
  const timeOf = async (call: Promise<unknown>): Promise<number> => {
    const startMs = scenario.nowMs
    await call
    return scenario.nowMs - startMs
  }
  await scenario.pass(1000)
  await settle(Promise.all(instances.map(({ cluster }) => cluster.kv.put('key', ''))))
  await scenario.pass(500)
  return { scenario, instances, settle, timeOf }
}

test('a read takes one round trip between hosts, and a write at most two', async () => {
  const delayMs = 20
  const { scenario, instances, settle, timeOf } = await scene(1, delayMs)
  const roundTripsOf = async (call: Promise<unknown>): Promise<number> => {
    const ms = await settle(timeOf(call))
    await scenario.pass(500)
    return Math.floor(ms / delayMs) / 2
  }
  const counts = { reads: [] as number[], writes: [] as number[] }
  for (const { cluster } of instances) {
    counts.reads.push(await roundTripsOf(cluster.kv.get('key')))
    counts.writes.push(await roundTripsOf(cluster.kv.put('key', '')))
  }
  expect(counts).toEqual({ reads: [1, 1, 1], writes: [1, 2, 2] })
})

test.each(seeds(3))(
  'the program of a frozen leader waits at most 0.3 s longer than another, seed %i',
  async (seed) => {
    const { scenario, instances, settle, timeOf } = await scene(seed)
    scenario.leader.process!.pause()
    const [ownMs, ...othersMs] = await settle(
      Promise.all(instances.map(({ cluster }) => timeOf(cluster.kv.increment('count')))),
    )
    expect(ownMs! - Math.min(...othersMs)).toBeLessThan(300)
  },
)

test('a write that cannot be repeated is not handed to a frozen member', async () => {
  const { instances, settle } = await scene(1)
  const { home, channel } = instances[1]!
  home.process!.pause()
  const request = newPutRequest({ key: Buffer.from('key') })
  await expect(settle(channel.rpc.call(PUT, request))).resolves.toHaveProperty('header')
})

/** Each begins a fault, and returns the function that ends it. */
const FAULTS: Record<string, (instance: SimInstance, scenario: Scenario) => () => unknown> = {
  freezes({ home }) {
    home.process!.pause()
    return () => home.process!.resume()
  },
  drains({ server }) {
    server.setDraining(true)
    return () => server.setDraining(false)
  },
  'has a hung disk'({ home }) {
    home.disk.hang()
    return () => home.disk.release()
  },
  'loses its peers'({ home }, scenario) {
    scenario.cutOff(home, 'both')
    return () => scenario.healAll()
  },
  'dies with its thread'(instance, scenario) {
    instance.home.crash(undefined)
    instance.channel.useThread(undefined)
    return async () => {
      instance.home.start()
      await scenario.agreed()
      instance.startThread()
    }
  },
}

const RUNS = Object.keys(FAULTS).flatMap((name) => seeds(2).map((seed) => [name, seed] as const))

// With an even seed, the member leads.
test.for(RUNS)(
  'calls apply in order and once while the member %s, seed %i',
  async ([name, seed]) => {
    const { scenario, instances, settle } = await scene(seed)
    const instance = instances[seed % 2]!
    const { cluster } = instance
    const watched: number[] = []
    void (async () => {
      for await (const change of cluster.watch({ key: 'count' }))
        watched.push(change.type === 'put' ? Number(change.entry.value) : NaN)
    })()
    const calls: Promise<number>[] = []
    const count = async (times: number, pauseMsMax: number): Promise<void> => {
      for (let left = times; left > 0; left--) {
        calls.push(cluster.kv.increment('count').then(({ value }) => value))
        await scenario.pass(1 + scenario.prng.next(pauseMsMax))
      }
    }
    const expectCounted = async (): Promise<void> => {
      const expected = calls.map((_, i) => i + 1)
      expect(await settle(Promise.all(calls))).toEqual(expected)
      await scenario.pass(1000)
      expect(watched).toEqual(expected)
    }
    await count(20, 3)
    expect(instance.remoteCount).toBe(0)
    const end = FAULTS[name]!(instance, scenario)
    await count(50, 300)
    await expectCounted()
    await end()
    await count(50, 300)
    const { remoteCount } = instance
    await count(10, 300)
    await expectCounted()
    expect(instance.remoteCount).toBe(remoteCount)
  },
)
