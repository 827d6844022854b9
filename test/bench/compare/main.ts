// `make bench` compares raftbase with etcd. The report is saved after each measure, so an
// interrupted run keeps what it has measured. It fails only if something could not be measured.

import { execFileSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { availableParallelism, cpus, release, totalmem } from 'node:os'
import { resolve } from 'node:path'
import { otherCpuUs } from './cluster/counters.ts'
import { BUNDLED, findEtcd, raftbase, REPOSITORY, type System } from './cluster/systems.ts'
import { Workspace } from './cluster/workspace.ts'
import { messageOf } from './errors.ts'
import { Bench, type Measure } from './measures/bench.ts'
import { DOCS, HELP, type Plan, readPlan } from './plan.ts'
import { readResults, updateReport } from './report/files.ts'
import { describeRow } from './report/format.ts'
import { type Result, rowsOf } from './results.ts'

const FILE_SYSTEMS = new Map([
  [0xef53, 'ext4'],
  [0x5846_5342, 'XFS'],
  [0x9123_683e, 'btrfs'],
  [0x2fc1_2fc1, 'ZFS'],
  [0x794c_7630, 'overlayfs'],
])

function describeMachine(directory: string): string {
  const cores = `${availableParallelism()} cores (${cpus()[0]?.model.trim()})`
  const disk = FILE_SYSTEMS.get(statfsSync(directory).type) ?? 'another file system'
  return `${cores}, ${Math.round(totalmem() / 2 ** 30)} GiB, Linux ${release()}, ${disk}`
}

const git = (...args: string[]) =>
  execFileSync('git', args, { cwd: REPOSITORY, encoding: 'utf8', timeout: 30_000 }).trim()

function describeCommit(): string {
  const changes = git('status', '--porcelain', '--', 'member', 'lib', 'test/bench')
  return git('rev-parse', '--short', 'HEAD') + (changes === '' ? '' : ' with changes')
}

function systemsOf({ against, tuning }: Plan): readonly System[] {
  const ours = raftbase(tuning)
  if (against === 'none') return [ours]
  if (against !== 'etcd')
    return [ours, raftbase({ name: 'other', program: resolve(against, BUNDLED) })]
  const etcd = findEtcd(process.env)
  if (etcd !== undefined) return [ours, etcd]
  console.log('no etcd on the PATH or in ETCD: raftbase runs alone, with nothing to compare with')
  return [ours]
}

async function takeMeasure(measure: Measure, bench: Bench): Promise<Result> {
  const conditions = {
    measure: measure.name,
    date: new Date().toISOString().slice(0, 10),
    commit: describeCommit(),
    machine: describeMachine(bench.workspace.directory),
    systems: bench.systems.map(({ description }) => description),
    ...bench.settings,
  }
  const startMs = performance.now()
  const otherBeforeUs = otherCpuUs()
  let samples: Result['samples']
  try {
    samples = await measure.run(bench)
  } finally {
    await bench.removeClusters()
  }
  const elapsedMs = performance.now() - startMs
  const otherLoadCores = Math.max(0, otherCpuUs() - otherBeforeUs) / 1000 / elapsedMs
  console.log(
    `  took ${(elapsedMs / 1000).toFixed(0)} s; other programs used ${otherLoadCores.toFixed(2)} cores`,
  )
  return { ...conditions, otherLoadCores, spoiled: bench.turns.spoiled, samples }
}

/** Returns whether every measure succeeded. */
async function run(plan: Plan): Promise<boolean> {
  const { out, settings } = plan
  // A damaged results file is reported before any time is spent.
  if (out !== undefined) readResults(out)
  const systems = systemsOf(plan)
  const workspace = new Workspace().removeAtExit()
  // Node.js writes a profile only when it exits normally.
  const stopSignal = plan.tuning.nodeFlags.length > 0 ? 'SIGTERM' : 'SIGKILL'
  const failed: string[] = []
  for (const measure of plan.measures) {
    console.log(`\n${measure.name}`)
    try {
      const result = await takeMeasure(
        measure,
        new Bench({ settings, workspace, systems, stopSignal }),
      )
      for (const reason of result.spoiled) console.log(`  repeated a run of ${reason}`)
      for (const row of rowsOf(measure, result)) console.log(`  ${describeRow(row)}`)
      if (out !== undefined) updateReport(out, [result])
    } catch (error) {
      console.error(`  not measured: ${messageOf(error)}`)
      failed.push(measure.name)
    }
  }
  if (failed.length > 0) console.error(`\nrepeat the failed measures with ONLY=${failed.join(',')}`)
  return failed.length === 0
}

try {
  const plan = readPlan(process.argv.slice(2))
  if (plan.action === 'help') console.log(HELP)
  else if (plan.action === 'page') updateReport(plan.out ?? DOCS, [])
  else process.exit((await run(plan)) ? 0 : 1)
} catch (error) {
  console.error(`bench: ${messageOf(error)}`)
  process.exit(2)
}
