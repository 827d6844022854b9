// This library's locks beside those of the released 0.3.0 library and of etcdctl, on members of
// either version.

import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import * as library from '../../../member/src/sdk/index.ts'
import { killAfterTest } from '../../support/kill-after-test.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'
import { TestProcess } from '../../support/test-process.ts'
import { findProgram, hasPrograms } from '../../support/tools.ts'

const NAME = 'event/2'
/** A contender that is wrongly admitted starts within this time of joining the queue. */
const QUIET_MS = 200

/** Acquires a lock, and holds it until `work` resolves. */
type Contender = (work: () => Promise<void>) => Promise<unknown>

function etcdctl(endpoints: string, args: readonly string[]): Contender {
  return async (work) => {
    const holder = new TestProcess(findProgram('etcdctl')!, [`--endpoints=${endpoints}`, ...args])
    killAfterTest(holder)
    // It prints its key once it holds the lock, and releases the lock when it is interrupted.
    await once(holder.child.stdout!, 'data')
    await work()
    await holder.stop('SIGINT')
  }
}

function scheduled(cluster: library.Cluster): Contender {
  return (work) => {
    const stop = new AbortController()
    const tick = () => work().then(() => stop.abort())
    return cluster.schedule('job', '* * * * * *', tick, { signal: stop.signal })
  }
}

async function expectExclusion(
  [first, second]: readonly [Contender, Contender],
  queueLength: () => Promise<number>,
): Promise<void> {
  const events: string[] = []
  const [entered, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const holding = first(() => {
    entered.resolve()
    return released.promise
  })
  await Promise.race([entered.promise, holding])
  const waiting = second(async () => void events.push('second starts'))
  await expect.poll(queueLength).toBe(2)
  await sleep(QUIET_MS)
  events.push('first ends')
  released.resolve()
  await Promise.all([holding, waiting])
  expect(events).toEqual(['first ends', 'second starts'])
}

test.skipIf(!hasPrograms('locks beside etcdctl', 'etcdctl'))(
  'a name excludes programs of 0.3.0 and etcdctl in both directions, on old and new members [nightly]',
  async ({ skip }) => {
    const released = (await checkOutRelease('0.3.0')) ?? skip('the release is not in this clone')
    onTestFinished(() => released.remove())
    const oldLibrary = (await import(released.library)) as typeof library
    for (const program of [released.program, undefined]) {
      const cluster = await ProcessCluster.create(1)
      onTestFinished(() => cluster.destroy())
      const member = cluster.member('n1')
      member.program = program
      cluster.startAll()
      await cluster.agreedLeader()
      const endpoints = `http://127.0.0.1:${member.clientPort}`
      await using old = oldLibrary.connect({ endpoints })
      await using client = library.connect({ endpoints })
      const keysBelow = async (prefix: string): Promise<number> =>
        (await Array.fromAsync(client.kv.list({ prefix }))).length

      for (const call of ['lock', 'lead'] as const) {
        const path = `${call}/${NAME}`
        const ours: Contender = (work) => client[call](NAME, work)
        const others: readonly Contender[] = [
          (work) => old[call](NAME, work),
          etcdctl(endpoints, call === 'lock' ? ['lock', path] : ['elect', path, 'etcdctl']),
        ]
        for (const other of others) {
          await expectExclusion([ours, other], () => keysBelow(path))
          await expectExclusion([other, ours], () => keysBelow(path))
          await other(async () => {
            expect(await client[call]('event', () => 'free')).toBe('free')
            const { acquired } = await client.tryLock(NAME, () => undefined)
            expect(acquired).toBe(call !== 'lock')
          })
        }
      }

      const leaders = () => keysBelow('schedule/job/leader/')
      await expectExclusion([scheduled(client), scheduled(old)], leaders)
      await expectExclusion([scheduled(old), scheduled(client)], leaders)

      const full = Promise.withResolvers<void>()
      const running = { now: 0, max: 0 }
      const job = async ({ kv, token }: library.Held): Promise<void> => {
        running.max = Math.max(running.max, ++running.now)
        if (running.now === 3) full.resolve()
        await Promise.all([full.promise, kv.put('last', token), sleep(20)])
        running.now--
      }
      await Promise.all(Array.from({ length: 30 }, () => client.semaphore(NAME, 3, job)))
      expect([running.max, await keysBelow('semaphore/')]).toEqual([3, 0])
    }
  },
)
