// Runs an application with default settings at full speed, in the memory of the job queue's pod,
// while leaders are killed and restarted. The programs check each call and each change themselves
// (support/application-program.ts). The first one is never restarted, so that a leak would show.

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MEMBER_ARGS_VARIABLE } from '../../../lib/contracts/application.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'
import { connect } from '../../../member/src/sdk/index.ts'
import { memoryOf } from '../../bench/compare/cluster/counters.ts'
import { BUNDLED_MEMBER } from '../../support/bundled-member.ts'
import { eventually } from '../../support/eventually.ts'
import { pollJson } from '../../support/poll.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import type { ApplicationProgram, Watched } from './support/application-program.ts'
import { sleep } from './support/duration.ts'
import { createMemoryCgroup } from './support/memory-cgroup.ts'
import { readTally, WORKERS } from './support/tally.ts'

const DAY_MS = 60_000 * Number(process.env['MINUTES'] ?? 30)

vi.setConfig({ testTimeout: DAY_MS + 300_000 })

const MIB = 2 ** 20
/** examples/job-queue/raftcluster.yaml has this limit, and names the quota that follows from it. */
const LIMIT_BYTES = 1024 * MIB
const QUOTA_BYTES = 88 * MIB
const SECONDS_BETWEEN_FAULTS = 15
/** A figure's peak in the last third of the run may exceed its earlier peak by this factor. */
const GROWTH_MAX = 1.15
/** This is the sizing rule of docs/production.md. */
const VOLUME_BYTES = 3 * QUOTA_BYTES + 512 * MIB
/** The log grows until it has its spare segments, so a shorter run only checks the volume size. */
const DISK_LEVEL_AFTER_MS = 20 * 60_000
const SEGMENT_MIB = 64

type Sample = Awaited<ReturnType<typeof sampleOf>>

/** Runs the program on each member, and keeps the tally of every process that it has started. */
class Programs {
  readonly started: ApplicationProgram[] = []
  readonly #cluster: ProcessCluster
  readonly #messages = new Map<MemberProcess, unknown[]>()

  constructor(cluster: ProcessCluster) {
    this.#cluster = cluster
  }

  async start(member: MemberProcess, options: { readonly since?: number } = {}): Promise<void> {
    const id = `${member.name}-${this.started.length}`
    const bundle = join(BUNDLED_MEMBER, '../plain/bundle/embed.cjs')
    const program = { bundle, id, tallyPath: join(this.#cluster.directory, id), ...options }
    const messages: unknown[] = []
    this.started.push(program)
    this.#messages.set(member, messages)
    member.environment = { [MEMBER_ARGS_VARIABLE]: JSON.stringify(this.#cluster.flags(member)) }
    this.#cluster.start(member, [JSON.stringify(program)]).on('message', (m) => messages.push(m))
    await this.#nextMessage(member)
  }

  /** Lets the program finish its requests, and leaves its member and its watch running. */
  async drain(member: MemberProcess): Promise<void> {
    member.child!.kill('SIGTERM')
    await this.#nextMessage(member)
  }

  /** Returns what the watch of a drained program has delivered, once it has caught up. */
  async watched(member: MemberProcess): Promise<Watched> {
    member.child!.send('report')
    return (await this.#nextMessage(member)) as Watched
  }

  async stop(member: MemberProcess): Promise<void> {
    const child = member.child!
    await this.drain(member)
    await this.watched(member)
    child.send('close')
    await this.#until(`the exit of ${member.name}`, () => member.child === undefined || undefined)
    expect(child.exitCode, `the exit code\n${this.#cluster.outputs()}`).toBe(0)
  }

  #nextMessage(member: MemberProcess): Promise<unknown> {
    return this.#until(`a message of ${member.name}`, () => this.#messages.get(member)!.shift())
  }

  #until<T>(what: string, probe: () => T | undefined): Promise<T> {
    const explain = (): string => this.#cluster.outputs()
    return eventually(what, probe, { everyMs: 50, timeoutMs: 60_000, explain })
  }
}

async function limitedCluster(): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create(3)
  cluster.program = join(import.meta.dirname, 'support/application-program.ts')
  cluster.nodeFlags = []
  const groups = cluster.members.map(() => createMemoryCgroup(LIMIT_BYTES))
  for (const [i, member] of cluster.members.entries()) member.launcher = groups[i]!.launcher
  onTestFinished(async () => {
    await cluster.destroy()
    for (const group of groups) group.remove()
  })
  return cluster
}

function statusOf({ api, name }: MemberProcess): Promise<Status> {
  return eventually(`the status of ${name}`, () => pollJson<Status>(`${api}/v1/status`))
}

async function sampleOf(member: MemberProcess, programs: Programs) {
  const { keyCount, quotaUsedBytes } = await statusOf(member)
  const sizes = readdirSync(member.dataDir, { recursive: true, encoding: 'utf8' }).map(
    (name) => statSync(join(member.dataDir, name), { throwIfNoEntry: false })?.size ?? 0,
  )
  return {
    // Each worker of each program leaves a counter, which expectExactCounts reads at the end.
    keys: keyCount! - WORKERS * programs.started.length,
    quotaUsedMib: quotaUsedBytes! / MIB,
    diskMib: sum(sizes) / MIB,
    memoryMib: memoryOf(member.child!.pid!).anonymousMb,
  }
}

/** Returns the leader, after moving the leadership away from the first member. */
async function leaderToStop(cluster: ProcessCluster): Promise<MemberProcess> {
  const explain = (): string => cluster.outputs()
  const find = async (): Promise<MemberProcess | undefined> => {
    const leader = await cluster.agreedLeader()
    if (leader !== cluster.members[0]) return leader
    await (await fetch(`${leader.api}/cluster/leader`, { method: 'POST' })).text()
    return undefined
  }
  return eventually('a leader other than the first member', find, { everyMs: 200, explain })
}

/** An increment that a killed program had begun may count or not. No other may differ. */
async function expectExactCounts(survivor: MemberProcess, programs: Programs, watched: Watched) {
  using client = connect({ endpoints: `http://127.0.0.1:${survivor.clientPort}` })
  for (const { id, tallyPath } of programs.started) {
    for (const [worker, { begun, acknowledged }] of readTally(tallyPath, 'own').entries()) {
      const key = `served/${id}/${worker}`
      expect([acknowledged, begun], `the counts of ${key}`).toContain(
        Number((await client.kv.get(key)).value ?? 0),
      )
    }
  }
  const rates = programs.started.flatMap(({ tallyPath }) => readTally(tallyPath, 'rate'))
  const acknowledged = sum(rates.map((counts) => counts.acknowledged))
  const begun = sum(rates.map((counts) => counts.begun))
  console.log(`rate limits: ${acknowledged} acknowledged, ${begun} begun`, watched)
  expect(watched.rateIncrements).toBeGreaterThanOrEqual(acknowledged)
  expect(watched.rateIncrements).toBeLessThanOrEqual(begun)
  expect(String(watched.lockedWrites)).toBe((await client.kv.get('invoice')).value)
}

function expectLevel(samples: readonly Sample[]): void {
  const lastThird = Math.floor((2 * samples.length) / 3)
  for (const figure of ['keys', 'quotaUsedMib', 'diskMib', 'memoryMib'] as const) {
    const values = samples.map((sample) => Math.round(sample[figure]))
    const earlier = Math.max(...values.slice(0, lastThird))
    const late = Math.max(...values.slice(lastThird))
    console.log(`${figure}: at most ${earlier}, and ${late} in the last third`)
    const limit = figure === 'diskMib' ? diskLimitMib(earlier) : GROWTH_MAX * earlier
    expect.soft(late, `${figure}: ${values.join(' ')}`).toBeLessThanOrEqual(limit)
  }
}

/** The log is released in whole segments, so its peaks may differ by one. */
function diskLimitMib(earlierMib: number): number {
  const levelMib = DAY_MS < DISK_LEVEL_AFTER_MS ? Infinity : GROWTH_MAX * earlierMib + SEGMENT_MIB
  return Math.min(levelMib, VOLUME_BYTES / MIB)
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((a, b) => a + b, 0)
}

test('sessions, rate limits, a lock and a watch run for ever in the same space', async () => {
  const cluster = await limitedCluster()
  const programs = new Programs(cluster)
  const survivor = cluster.members[0]!
  await Promise.all(cluster.members.map((member) => programs.start(member, { since: 1 })))
  expect((await statusOf(survivor)).quotaBytes).toBe(QUOTA_BYTES)

  const samples: Sample[] = []
  const endMs = performance.now() + DAY_MS
  for (let round = 1; performance.now() < endMs; round++) {
    for (let second = 0; second < SECONDS_BETWEEN_FAULTS; second++) {
      await sleep(1000)
      if (cluster.running.length < 3) throw new Error(`a program ended\n${cluster.outputs()}`)
      samples.push(await sampleOf(survivor, programs))
    }
    const leader = await leaderToStop(cluster)
    await (round % 3 === 0 ? programs.stop(leader) : cluster.kill(leader))
    await programs.start(leader)
  }

  await Promise.all(cluster.members.map((member) => programs.drain(member)))
  const [watched] = await Promise.all(cluster.members.map((member) => programs.watched(member)))
  console.log(`${programs.started.length - 3} leaders were killed or restarted`)
  await expectExactCounts(survivor, programs, watched!)
  expectLevel(samples)
  const { compactRevision } = await statusOf(survivor)
  expect(compactRevision, 'the run must fill the quota: raise MINUTES').toBeGreaterThan(0)
})
