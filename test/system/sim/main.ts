// `make sim` runs fresh seeds on every core until enough virtual time has passed, or replays one
// seed with its timeline. This is the only part of the simulator that uses real time, processes and
// the environment.
//
//   SECONDS=100000    virtual seconds to run (the default)
//   HOURS=8           real hours to run instead
//   SEED=1234         replays one run and prints its timeline
//   FAULTS=3,7        with SEED, keeps only these faults
//   TRACE=all         with SEED, prints every message
//   FROM=1            the first of consecutive seeds; random by default
//   WORKERS=2         the number of processes
//   LIMITS=7          shrinks limits that are constants in the source, by this seed (mutate.ts)

// oxlint-disable-next-line no-restricted-imports -- `make sim` is a program with its own workers.
import { execFileSync, fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { QUICK_FLAGS } from '../../support/quick-node.ts'
import { systemPrng } from '../../../lib/prng.ts'
import { describeFault } from '../../../member/src/simulator/faults/fault-plan.ts'
import { planOf } from '../../../member/src/simulator/plan.ts'
import type { RunCounts, RunFailure, RunOptions, RunResult } from './run.ts'

const { env } = process
const SHRINK_RUNS_MAX = 300
/** The number of timeline lines that are printed with a failure. */
const TIMELINE_MAX = 60
const PROGRESS_MS = 10_000

interface Report {
  readonly seed: number
  readonly virtualMs: number
  readonly counts: RunCounts
  readonly failure: string | undefined
  readonly checker: string | undefined
}

/** Loads the member's sources, which a process that only hands out seeds does not need. */
async function runPlan(options: RunOptions): Promise<RunResult> {
  return (await import('./run.ts')).runPlan(options)
}

async function replay(seed: number): Promise<void> {
  const plan = planOf(seed)
  const faults = env['FAULTS'] === undefined || env['FAULTS'] === '' ? undefined : numbers('FAULTS')
  const traceLevel = env['TRACE'] === 'all' ? 'all' : 'timeline'
  const result = await runPlan({ plan, ...(faults === undefined ? {} : { faults }), traceLevel })
  for (const line of result.trace) console.log(line)
  console.log(`seed ${seed}: ${JSON.stringify(result.counts)}`)
  console.log(`digest ${result.digest}`)
  if (result.failure === undefined) {
    console.log('nothing was wrong')
    return
  }
  printFailure(result.failure)
  process.exitCode = 1
}

/** Describes a variable that is invalid or would have no effect. Nothing runs in that case. */
function environmentProblem(): string | undefined {
  for (const name of ['SECONDS', 'HOURS', 'SEED', 'FROM', 'WORKERS']) {
    const value = env[name] ?? ''
    if (!/^\d*(\.\d+)?$/.test(value)) return `${name}=${value} is not a number`
  }
  const idle = ['SECONDS', 'HOURS', 'FROM', 'WORKERS'].filter((name) => (env[name] ?? '') !== '')
  if ((env['SEED'] ?? '') === '' || idle.length === 0) return undefined
  const seed = env['SEED']!
  const given = idle.filter((name) => name !== 'FROM').map((name) => `${name}=${env[name]!}`)
  return (
    `SEED=${seed} replays one run, and ${idle.join(' and ')} would have no effect. ` +
    `To go on from that seed: make sim ${[`FROM=${seed}`, ...given].join(' ')}`
  )
}

function numbers(name: string): number[] {
  if (env[name] === 'none') return []
  return env[name]!.split(',').map(Number)
}

function printFailure({ checker, what, error }: RunFailure): void {
  console.log(`FAILED ${checker}: ${what}`)
  if (error instanceof Error && error.stack !== undefined) console.log(error.stack)
}

// Workers

async function work(): Promise<void> {
  const crashed = new Promise<never>((_, reject) => process.on('unhandledRejection', reject))
  process.on('message', (seed: number) => {
    Promise.race([runPlan({ plan: planOf(seed) }), crashed]).then(report, (error: unknown) => {
      console.error(`seed ${seed}: a promise was rejected and nobody looked`, error)
      process.exit(1)
    })
  })
}

function report({ plan, virtualMs, counts, failure }: RunResult): undefined {
  const what = failure === undefined ? undefined : `${failure.checker}: ${failure.what}`
  const { seed } = plan
  process.send!({ seed, virtualMs, counts, failure: what, checker: failure?.checker })
}

class Campaign {
  readonly #until: { readonly virtualMs: number; readonly endMs: number }
  readonly #reports: Report[] = []
  readonly #startMs = Date.now()
  #next: number
  #virtualMs = 0
  #operations = 0
  #elections = 0
  #starts = 0
  readonly #liveness: number[] = []

  constructor(first: number) {
    this.#next = first
    const hours = env['HOURS']
    this.#until =
      hours === undefined || hours === ''
        ? { virtualMs: 1000 * Number(env['SECONDS'] || 100_000), endMs: Infinity }
        : { virtualMs: Infinity, endMs: Date.now() + Number(hours) * 3_600_000 }
  }

  async run(workers: number): Promise<readonly Report[]> {
    const progress = setInterval(() => this.#printProgress(), PROGRESS_MS)
    await Promise.all(Array.from({ length: workers }, () => this.#drive()))
    clearInterval(progress)
    this.#printProgress()
    return this.#reports
  }

  get #isOver(): boolean {
    return this.#virtualMs >= this.#until.virtualMs || Date.now() >= this.#until.endMs
  }

  #drive(): Promise<void> {
    const execArgv = [...QUICK_FLAGS, ...process.execArgv]
    const worker = fork(import.meta.filename, { execArgv, env: { ...env, SIM_WORKER: '1' } })
    return new Promise((resolve, reject) => {
      worker.on('message', (report: Report) => {
        this.#take(report)
        if (this.#isOver) worker.disconnect()
        else worker.send(this.#next++)
      })
      worker.on('exit', (code) => {
        if (code === 0) resolve()
        else reject(new Error(`a worker ended with ${String(code)}`))
      })
      worker.send(this.#next++)
    })
  }

  #take(report: Report): void {
    const { counts } = report
    this.#virtualMs += report.virtualMs
    this.#operations += counts.operations
    this.#elections += counts.elections
    this.#starts += counts.lives
    if (counts.livenessMs > 0) this.#liveness.push(counts.livenessMs)
    if (report.failure === undefined) return
    this.#reports.push(report)
    console.log(`seed ${report.seed} FAILED ${report.failure}; replay: ${command(report.seed)}`)
  }

  #printProgress(): void {
    const seconds = Math.round((Date.now() - this.#startMs) / 1000)
    const virtual = Math.round(this.#virtualMs / 1000)
    const sorted = this.#liveness.toSorted((a, b) => a - b)
    const at = (share: number): string =>
      `${Math.round(sorted[Math.floor(sorted.length * share)] ?? 0)} ms`
    console.log(
      `${seconds} s: ${virtual} virtual seconds to seed ${this.#next - 1}, ${this.#operations} requests, ` +
        `${this.#elections} elections, ${this.#starts} lives, ${this.#reports.length} failures; ` +
        `a healthy majority serves after ${at(0.5)} (median), ${at(0.99)} (p99)`,
    )
  }
}

async function explain(seed: number): Promise<void> {
  const plan = planOf(seed)
  const { failure } = await runPlan({ plan })
  if (failure === undefined) {
    console.log(`seed ${seed} does not fail again: the simulation is not deterministic`)
    return
  }
  const { shrink } = await import('./shrink.ts')
  const shrunk = await shrink({ plan, failure, runsMax: SHRINK_RUNS_MAX })
  const faults = shrunk.faults.length === 0 ? 'none' : shrunk.faults.join(',')
  const { trace } = await runPlan({ plan, faults: shrunk.faults, traceLevel: 'timeline' })
  console.log(
    `\nseed ${seed}: ${shrunk.faults.length} of ${plan.faults.length} faults are enough (found in ${shrunk.runs} runs)`,
  )
  for (const i of shrunk.faults) {
    const fault = plan.faults[i]!
    console.log(`  ${i}: at ${fault.atMs} ms ${describeFault(fault)}`)
  }
  for (const line of trace.slice(-TIMELINE_MAX)) console.log(line)
  printFailure(shrunk.failure)
  console.log(`commit ${commit()}`)
  console.log(`${command(seed)} FAULTS=${faults}`)
}

function git(...args: string[]): string {
  return execFileSync('git', args, { encoding: 'utf8' }).trim()
}

function commit(): string {
  try {
    const isChanged = git('status', '--porcelain', '--', 'lib', 'member', 'test/system/sim') !== ''
    return `${git('rev-parse', 'HEAD')}${isChanged ? ' with changes that are not committed' : ''}`
  } catch (error) {
    return `unknown: ${error instanceof Error ? error.message : String(error)}`
  }
}

/** Returns the command that replays a seed. */
function command(seed: number): string {
  const limits = env['LIMITS'] ?? ''
  return `make sim SEED=${seed}${limits === '' ? '' : ` LIMITS=${limits}`}`
}

async function main(): Promise<void> {
  if (env['SIM_WORKER'] !== undefined) return work()
  const wrong = environmentProblem()
  if (wrong !== undefined) {
    console.error(wrong)
    process.exitCode = 2
    return
  }
  if (env['SEED'] !== undefined && env['SEED'] !== '') return replay(Number(env['SEED']))
  const from = env['FROM']
  const first = from === undefined || from === '' ? systemPrng().next(2 ** 31) : Number(from)
  const workers = Number(env['WORKERS'] || availableParallelism())
  console.log(`seeds from ${first} on, ${workers} processes, commit ${commit()}`)
  const failures = await new Campaign(first).run(workers)
  if (failures.length === 0) {
    console.log('nothing was wrong')
    return
  }
  const oneOfEach = new Map(failures.toReversed().map((report) => [report.checker, report]))
  for (const { seed } of oneOfEach.values()) await explain(seed)
  console.log(`\nfailed: ${failures.map(({ seed }) => command(seed)).join('; ')}`)
  process.exitCode = 1
}

await main()
