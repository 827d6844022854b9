// Generates the part of docs/benchmarks.md that compares the library with Redis.

import { SIDE_NAMES, SIDE_TITLES, type SideName } from '../application/side-names.ts'
import type { Measure } from '../measures/bench.ts'
import { type Result, type Row, rowsOf } from '../results.ts'
import { formatMedians, formatNumber, formatRatio, markdownTable } from './format.ts'

export interface Measured {
  readonly measure: Measure
  readonly result: Result
}

const OURS = ['connect', 'embedded'] as const
const TITLES = SIDE_NAMES.map((name) => SIDE_TITLES[name])

/** Returns the rate, the event loop's time and all CPU time, or nothing if a side did not run. */
function rowsFor({ measure, result }: Measured, ...names: readonly SideName[]): readonly Row[] {
  const samples = names.map((name) => result.samples[SIDE_NAMES.indexOf(name)] ?? [])
  return samples.some(({ length }) => length === 0) ? [] : rowsOf(measure, { ...result, samples })
}

const titleOf = ({ measure }: Measured) => measure.figures['perSecond']!.title

/** A ratio is against durable Redis, and against plain Redis where only that has run. */
const rivalOf = (each: Measured) => (rowsFor(each, 'durable').length > 0 ? 'durable' : 'plain')

export function rateTable(measured: readonly Measured[]): string {
  const head = ['Load', ...TITLES, ...OURS.map((name) => `${SIDE_TITLES[name]} / Redis`)]
  const body = measured.map((each) => {
    const rates = SIDE_NAMES.map((name) => rowsFor(each, name).slice(0, 1).flatMap(formatMedians))
    const ratios = OURS.map((name) => {
      const [row] = rowsFor(each, name, rivalOf(each))
      if (row === undefined) return ''
      return formatRatio(row) + (rivalOf(each) === 'plain' ? ' of plain' : '')
    })
    return [titleOf(each), ...rates.map(([rate = '']) => rate), ...ratios]
  })
  return markdownTable(head, body)
}

export function cpuTable(measured: readonly Measured[]): string {
  const body = measured.map((each) => {
    const costs = SIDE_NAMES.map((name) => rowsFor(each, name).slice(1))
    const cells = costs.map((rows) => rows.map(({ medians }) => formatNumber(medians[0]!)))
    return [titleOf(each), ...cells.map((cell) => cell.join(' / '))]
  })
  return markdownTable(['µs of CPU per call: event loop / all processes', ...TITLES], body)
}
