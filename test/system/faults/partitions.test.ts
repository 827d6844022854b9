// Instances and partitions of real processes, while programs and members are killed and paused.

import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { connect, type HeldPartition } from '../../../member/src/sdk/index.ts'
import { startTestCluster } from '../../../member/src/sdk/testing/testing.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'
import { PartitionPrograms } from './support/partition-programs.ts'

const COUNT = 12
const TTL_SECONDS = 4

async function started(cluster: ProcessCluster): Promise<string[]> {
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  await cluster.agreedLeader()
  return cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
}

test('partitions recover from stopped, killed and paused programs and members, and no deposed owner writes', {
  timeout: 180_000,
}, async () => {
  const cluster = await ProcessCluster.create(3)
  const endpoints = await started(cluster)
  const settings = { endpoints, count: COUNT, ttlSeconds: TTL_SECONDS, writeMs: 200 }
  const programs = new PartitionPrograms(settings)
  onTestFinished(() => programs.killAll())
  await using observer = connect({ endpoints })
  const expectOnly = async (...children: readonly ChildProcess[]): Promise<void> => {
    const state = async () => ({
      listed: new Set((await observer.instances()).map(({ data }) => data)),
      shares: children.map((child) => programs.partitionsOf(child).length),
      running: new Set(children.flatMap((child) => programs.partitionsOf(child))).size,
    })
    await expect.poll(state).toEqual({
      listed: new Set(children.map(({ pid }) => pid)),
      shares: children.map(() => COUNT / children.length),
      running: COUNT,
    })
  }
  const [a, b, c, d] = [programs.start(), programs.start(), programs.start(), programs.start()]
  await expectOnly(a, b, c, d)
  d.kill('SIGTERM')
  await expectOnly(a, b, c)

  const startsBefore = programs.eventsOf('started').length
  const { name } = await observer.transferLeadership()
  await cluster.kill(cluster.member(name))
  await sleep(1000 * TTL_SECONDS + 500)
  expect(programs.eventsOf('started')).toHaveLength(startsBefore)

  const heldWhenPaused = programs.partitionsOf(b)
  c.kill('SIGKILL')
  b.kill('SIGSTOP')
  await expectOnly(a)
  b.kill('SIGCONT')
  await expectOnly(a, b)
  await expect
    .poll(() => programs.eventsOf('fenced').map(({ partition }) => partition))
    .toEqual(expect.arrayContaining(heldWhenPaused))

  await cluster.kill(cluster.running[0]!)
  await expect.poll(() => [a, b].flatMap((child) => programs.partitionsOf(child))).toEqual([])
  cluster.start(cluster.member(name))
  await expectOnly(a, b)

  const starts = programs.eventsOf('started')
  const deposed = programs
    .eventsOf('written')
    .filter(({ partition, token, revision }) =>
      starts.some(
        (next) => next.partition === partition && next.token > token && next.token < revision!,
      ),
    )
  expect(deposed).toEqual([])
})

/** Moves 300 partitions between two clients. */
async function expectHandover(first: ReturnType<typeof connect>, second: typeof first) {
  const running = new Set<HeldPartition>()
  const work = async (held: HeldPartition): Promise<void> => {
    await held.kv.put(`state/${held.partition}`, held.token)
    if (!held.signal.aborted) running.add(held)
    held.signal.addEventListener('abort', () => running.delete(held))
  }
  await first.partitions('jobs', 300, work)
  const jobs = await second.partitions('jobs', 300, work)
  await first.close()
  await expect.poll(() => running.size).toBe(300)
  expect(await second.instances()).toEqual([await jobs.ownerOf('a')])
}

test('partitions work on a member of 0.3.0 that allows few operations in a transaction [nightly]', async ({
  skip,
}) => {
  const released = (await checkOutRelease('0.3.0')) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const cluster = await ProcessCluster.create(1, ['-max-txn-ops=20'])
  cluster.program = released.program
  const endpoints = await started(cluster)
  await using second = connect({ endpoints })
  await expectHandover(connect({ endpoints }), second)
})

test('partitions work in a test cluster, and moving its clock ends no instance', async () => {
  await using cluster = await startTestCluster()
  await expectHandover(cluster.connect(), cluster)
  const self = await cluster.member().register()
  await cluster.clock.advance(3_600_000)
  expect(await cluster.instances()).toMatchObject([
    { kind: 'client' },
    { id: self.id, kind: 'member' },
  ])
})
