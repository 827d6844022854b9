// Renders the results of `make bench-tail` as a section of the benchmarks' page.

import type { Provenance } from '../provenance.ts'
import { measuredOn } from './conditions.ts'

export const TAIL_MEASURES = ['steady', 'light', 'holds-plain', 'holds-program'] as const

export interface TailResult extends Provenance {
  readonly measure: (typeof TAIL_MEASURES)[number]
  readonly systems: readonly string[]
  /** The tables are in Markdown. */
  readonly tables: string
}

const METHOD = `* **Puts** of 256 B come on schedule from etcd's Go client, and count from their planned time. Every run starts new clusters, and
  counts from 30 seconds after the start. A compaction follows every 30 seconds, so the figures include the first ones.
* **Figures** are medians over the pairs of runs. A ratio is raftbase's figure over etcd's, so lower is better here.
  The bare fsync is a synchronous write of one record at the same rate, which no store can beat.
* **The maximum and p99.9 include the disk's stalls.** A virtual disk can stall every writer for 100 ms or more, for minutes
  after large deletions. One such stall can decide a run, so compare the pairs.`

const HOLDS = `* **A hold** is the CPU time for which a serving member keeps its event loop from other work. Each kind of work runs in turn beside
  250 puts a second. Explicit collections are those that [return memory](../operate/memory.md#freed-memory).`

export function tailSection(results: readonly TailResult[]): string {
  if (results.length === 0) return '## The slowest puts\n\n`make bench-tail` has not run.'
  const missing = TAIL_MEASURES.filter((name) => !results.some(({ measure }) => measure === name))
  const notes = [
    METHOD,
    ...(results.some(({ measure }) => measure.startsWith('holds')) ? [HOLDS] : []),
    ...new Set(results.map(({ machine }) => `* Machine: ${machine}.`)),
    ...[...Map.groupBy(results, ({ systems }) => systems.join('; '))].map(
      ([systems, own]) =>
        `* Versions: ${systems} (\`${own.map(({ measure }) => measure).join('`, `')}\`).`,
    ),
    ...(missing.length > 0 ? [`* Not measured: \`${missing.join('`, `')}\`.`] : []),
  ]
  const tables = results.map((result) => result.tables)
  return ['## The slowest puts', measuredOn(results), ...tables, notes.join('\n')].join('\n\n')
}
