// The tables of the benchmark page. Each is empty, or says "not measured", where there are no results.

import type { Run } from '../cluster/observe.ts'
import {
  ALL_SERIES,
  type Measure,
  MEASURES,
  OTHERS,
  pointsOf,
  type Series,
  TARGETS,
} from '../measures.ts'
import { isWithin, LEVELS, type Result, type Results, type Sample, summarize } from '../results.ts'
import { spread, sum } from '../statistics.ts'
import * as words from './words.ts'

type Row = readonly string[]

function table(head: Row, rows: readonly Row[]): string {
  if (rows.length === 0) return 'Nothing of this is measured yet.'
  const line = (cells: Row) => `| ${head.map((_, i) => cells[i] ?? '').join(' | ')} |`
  return [head, head.map(() => '---'), ...rows].map(line).join('\n')
}

function measured(measures: readonly Measure[], results: Results): [Measure, Result][] {
  return measures.flatMap((measure) => {
    const result = results[measure.key]
    return result === undefined ? [] : [[measure, result]]
  })
}

function figures(measure: Measure, result: Result | undefined): Row {
  if (result === undefined) return ['', '', '', words.NOT_MEASURED]
  const summary = summarize(measure, result)
  const verdict = words.formatVerdict(summary).replace(/\w+ missed/, '**$&**')
  return [
    words.formatMeasured(measure, summary),
    words.withUnit(summary.raftbase.median, measure.unit),
    summary.other === undefined ? '' : words.withUnit(summary.other.median, measure.unit),
    [verdict, ...words.caveats(result)].filter((part) => part !== '').join('; '),
  ]
}

export function targetsTable(measures: readonly Measure[], results: Results): string {
  const head = [
    '',
    'Measure',
    'Ship',
    'Goal',
    'Moonshot',
    'Measured',
    'raftbase',
    'etcd',
    'Verdict',
  ]
  const rows = measures.map((measure) => [
    measure.key,
    measure.title,
    ...LEVELS.map((level) => words.formatTarget(measure, level)),
    ...figures(measure, results[measure.key]),
  ])
  return table(head, rows)
}

export function tally(results: Results): string {
  const summaries = measured(TARGETS, results).map(([measure, result]) => ({
    measure,
    ...summarize(measure, result),
  }))
  const judged = summaries.filter((summary) => summary.measured !== undefined)
  const keys = (found: typeof judged) => found.map(({ measure }) => measure.key).join(', ')
  const groups = [
    [
      'Every target up to the goal is reached',
      keys(judged.filter(({ missed }) => missed !== 'ship' && missed !== 'goal')),
    ],
    ['**The goal is missed**', keys(judged.filter(({ missed }) => missed === 'goal'))],
    ['**The figure to ship is missed**', keys(judged.filter(({ missed }) => missed === 'ship'))],
    [
      'Measured without an etcd, so there is nothing to compare with',
      keys(summaries.filter((summary) => !judged.includes(summary))),
    ],
    ['Not measured', TARGETS.flatMap(({ key }) => (key in results ? [] : key)).join(', ')],
  ]
  return groups.flatMap(([label, list]) => (list === '' ? [] : `* ${label}: ${list}.`)).join('\n')
}

/** raftbase's figure at the last point divided by that at the first. */
function lastToFirst(series: Series, results: Results): string {
  const points = pointsOf(series)
  const ends = measured([points[0]!, points.at(-1)!], results)
  if (ends.length < 2) return words.NOT_MEASURED
  const [first, last] = ends.map(([point, result]) => summarize(point, result).raftbase.median)
  const figure = last! / first!
  const bound = series.lastToFirst
  if (bound === undefined) return words.formatNumber(figure)
  const verdict = isWithin(series.better, { figure, bound }) ? 'reached' : '**missed**'
  return `${words.formatNumber(figure)}; the target of ${bound} is ${verdict}`
}

export function growthTable(results: Results): string {
  const rows = ALL_SERIES.map((series) => {
    const summaries = pointsOf(series).map((point) => {
      const result = results[point.key]
      return result && summarize(point, result)
    })
    const line = (side: 'raftbase' | 'other') =>
      summaries.some((summary) => summary?.[side] !== undefined)
        ? summaries
            .map((each) => (each?.[side] ? words.formatNumber(each[side].median) : '–'))
            .join(' / ')
        : ''
    const notes = new Set(
      measured(pointsOf(series), results).flatMap(([, result]) => words.caveats(result)),
    )
    return [
      series.name,
      series.title,
      `${series.points.map((point) => point.toLocaleString('en-US')).join(' / ')} ${series.axis}`,
      line('raftbase'),
      line('other'),
      [lastToFirst(series, results), ...notes].join('; '),
    ]
  })
  return table(['', 'Figure', 'At', 'raftbase', 'etcd', 'raftbase, last to first'], rows)
}

function sides({ pairs }: Result): [string, readonly Sample[]][] {
  const theirs = pairs.flatMap((pair) => pair.other ?? [])
  const ours: [string, readonly Sample[]] = ['raftbase', pairs.map((pair) => pair.raftbase)]
  return theirs.length === 0 ? [ours] : [ours, ['etcd', theirs]]
}

/** Empty unless each has the figure. */
function medianOf<T>(all: readonly T[], figure: (each: T) => number | undefined): string {
  const values = all.flatMap((each) => figure(each) ?? [])
  return values.length < all.length ? '' : words.formatNumber(spread(values).median)
}

function loadCells(runs: readonly Run[]): Row {
  const median = (figure: (run: Run) => number | undefined) => medianOf(runs, figure)
  const cpu = (isLeader: boolean) =>
    median(({ members, acknowledged }) => {
      const chosen = members.filter((member) => member.isLeader === isLeader)
      return sum(chosen.map(({ cpuUs }) => cpuUs)) / acknowledged
    })
  return [
    median((run) => run.perSecond),
    (['p50', 'p90', 'p99', 'p999', 'max'] as const)
      .map((p) => median((run) => run.latencyMs[p]))
      .join(' / '),
    `${cpu(true)} + ${cpu(false)}`,
    median((run) => run.generatorCpuUsPerCall),
    median((run) => sum(run.members.map(({ logFlushes }) => logFlushes)) / run.seconds),
    median((run) => run.diskFlushes && run.diskFlushes / run.seconds),
    median((run) => run.diskBytes && run.diskBytes / run.acknowledged),
    median(
      (run) =>
        (100 * (run.refused + run.unknown + run.dropped)) /
        (run.acknowledged + run.refused + run.unknown + run.dropped),
    ),
  ]
}

/** These have the runs of another measure. */
const SAME_RUNS = new Set(['P2', 'P18', 'P20-own'])

export function loadsTable(results: Results): string {
  const shown = [...TARGETS, ...OTHERS].filter(({ key }) => !SAME_RUNS.has(key))
  const rows = measured(shown, results).flatMap(([measure, result]) =>
    sides(result).flatMap(([name, samples]) => {
      const runs = samples.flatMap(({ run }) => (run !== undefined && 'members' in run ? run : []))
      return runs.length === 0 ? [] : [[measure.key, name, ...loadCells(runs)]]
    }),
  )
  const head = [
    '',
    'System',
    'Calls a second',
    'p50 / p90 / p99 / p99.9 / max, ms',
    'CPU a call, leader + followers, µs',
    'Generator, µs a call',
    'Log flushes a second',
    'Disk flushes a second',
    'Disk bytes a call',
    'Failed or not sent, %',
  ]
  return table(head, rows)
}

export function memoryTable(results: Results): string {
  const shown = MEASURES.filter(({ unit }) => unit === 'MB')
  const rows = measured(shown, results).flatMap(([measure, result]) =>
    sides(result).map(([name, samples]) => [
      measure.key,
      name,
      medianOf(samples, ({ value }) => value),
      medianOf(samples, ({ anonymousMb }) => anonymousMb),
      medianOf(samples, ({ beforeRestMb }) => beforeRestMb),
    ]),
  )
  return table(['', 'System', 'Resident, MB', 'Without pages of files', 'Before the rest'], rows)
}

function setupOf({ machine, raftbase, other }: Result): string {
  return `${machine}. ${raftbase}; ${other ?? 'nothing to compare with'}.`
}

export function circumstances(results: Results): string {
  const all = measured(MEASURES, results)
  const setups = [...new Set(all.map(([, result]) => setupOf(result)))]
  const rows = all.map(([measure, result]) => [
    measure.key,
    result.date.replace('T', ' ').replace('Z', ''),
    result.commit,
    String(setups.indexOf(setupOf(result)) + 1),
    `${result.seconds} s`,
    result.otherLoadCores.toFixed(2),
    String(result.pairs.length),
    summarize(measure, result).ratios.map(words.formatNumber).join(', '),
    result.thrownAway.map(({ reason }) => reason.replaceAll(/[|\s]+/g, ' ')).join('; '),
  ])
  const head = ['', 'Date, UTC', 'Commit', 'Setup', 'Loads of', 'Other load, cores', 'Pairs']
  const list = setups.map((setup, i) => `${i + 1}. ${setup}\n`).join('')
  return `${list}\n${table([...head, 'Ratio of each pair', 'Thrown away'], rows)}`.trimStart()
}
