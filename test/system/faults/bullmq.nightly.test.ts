// BullMQ under faults of real members and workers. Every scenario ends with the audit of
// job-ledger.ts: no acknowledged job is lost, and none is added or completed twice.

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SeededPrng } from '../../../lib/prng.ts'
import { restoreDirectory } from '../../../member/src/store/node/snapshots/restore.ts'
import { DiskFileSystem } from '../../../member/src/store/wal/disk.ts'
import { JobLedger, WORKER_PROGRAM } from '../bullmq/support/job-ledger.ts'
import { startMembers } from '../bullmq/support/members.ts'
import { SEED } from '../../support/nightly.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { sleep } from './support/duration.ts'
import { FaultRun } from './support/fault-run.ts'
import { Nemesis } from './support/nemesis.ts'

vi.setConfig({ testTimeout: 600_000 })

const OPTIONS = { members: 3, rate: 3, load: { workers: 0, probeEveryMs: 100 } }
const EMBEDDED = { ...OPTIONS, program: WORKER_PROGRAM }
/** This is the backend's default. */
const TIMEOUT_MS = 10_000

test('jobs survive random faults of members, while workers are killed and frozen', async () => {
  const flags = ['-snapshot-log-bytes=1048576']
  const options = { ...OPTIONS, flags, environment: { RAFTBASE_FAILPOINTS: '' } }
  await FaultRun.scenario('bullmq', options, async (run) => {
    await using ledger = new JobLedger(run.cluster)
    const workers = [ledger.startWorker(), ledger.startWorker(), ledger.startWorker()]
    ledger.startProducing()
    await ledger.progress(workers)
    const nemesis = new Nemesis(run, SEED)
    const prng = new SeededPrng(SEED)
    const disturbWorkers = async () => {
      for (let round = 0; round < 12; round++) {
        const index = prng.next(workers.length)
        workers[index]!.child.kill('SIGSTOP')
        await sleep(prng.next(5000))
        workers[index]!.child.kill(round % 2 === 0 ? 'SIGKILL' : 'SIGCONT')
        if (round % 2 === 0) workers[index] = ledger.startWorker()
        await sleep(3000)
      }
    }
    await Promise.all([nemesis.injectFaults(60_000, 4), disturbWorkers()])
    run.note('seed and faults', `${SEED}: ${nemesis.summary}`)
    run.note('jobs', `${ledger.acknowledged.length} added, ${ledger.failures.size} not`)
    await ledger.progress(workers)
    expect(await ledger.audit()).toEqual([])
  })
})

test('jobs survive when the program that leads is cut off, frozen and killed', async () => {
  await FaultRun.scenario('bullmq embedded', EMBEDDED, async (run) => {
    await using ledger = new JobLedger(run.cluster)
    ledger.startProducing()
    await ledger.progress(run.members)
    for (const fault of ['cut off', 'frozen', 'killed']) {
      const leader = await run.leader()
      const others = run.others(leader)
      if (fault === 'frozen') await run.freeze(leader)
      else if (fault === 'killed') await run.cluster.kill(leader)
      else
        run.links.between(
          [leader.name],
          others.map(({ name }) => name),
          { cut: true },
        )
      await sleep(TIMEOUT_MS + 2000)
      await ledger.progress(others)
      if (fault === 'frozen') run.thaw(leader)
      else if (fault === 'killed') run.cluster.start(leader)
      else run.links.heal()
      await ledger.progress(run.members)
    }
    expect(await ledger.audit()).toEqual([])
  })
})

test('a rolling deploy fails no call, and runs no job again', async () => {
  const options = { ...EMBEDDED, environment: { LOCK_MS: '30000' } }
  await FaultRun.scenario('bullmq deploy', options, async (run) => {
    await using ledger = new JobLedger(run.cluster)
    ledger.startProducing()
    await ledger.progress(run.members)
    for (const member of run.members) {
      expect(await run.cluster.kill(member, 'SIGTERM')).toBe(0)
      run.cluster.start(member)
      await ledger.progress(run.members)
    }
    expect(await ledger.audit()).toEqual([])
    expect([...ledger.failures]).toEqual([])
    expect(ledger.output.match(/^error .*/gm)).toBeNull()
    expect((await ledger.queue.getCompleted()).filter((job) => job.stalledCounter > 0)).toEqual([])
  })
})

test('without a majority, add fails within its timeout, and workers go on afterwards', async () => {
  const cluster = await startMembers(3)
  await using ledger = new JobLedger(cluster)
  const workers = [ledger.startWorker(), ledger.startWorker()]
  ledger.startProducing()
  await ledger.progress(workers)
  const majority = cluster.members.slice(1)
  for (const member of majority) await cluster.kill(member)
  workers.push(ledger.startWorker())
  for (const tag of ['first', 'second', 'third']) {
    const startMs = performance.now()
    await expect(ledger.queue.add('plain', { tag })).rejects.toMatchObject({
      name: 'RaftbaseError',
    })
    expect(performance.now() - startMs).toBeLessThan(TIMEOUT_MS + 1000)
  }
  for (const member of majority) cluster.start(member)
  await ledger.progress(workers)
  expect(await ledger.audit()).toEqual([])
})

test('a snapshot of a busy queue restores every job that was added before it', async () => {
  const source = await startMembers(1)
  await using before = new JobLedger(source)
  before.startProducing()
  await before.progress([before.startWorker()])
  const { acknowledged, output } = before
  const file = join(source.directory, 'saved.snap')
  await writeFile(file, await (await fetch(`${source.member('n1').api}/v1/snapshot`)).bytes())

  const restored = await ProcessCluster.create(1)
  onTestFinished(() => restored.destroy())
  await restoreDirectory({
    fs: new DiskFileSystem(),
    file,
    directory: restored.member('n1').dataDir,
    name: 'n1',
    token: restored.token,
    members: restored.initialMembers,
    raiseRevisionBy: 1_000_000,
    compacts: true,
    freeBytes: () => Promise.resolve(undefined),
  })
  restored.startAll()
  await restored.agreedLeader()
  await using after = new JobLedger(restored)
  expect(await after.queue.count()).toBeGreaterThan(0)
  // The audit then also demands that the earlier completions have kept their results.
  after.startWorker().output = output
  expect(await after.audit(acknowledged)).toEqual([])
})
