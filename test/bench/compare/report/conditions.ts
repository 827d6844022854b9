// Lists the conditions under which the results of a table were measured.

import type { Measure } from '../measures/bench.ts'
import type { Result } from '../results.ts'

const OTHER_LOAD_CORES_MAX = 0.25
const WARM_SECONDS_MIN = 10

const distinct = <T>(values: readonly T[]) => [...new Set(values)]
const code = (name: string) => `\`${name}\``

function conditionsOf(result: Result): readonly string[] {
  const { machine, systems, pairs, seconds, scale, spoiled } = result
  const spoiledSystems = distinct(spoiled.map((reason) => reason.split(':', 1)[0])).join(' and ')
  return [
    `Machine: ${machine}`,
    `Versions: ${systems.join('; ')}`,
    // A measure that runs less often than the others says so in its method.
    ...(pairs > 1 && result.samples[0]?.length === pairs
      ? [`Pairs of runs: ${pairs}, with loads of ${seconds} s`]
      : []),
    ...['raftbase', 'etcd']
      .filter((_, side) => result.samples[side]?.some(({ run }) => (run?.retries ?? 0) > 0))
      .map((name) => `${name} rejected some requests as overload`),
    ...(seconds < WARM_SECONDS_MIN
      ? ['Loads this short may end before Node.js has optimized the code, so the figures are rough']
      : []),
    ...(scale < 1 ? [`Stores were shrunk to ${scale} of the stated size`] : []),
    ...(result.otherLoadCores > OTHER_LOAD_CORES_MAX
      ? [`Other programs used more than ${OTHER_LOAD_CORES_MAX} cores`]
      : []),
    ...(spoiled.length > 0 ? [`Repeated runs of ${spoiledSystems}: ${spoiled.length}`] : []),
  ]
}

/** Names the version of most results, and then the measures of every other version. */
export function measuredOn(results: readonly Pick<Result, 'measure' | 'version'>[]): string {
  return [...Map.groupBy(results, ({ version }) => version)]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .map(([version, ofVersion], i) => {
      const names = ofVersion.map(({ measure }) => code(measure)).join(', ')
      return `${i === 0 ? 'The figures' : `Those of ${names}`} were measured on raftbase ${version}.`
    })
    .join(' ')
}

/** Lists each condition once, and names its measures unless it holds for all of them. */
export function conditions(results: readonly Result[], measures: readonly Measure[]): string {
  const items = distinct(results.flatMap(conditionsOf)).map((condition) => {
    const names = results
      .filter((result) => conditionsOf(result).includes(condition))
      .map(({ measure }) => code(measure))
    return names.length === results.length ? condition : `${condition} (${names.join(', ')})`
  })
  const missing = measures.filter(({ name }) => !results.some(({ measure }) => measure === name))
  if (missing.length > 0)
    items.push(`Not measured: ${missing.map(({ name }) => code(name)).join(', ')}`)
  return items.map((item) => `* ${item}.`).join('\n')
}
