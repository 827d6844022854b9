// `make test`: the projects of vitest.config.ts in two lanes side by side, each a series of runs of vitest. Tests with real
// processes wait much and cost more the longer they are held up, so they have priority. Tests that only compute take the
// processor time that is left. One run cannot do that: vitest has one queue for all its workers.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import config from '../vitest.config.ts'

const VITEST = join(import.meta.dirname, '../node_modules/vitest/vitest.mjs')

interface Run {
  readonly projects: readonly string[]
  readonly nice: number
}

const RUNS = {
  timed: { projects: ['timed'], nice: 0 },
  waiting: { projects: ['modules', 'isolated'], nice: 0 },
  simulated: { projects: ['simulated'], nice: 10 },
  computing: { projects: ['computing'], nice: 5 },
} as const satisfies Record<string, Run>

const failed: string[] = []
const stop = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stop.abort())

/** Prints whole lines, each behind the name of the run's first project. */
async function run({ projects, nice }: Run): Promise<void> {
  const name = projects[0]!
  if (stop.signal.aborted) {
    failed.push(name)
    return
  }
  const vitest = [process.execPath, VITEST, 'run', ...projects.map((one) => `--project=${one}`)]
  const child = spawn('nice', ['-n', `${nice}`, ...vitest], { stdio: ['ignore', 'pipe', 'pipe'] })
  stop.signal.addEventListener('abort', () => child.kill())
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on('line', (line) => console.log(`${name}: ${line}`))
  }
  const [code] = (await once(child, 'close')) as [number | null]
  if (code !== 0) failed.push(name)
}

const planned = new Set(Object.values<Run>(RUNS).flatMap(({ projects }) => projects))
for (const project of config.test!.projects as { test: { name: string } }[]) {
  if (!planned.has(project.test.name))
    throw new Error(`no run for the project ${project.test.name}`)
}
const simulated = run(RUNS.simulated)
await Promise.all([
  // Beside five workers and their members a simulator gets a few percent of a processor, and its tests run out of time.
  Promise.all([run(RUNS.timed), simulated]).then(() => run(RUNS.waiting)),
  simulated.then(() => run(RUNS.computing)),
])
console.log(
  failed.length === 0 ? 'all runs passed' : `FAILED: see the lines of ${failed.join(', ')}`,
)
process.exitCode = failed.length === 0 ? 0 : 1
