// Measures what a small and nearly idle store costs in CPU time and memory, beside the previous
// release, etcd and one plain Redis.

import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { freePortOffset, freePorts } from '../../../support/free-ports.ts'
import { createMemoryCgroup } from '../../../system/faults/support/memory-cgroup.ts'
import { type Release, withInstances } from '../application/instances.ts'
import { ask } from '../application/remote-program.ts'
import { type ProgramSide, spawnProgram, startSide } from '../application/sides.ts'
import { Visitors } from '../application/visitors.ts'
import { checkNoFailure, currentStatuses } from '../cluster/checks.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { memoryOf } from '../cluster/counters.ts'
import { drive } from '../cluster/drive.ts'
import { BUNDLED, raftbase, REPOSITORY, type System } from '../cluster/systems.ts'
import { hasEnded } from '../cluster/workspace.ts'
import { WrongResult } from '../errors.ts'
import { Keys } from '../generator/keys.ts'
import { puts } from '../generator/workloads.ts'
import type { Sample, Samples } from '../results.ts'
import { Histogram, mean, sum } from '../statistics.ts'
import { observe } from './application.ts'
import type { Bench, Measure } from './bench.ts'
import { idlePercent } from './instances.ts'

/** A result has one list of samples for each of these, which is empty if the side did not run. */
export const COST_SIDES = ['raftbase', 'previous', 'etcd', 'plain'] as const
type CostSide = (typeof COST_SIDES)[number]

const REQUESTS_PER_SECOND = 20
const USER_COUNT = 200
const WARM_UP_SECONDS = 15
const REWRITES = { keyCount: 100, valueBytes: 50_000, writes: 8000 }
/** This is longer than the five minutes for which all history is kept. */
const REST_SECONDS = 480
const HOUR_SECONDS = 3600
const LIMIT_MIB = 512
const OWN_MIB = 100
const SESSIONS_MAX = 200_000
const CATCH_UP_TRIES = 20

function releasesOf({ application: { previous } }: Bench): readonly Release[] {
  const ours = { name: 'raftbase', root: REPOSITORY }
  return previous === undefined ? [ours] : [ours, { name: 'previous', root: previous }]
}

function systemsOf(bench: Bench): readonly System[] {
  const { etcd } = bench.application
  const members = releasesOf(bench).map(({ name, root }) =>
    raftbase({ name, program: join(root, BUNDLED) }),
  )
  return etcd === undefined ? members : [...members, etcd]
}

const hasRedis = ({ application }: Bench) => application.sides.includes('plain')
const processesOf = (cluster: Cluster) => cluster.members.map((member) => cluster.process(member))

/** Takes the pairs of runs, each on new servers. */
async function alternate(
  bench: Bench,
  runs: ReadonlyMap<string, () => Promise<Sample>>,
): Promise<Samples> {
  const names = [...runs.keys()]
  const samples = await bench.alternate(
    names.map((name) => ({ system: { name } })),
    async ({ system }) => {
      try {
        return await runs.get(system.name)!()
      } finally {
        await bench.removeClusters()
      }
    },
  )
  return COST_SIDES.map((name) => samples[names.indexOf(name)] ?? [])
}

const MEMBERS: Measure = {
  name: 'cost-members',
  minutes: 9,
  figures: { idle: { title: 'CPU of an idle plain member', unit: '% of a core' } },
  run(bench) {
    const idle = async (system: System) => {
      const cluster = await bench.planWithDefaults(system)
      await cluster.start()
      await sleep(1000 * bench.scaled(WARM_UP_SECONDS))
      const processes = processesOf(cluster)
      return {
        values: {
          idle: await idlePercent({ processes, programs: processes }, bench.settings.seconds),
        },
      }
    }
    return alternate(bench, new Map(systemsOf(bench).map((each) => [each.name, () => idle(each)])))
  },
}

async function serveRequests(side: ProgramSide, bench: Bench): Promise<Sample['values']> {
  const { programs } = side
  const ports = await freePorts(programs.length)
  await Promise.all(programs.map((program, i) => ask(program, 'listen', ports[i]!)))
  const visitors = new Visitors(ports, USER_COUNT)
  await visitors.logIn()
  const read = (seconds: number, latencies = new Histogram()) =>
    visitors.readPages(seconds, { perSecond: REQUESTS_PER_SECOND, latencies })
  await read(bench.scaled(WARM_UP_SECONDS))
  const allocated = async () =>
    sum(await Promise.all(programs.map((one) => ask(one, 'allocated', null))))
  await allocated()
  const latencies = new Histogram()
  let calls = 0
  const load = async (seconds: number) => {
    const timed = await read(seconds, latencies)
    calls = timed.calls
    return timed
  }
  const { values } = await observe(side, { load }, bench.settings.seconds)
  const { p50, p99 } = latencies.percentiles()
  return {
    requestCpuUs: values['cpuUs']!,
    p50,
    p99,
    allocatedKb: (await allocated()) / calls / 1000,
    idle: await idlePercent(side, bench.settings.seconds),
  }
}

/** Node.js writes its compile cache when a program exits. */
async function withWarmCache(bench: Bench, release: Release): Promise<Release> {
  const directory = join(bench.workspace.directory, `warm-${release.name}`)
  const env = { NODE_COMPILE_CACHE: join(directory, 'cache') }
  const program = spawnProgram(bench, { env })
  const basePort = 2379 + (await freePortOffset())
  const discover = [`127.0.0.1:${basePort}`]
  const options = {
    discover,
    basePort,
    secret: randomBytes(32).toString('hex'),
    voters: 1,
    dataDir: join(directory, 'data'),
  } as const
  await ask(program, 'open', { type: 'discovery', root: release.root, options })
  program.disconnect()
  await once(program, 'exit', { signal: AbortSignal.timeout(60_000) })
  return { ...release, optionsOf: () => ({ env }) }
}

const REQUESTS: Measure = {
  name: 'cost-requests',
  minutes: 16,
  figures: {
    openCpuMs: { title: 'CPU time until `openCluster()` resolves', unit: 'ms' },
    idle: { title: 'CPU of an idle instance', unit: '% of a core' },
    requestCpuUs: { title: 'CPU time of all processes for a request', unit: 'µs' },
    p50: { title: 'Its latency, p50', unit: 'ms' },
    p99: { title: 'Its latency, p99', unit: 'ms' },
    allocatedKb: { title: "Its allocations on the program's thread", unit: 'KB' },
  },
  async run(bench) {
    const runs = new Map<string, () => Promise<Sample>>()
    for (const cold of releasesOf(bench)) {
      const release = await withWarmCache(bench, cold)
      runs.set(release.name, () =>
        withInstances(bench, release, async (side) => ({
          values: { openCpuMs: mean(side.openCpuUs) / 1000, ...(await serveRequests(side, bench)) },
        })),
      )
    }
    if (hasRedis(bench))
      runs.set('plain', async () => ({
        values: await serveRequests(await startSide(bench, 'plain', 3), bench),
      }))
    return alternate(bench, runs)
  },
}

/** Returns a function that tells how much memory each of three has added since this call. */
function growthOf(processes: readonly ChildProcess[]): () => number {
  const anonymousMb = () => sum(processes.map(({ pid }) => memoryOf(pid!).anonymousMb)) / 3
  const before = anonymousMb()
  // A figure must be positive, and a program may give back more than it has added.
  return () => Math.max(1, anonymousMb() - before)
}

/** A rest needs little CPU, so all sides rest together, and there is one run of each. */
const HISTORY: Measure = {
  name: 'cost-history',
  minutes: 11,
  figures: {
    instanceMb: { title: 'Memory that rewrites add to an instance', unit: 'MiB' },
    memberMb: { title: 'Memory that rewrites add to a plain member', unit: 'MiB' },
  },
  async run(bench) {
    const rewrites = { ...REWRITES, writes: bench.scaled(REWRITES.writes) }
    const growths: { side: string; figure: string; growth: () => number }[] = []
    for (const system of systemsOf(bench)) {
      const cluster = await bench.planWithDefaults(system)
      await cluster.start()
      growths.push({
        side: system.name,
        figure: 'memberMb',
        growth: growthOf(processesOf(cluster)),
      })
      const workload = puts(new Keys({ name: 'page', count: rewrites.keyCount, ...rewrites }))
      const load = { connections: 1, inFlight: 20, workload, calls: rewrites.writes }
      checkNoFailure(await drive([await cluster.leader()], load))
    }
    const rewrite = ({ system, programs, processes }: ProgramSide) => {
      growths.push({ side: system.name, figure: 'instanceMb', growth: growthOf(processes) })
      return ask(programs[0]!, 'rewrite', rewrites)
    }
    if (hasRedis(bench)) await rewrite(await startSide(bench, 'plain', 3))
    const sampleOf = (name: CostSide) => {
      const own = growths.filter(({ side }) => side === name)
      const values = Object.fromEntries(own.map(({ figure, growth }) => [figure, growth()]))
      return own.length === 0 ? [] : [{ values }]
    }
    const rewriteAndRest = async ([release, ...others]: readonly Release[]): Promise<Samples> => {
      if (release === undefined) {
        await sleep(1000 * bench.scaled(REST_SECONDS))
        return COST_SIDES.map(sampleOf)
      }
      return withInstances(bench, release, async (side) => {
        await rewrite(side)
        return rewriteAndRest(others)
      })
    }
    return rewriteAndRest(releasesOf(bench))
  },
}

/** One follower is paused while the store fills, and must then catch up within its limit too. */
async function fillWithSessions(
  { programs, cluster }: ProgramSide,
  countMax: number,
): Promise<Sample> {
  await Promise.all(programs.map((program) => ask(program, 'hold', OWN_MIB)))
  const statuses = await currentStatuses(cluster!.members)
  const paused = programs[statuses.findIndex(({ isLeader }) => !isLeader)]!
  paused.kill('SIGSTOP')
  const sessions = await ask(
    programs[statuses.findIndex(({ isLeader }) => isLeader)]!,
    'addSessions',
    countMax,
  )
  paused.kill('SIGCONT')
  for (let tries = 1; ; tries++) {
    if (programs.some(hasEnded)) throw new WrongResult(`an instance ended at ${sessions} sessions`)
    try {
      await currentStatuses(cluster!.members)
      return { values: { sessions } }
    } catch (error) {
      if (tries === CATCH_UP_TRIES) throw error
      await sleep(1000)
    }
  }
}

const SESSIONS: Measure = {
  name: 'cost-sessions',
  minutes: 8,
  figures: { sessions: { title: `What fits into ${LIMIT_MIB} MiB`, unit: 'sessions' } },
  run(bench) {
    const fill = async (release: Release) => {
      const groups = Array.from({ length: 3 }, () =>
        createMemoryCgroup(LIMIT_MIB * 2 ** 20, { isContainer: true }),
      )
      const optionsOf = (index: number) => ({ launcher: groups[index]!.launcher })
      try {
        return await withInstances(bench, { ...release, optionsOf }, (side) =>
          fillWithSessions(side, bench.scaled(SESSIONS_MAX)),
        )
      } finally {
        for (const group of groups) group.remove()
      }
    }
    return alternate(bench, new Map(releasesOf(bench).map((each) => [each.name, () => fill(each)])))
  },
}

const ONE_ARENA = { MALLOC_ARENA_MAX: '1' }
/** Each figure of `cost-hour` has the environment that the manual suggests for it. */
const HOUR_ENVIRONMENTS = {
  defaultMb: {},
  oneArenaMb: ONE_ARENA,
  smallYoungMb: { ...ONE_ARENA, NODE_OPTIONS: '--max-semi-space-size=8' },
}

/** Returns the anonymous memory of the leading instance. */
async function serveForAnHour({ programs, cluster }: ProgramSide, bench: Bench): Promise<number> {
  const ports = await freePorts(programs.length)
  await Promise.all(programs.map((program, i) => ask(program, 'listen', ports[i]!)))
  const visitors = new Visitors(ports, USER_COUNT)
  await visitors.logIn()
  const pace = { perSecond: REQUESTS_PER_SECOND, latencies: new Histogram() }
  await visitors.readPages(bench.scaled(HOUR_SECONDS), pace)
  const statuses = await currentStatuses(cluster!.members)
  return memoryOf(programs[statuses.findIndex(({ isLeader }) => isLeader)]!.pid!).anonymousMb
}

/** No time is measured, so all clusters run together, and there is one run of each. */
const HOUR: Measure = {
  name: 'cost-hour',
  minutes: 62,
  figures: {
    defaultMb: { title: "The leader's memory after an hour of requests", unit: 'MiB' },
    oneArenaMb: { title: 'The same with `MALLOC_ARENA_MAX=1`', unit: 'MiB' },
    smallYoungMb: { title: 'The same with that and `--max-semi-space-size=8`', unit: 'MiB' },
  },
  async run(bench) {
    const samples = releasesOf(bench).map(async (release) => {
      const all = Object.entries(HOUR_ENVIRONMENTS)
      const values = (release.name === 'raftbase' ? all : all.slice(0, 1)).map(([figure, env]) =>
        withInstances(
          bench,
          { ...release, optionsOf: () => ({ env }) },
          async (side) => [figure, await serveForAnHour(side, bench)] as const,
        ),
      )
      return [{ values: Object.fromEntries(await Promise.all(values)) }]
    })
    const measured = await Promise.all(samples)
    return COST_SIDES.map((_, side) => measured[side] ?? [])
  },
}

export const COST_MEASURES: readonly Measure[] = [MEMBERS, REQUESTS, HISTORY, SESSIONS, HOUR]
