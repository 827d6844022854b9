// Generates the part of docs/reference/benchmarks.md about what a small store costs.

import { COST_MEASURES, COST_SIDES } from '../measures/cost.ts'
import { rowsOf } from '../results.ts'
import type { Measured } from './application.ts'
import { conditions, measuredOn } from './conditions.ts'
import { formatMedians, formatRatio, markdownTable, withoutPrevious } from './format.ts'

const HEAD = [
  'Cost',
  'raftbase',
  'Previous release',
  'etcd',
  'Plain Redis',
  'Times better than the previous release',
]

const METHOD = `* **Sides.** Instances are three programs with discovery, the default settings and no Node.js flags. Plain members have the
  image's flags. On Redis, three programs share one server, and a figure for an instance includes a third of that server.
* **Idle** figures and requests come from the first minute, while V8 is still compiling. An idle process that has
  [warmed up](measurements.md#a-modest-load) takes about half as much.
* **Opening** counts from before the package is loaded, in a new cluster, with a warm compile cache (\`NODE_COMPILE_CACHE\`).
* **Requests** arrive 20 times a second in an open loop, after 15 seconds of warm-up. Each has a rolling session and a rate limit, and
  reads a cache that misses once in ten times. The CPU time includes what the processes would use when idle.
* **An hour** of those requests runs once, without a memory limit. The figure is the anonymous memory of the whole program.
* **Rewrites** write 100 keys of 50 KB until 400 MB are written. The figure is the anonymous memory that they have added after a rest
  of eight minutes, without a memory limit, in one run. etcd keeps its history in a file.
* **Sessions** have 1 KB, and are added until the store refuses one. Each instance has a container's limit, and holds 100 MiB of other
  objects. One follower is paused meanwhile, and then catches up. This measure creates control groups, so it needs root.`

export function costTable(measured: readonly Measured[]): string {
  const body = measured.flatMap(({ measure, result }) =>
    Object.entries(measure.figures).map(([key, figure]) => {
      const rowsFor = (...sides: readonly number[]) => {
        const samples = sides.map((side) => result.samples[side] ?? [])
        const isMeasured = samples.every(([first]) => first?.values[key] !== undefined)
        return isMeasured ? rowsOf({ figures: { [key]: figure } }, { ...result, samples }) : []
      }
      const medians = COST_SIDES.map((_, side) => rowsFor(side).flatMap(formatMedians).join(''))
      return [figure.title, ...medians, rowsFor(0, 1).map(formatRatio).join('')]
    }),
  )
  return markdownTable(HEAD, body)
}

export function costSection(all: readonly Measured[]): string {
  const measured = all.filter(({ measure }) => COST_MEASURES.includes(measure))
  const results = measured.map(({ result }) => result)
  return `## What a small store costs

${measured.length === 0 ? '' : `${measuredOn(results)}\n\n${withoutPrevious(costTable(measured))}\n\n`}${METHOD}
${conditions(results, COST_MEASURES)}`
}
