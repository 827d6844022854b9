// A program pauses while its cluster runs. The pause fails no call, but it does count against the
// program's locks and mirrors.

import { Server } from 'socket.io'
import { describe, expect, test } from 'vitest'
import { pause } from '../../../lib/clock.ts'
import { ADAPTER_TIMEOUT_MS } from '../../../member/src/sdk/adapters/adapter-options.ts'
import { KeyvRaftbase } from '../../../member/src/sdk/adapters/keyv/keyv.ts'
import { Counters } from '../../../member/src/sdk/adapters/rate-limit/counters.ts'
import { SessionStore } from '../../../member/src/sdk/adapters/session/session.ts'
import { createAdapter } from '../../../member/src/sdk/adapters/socket-io/socket-io.ts'
import { seeds } from '../../support/seeds.ts'
import { MODES, SimInstance } from './own-member-rig.ts'
import { Scenario } from './scenario.ts'

async function scene(mode: (typeof MODES)[number], seed = 1) {
  const settings = { raisesNewCluster: true }
  const scenario = await Scenario.started({ seed, settings, isQuiet: true, isAlone: true })
  const { network } = scenario.cluster
  network.profile = { ...network.profile, delayMinMs: 10, delayMaxMs: 10 }
  const instance = new SimInstance(scenario, scenario.members[0]!, mode)
  const other = new SimInstance(scenario, scenario.members[1]!, mode).cluster
  const warnings: unknown[] = []
  const logger = { info() {}, warn: (...warning: unknown[]) => void warnings.push(warning) }
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false
    void Promise.allSettled([promise]).then(() => (isSettled = true))
    await scenario.until('the calls', () => isSettled, 30_000)
    return promise
  }
  await scenario.pass(1000)
  return { scenario, instance, cluster: instance.cluster, other, warnings, logger, settle }
}

type Scene = Awaited<ReturnType<typeof scene>>

/** Each operation is called with 1, 2 and so on, and must return that number. */
async function operationsOf({ cluster, other, logger, settle }: Scene) {
  const { kv } = cluster
  const sessions = new SessionStore(cluster, { logger })
  const cache = new KeyvRaftbase(cluster, { logger })
  const counters = new Counters(cluster, { logger })
  const io = new Server({ adapter: createAdapter(cluster, { logger }) })
  new Server({ adapter: createAdapter(other, { logger }) }).on('echo', (n, answer) => answer(n))
  const messages = cluster.subscribe('numbers')
  const mirror = await settle(cluster.mirror({ prefix: 'mirrored' }))
  const machine = await settle(
    cluster.machine({
      name: 'sum',
      version: 1,
      initial: () => ({ n: 0 }),
      apply: (state) => ++state.n,
    }),
  )
  return {
    increment: async () => (await kv.increment('count', { timeoutMs: 1000 })).value,
    transaction: (n) =>
      kv.transaction((tx) => tx.get('t').then(() => tx.put('t', n))).then(() => n),
    session: async (n) => {
      await sessions.set('ada', Object.assign((await sessions.get('ada')) ?? { cookie: {} }, { n }))
      return (await sessions.get<{ n: number }>('ada'))?.n
    },
    cache: async (n) => (await Promise.all([cache.set('a', `${n}`), cache.get('a')]))[1],
    limit: async () => (await counters.add('a', 1, 3_600_000))?.value,
    socket: async (n) => (await io.serverSideEmitWithAck('echo', n))[0],
    topic: (n) =>
      cluster.publish('numbers', n).then(async () => (await messages.next()).value?.value),
    mirror: (n) => kv.put('mirrored', n).then(() => mirror.get('mirrored').value),
    machine: () => machine.propose({}),
    lock: (n) => cluster.lock('a', () => n, { timeoutMs: 2000, ttlSeconds: 120 }),
  } satisfies Record<string, (n: number) => Promise<unknown>>
}

describe.each(MODES)('%s', (mode) => {
  test.each(seeds(1))('pauses of 1 to 30 seconds fail no call, seed %i', async (seed) => {
    const parts = await scene(mode, seed)
    const { scenario, instance, warnings, settle } = parts
    const { prng } = scenario
    const stop = new AbortController()
    const failures: string[] = []
    const loops = Object.entries(await operationsOf(parts)).map(async ([name, operation]) => {
      try {
        for (let n = 1; !stop.signal.aborted; n++) expect(Number(await operation(n))).toBe(n)
      } catch (error) {
        failures.push(`${name}: ${String(error)}`)
      }
    })
    for (const pauseMs of [2500, 1000, 30_000, 1000 + prng.next(29_000), 11_000]) {
      await scenario.pass(1 + prng.next(600))
      instance.pause()
      await scenario.pass(pauseMs)
      instance.resume()
    }
    await scenario.pass(500)
    stop.abort()
    await settle(Promise.all(loops))
    expect({ failures, warnings }).toEqual({ failures: [], warnings: [] })
  })

  test('a lock, a leadership and a mirror count the pause before any input is read', async () => {
    const { scenario, instance, cluster, other, settle } = await scene(mode)
    const mirror = await settle(cluster.mirror({ prefix: 'a' }))
    const signals: AbortSignal[] = []
    const hold = ({ signal }: { signal: AbortSignal }) => {
      signals.push(signal)
      return new Promise<void>(() => undefined)
    }
    void Promise.allSettled([cluster.lock('a', hold), cluster.lead('a', hold)])
    await scenario.pass(1000)
    const state = () => ({ isCurrent: mirror.isCurrent, lost: signals.map((one) => one.aborted) })
    expect(state()).toEqual({ isCurrent: true, lost: [false, false] })
    const afterPause = pause(instance.times.timers, 14_000).then(state)
    instance.pause()
    await Promise.all([other.kv.put('a', 'new'), scenario.pass(15_000)])
    instance.resume()
    expect(await settle(afterPause)).toEqual({ isCurrent: false, lost: [true, true] })
    await scenario.until('a current mirror', () => mirror.isCurrent, 200)
    expect(mirror.get('a').value).toBe('new')
  })

  test.each([0, 20_000])('an outage is noticed in time, with a pause of %i ms', async (pauseMs) => {
    const { scenario, instance, cluster, warnings, logger, settle } = await scene(mode)
    const sessions = new SessionStore(cluster, { logger })
    for (const member of scenario.members) scenario.cutOff(member, 'both')
    const startMs = scenario.nowMs
    const failedAtMs = sessions.get('ada').then(
      () => Infinity,
      () => scenario.nowMs,
    )
    await scenario.pass(500)
    instance.pause()
    await scenario.pass(pauseMs)
    instance.resume()
    expect((await settle(failedAtMs)) - startMs - pauseMs).toBeLessThan(ADAPTER_TIMEOUT_MS + 100)
    await scenario.pass(400)
    expect(warnings).toEqual([[expect.anything(), expect.stringContaining('is unavailable')]])
  })
})
