// `make bench`: raftbase and etcd side by side. Results, page and charts are written after each scene, so a run may be ended at
// any time. A missed target is a figure like any other; the run fails only where something could not be measured.

import { execFileSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { availableParallelism, cpus, release, totalmem } from 'node:os'
import { otherCpuUs } from './cluster/counters.ts'
import { findEtcd, raftbase, REPOSITORY } from './cluster/systems.ts'
import { Workspace } from './cluster/workspace.ts'
import { messageOf } from './errors.ts'
import { MEASURES } from './measures.ts'
import { HELP, type Plan, readPlan, type Step } from './plan.ts'
import { readResults, updateReport } from './report/files.ts'
import { describeResult, formatDuration } from './report/words.ts'
import type { Results } from './results.ts'
import { Stage } from './scenes/scene.ts'
import { sum } from './statistics.ts'
import { pairsOf } from './turns.ts'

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
  return `${cores}, ${Math.round(totalmem() / 2 ** 30)} GB, Linux ${release()}, ${disk}`
}

const git = (...args: string[]) =>
  execFileSync('git', args, { cwd: REPOSITORY, encoding: 'utf8', timeout: 30_000 }).trim()

function describeCommit(): string {
  const changes = git('status', '--porcelain', '--', 'member', 'lib', 'test/bench')
  return git('rev-parse', '--short', 'HEAD') + (changes === '' ? '' : ' with changes')
}

async function measure(stage: Stage, { scene, keys }: Step): Promise<Results> {
  const { workspace, systems, settings } = stage
  const date = `${new Date().toISOString().slice(0, 16)}Z`
  const commit = describeCommit()
  const startMs = performance.now()
  const otherBeforeUs = otherCpuUs(workspace.pids)
  const outcome = await scene.run(stage)
  const otherUs = Math.max(0, otherCpuUs(workspace.pids) - otherBeforeUs)
  const other = systems[1]?.description
  const circumstances = {
    date,
    commit,
    machine: describeMachine(workspace.directory),
    raftbase: systems[0]!.description,
    ...(other !== undefined && { other }),
    seconds: settings.seconds,
    scale: settings.scale,
    otherLoadCores: otherUs / 1000 / (performance.now() - startMs),
    thrownAway: outcome.thrownAway,
  }
  return Object.fromEntries(
    keys.map((key) => [key, { ...circumstances, pairs: pairsOf(outcome, key) }]),
  )
}

function printEstimate({ steps, settings, action }: Plan): void {
  const seconds = steps.map(({ scene }) => scene.estimateSeconds(settings))
  for (const [i, { keys }] of action === 'estimate' ? steps.entries() : []) {
    console.log(`${formatDuration(seconds[i]!).padStart(12)}  ${keys.join(', ')}`)
  }
  console.log(`about ${formatDuration(sum(seconds))} with an etcd, on two idle cores`)
}

/** Returns whether all that was begun was measured. */
async function run(plan: Plan): Promise<boolean> {
  readResults(plan.out)
  const etcd = findEtcd(process.env)
  const systems = etcd === undefined ? [raftbase()] : [raftbase(), etcd]
  const workspace = new Workspace().removeAtExit()
  const stage = new Stage({ settings: plan.settings, workspace, systems })
  if (etcd === undefined) {
    console.log('no etcd on the PATH or in ETCD: raftbase runs alone, with nothing to compare with')
  }
  printEstimate(plan)
  const endMs = performance.now() + plan.minutes * 60_000
  await stage.prepare()
  const failed: string[] = []
  const leftOut: string[] = []
  for (const step of plan.steps) {
    const startMs = performance.now()
    const seconds = step.scene.estimateSeconds(plan.settings)
    if (startMs + seconds * 1000 > endMs) {
      leftOut.push(...step.keys)
      continue
    }
    console.log(`\n${step.keys.join(', ')}: about ${formatDuration(seconds)}`)
    try {
      const results = await measure(stage, step)
      updateReport(plan.out, results)
      for (const each of MEASURES.filter(({ key }) => key in results)) {
        console.log(`  ${describeResult(each, results[each.key]!)}`)
      }
      const took = formatDuration((performance.now() - startMs) / 1000)
      console.log(
        `  took ${took}; other load ${results[step.keys[0]!]!.otherLoadCores.toFixed(2)} cores`,
      )
    } catch (error) {
      console.error(`  not measured: ${messageOf(error)}`)
      failed.push(...step.keys)
    }
  }
  await stage.removeShared()
  if (leftOut.length > 0) console.log(`\nno time was left for ONLY=${leftOut.join(',')}`)
  if (failed.length > 0) console.error(`\nfailed, and left as they were: ONLY=${failed.join(',')}`)
  return failed.length === 0
}

try {
  const plan = readPlan(process.argv.slice(2))
  if (plan.action === 'help') console.log(HELP)
  else if (plan.action === 'estimate') printEstimate(plan)
  else if (plan.action === 'page') updateReport(plan.out, {})
  else process.exit((await run(plan)) ? 0 : 1)
} catch (error) {
  console.error(`bench: ${messageOf(error)}`)
  process.exit(2)
}
