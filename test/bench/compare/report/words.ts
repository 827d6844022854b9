// Figures and verdicts in words, the same on the terminal, the page and the charts.

import type { Measure } from '../measures.ts'
import { type Level, type Result, type Summary, summarize } from '../results.ts'
import type { Spread } from '../statistics.ts'

export const NOT_MEASURED = 'not measured'
export const NOTHING_TO_COMPARE = 'no etcd to compare with'

/** What the method asks for at least, and what else the machine may do meanwhile. */
const PAIRS_MIN = 5
const OTHER_LOAD_CORES_MAX = 0.25

/** Three digits that count. */
export function formatNumber(value: number): string {
  return value.toLocaleString('en-US', { maximumSignificantDigits: 3 })
}

export function withUnit(value: number, unit: string): string {
  return `${formatNumber(value)}${unit === '/s' ? '' : ' '}${unit}`
}

export function formatSpread({ median, min, max }: Spread, unit?: string): string {
  const middle = unit === undefined ? formatNumber(median) : withUnit(median, unit)
  return min === max ? middle : `${middle} (${formatNumber(min)} to ${formatNumber(max)})`
}

export function formatDuration(seconds: number): string {
  const whole = Math.round(seconds)
  return whole < 60 ? `${whole} s` : `${Math.floor(whole / 60)} min ${whole % 60} s`
}

export function formatTarget(measure: Measure, level: Level): string {
  const bound = measure[level]
  if (bound === undefined) return ''
  const figure = measure.isOwn === true ? withUnit(bound, measure.unit) : formatNumber(bound)
  return `${measure.better === 'higher' ? '≥' : '≤'} ${figure}`
}

export function formatMeasured(measure: Measure, { measured, pooled }: Summary): string {
  if (measured === undefined) return ''
  const text = formatSpread(measured, measure.isOwn === true ? measure.unit : undefined)
  return pooled === undefined ? text : `${text}; in total ${formatNumber(pooled)}`
}

/** Empty for a measure without targets. */
export function formatVerdict({ measured, reached, missed }: Summary): string {
  if (measured === undefined) return NOTHING_TO_COMPARE
  if (reached === undefined) return missed === undefined ? '' : `${missed} missed`
  return missed === 'goal' ? `${reached} reached, goal missed` : `${reached} reached`
}

/** Why a result says less than one by the method. */
export function caveats({ pairs, otherLoadCores, scale }: Result): readonly string[] {
  return [
    ...(pairs.length < PAIRS_MIN
      ? [`only ${pairs.length} ${pairs.length === 1 ? 'pair' : 'pairs'}`]
      : []),
    ...(otherLoadCores > OTHER_LOAD_CORES_MAX ? ['busy machine'] : []),
    ...(scale < 1 ? ['a trial with small stores'] : []),
  ]
}

/** One line. */
export function describeResult(measure: Measure, result: Result): string {
  const summary = summarize(measure, result)
  const sides = [summary.raftbase, summary.other].flatMap((side) =>
    side === undefined ? [] : withUnit(side.median, measure.unit),
  )
  const parts = [sides.join(' against '), formatMeasured(measure, summary), formatVerdict(summary)]
  return `${measure.key} ${measure.title}: ${parts.filter((part) => part !== '').join(' | ')}`
}
