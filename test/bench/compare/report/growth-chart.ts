// One small chart for each growth series, with a line for each system. Figures stand on a scale that begins at zero.

import { ALL_SERIES, pointsOf, type Series } from '../measures.ts'
import { type Results, summarize } from '../results.ts'
import type { Spread } from '../statistics.ts'
import { document, element, text } from './svg.ts'
import { NOT_MEASURED } from './words.ts'

const COLUMNS = 3
const PANEL_WIDTH = 328
const PANEL_HEIGHT = 220
const TOP = 50
const PLOT = { left: 52, right: 308, top: 54, bottom: 174 }
const LINES = [
  { side: 'other', name: 'etcd', style: { class: 'faint', 'stroke-dasharray': '5 3' } },
  { side: 'raftbase', name: 'raftbase', style: { class: 'good' } },
] as const

function short(value: number): string {
  return value.toLocaleString('en-US', { notation: 'compact', maximumSignificantDigits: 3 })
}

function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value))
  return [1, 1.5, 2, 3, 4, 5, 6, 8, 10].find((step) => step * power >= value)! * power
}

function xOf(series: Series, index: number): number {
  return PLOT.left + 20 + (index * (PLOT.right - PLOT.left - 40)) / (series.points.length - 1)
}

function lines(series: Series, results: Results): readonly string[] {
  const summaries = pointsOf(series).map((point) => {
    const result = results[point.key]
    return result && summarize(point, result)
  })
  const highest = summaries.flatMap((each) =>
    each ? [each.raftbase.max, each.other?.max ?? 0] : [],
  )
  if (highest.length === 0) {
    const middle = { x: (PLOT.left + PLOT.right) / 2, y: (PLOT.top + PLOT.bottom) / 2 }
    return [text(NOT_MEASURED, { ...middle, 'text-anchor': 'middle', class: 'faint' })]
  }
  const top = roundUp(Math.max(...highest))
  const yOf = (value: number) => PLOT.bottom - (value / top) * (PLOT.bottom - PLOT.top)
  const grid = [0, top / 2, top].flatMap((value) => {
    const y = yOf(value)
    return [
      element('line', { x1: PLOT.left, x2: PLOT.right, y1: y, y2: y, class: 'grid' }),
      text(short(value), {
        x: PLOT.left - 6,
        y: y + 4,
        'text-anchor': 'end',
        class: 'faint small',
      }),
    ]
  })
  const drawn = LINES.flatMap(({ side, style }) =>
    summaries.flatMap((summary, i) => {
      const here: Spread | undefined = summary?.[side]
      if (here === undefined) return []
      const [x, y] = [xOf(series, i), yOf(here.median)]
      const before = summaries[i - 1]?.[side]
      const from = before && { x1: xOf(series, i - 1), y1: yOf(before.median) }
      return [
        ...(from ? [element('line', { ...from, x2: x, y2: y, 'stroke-width': 2, ...style })] : []),
        element('line', { x1: x, x2: x, y1: yOf(here.min), y2: yOf(here.max), class: style.class }),
        element('circle', { cx: x, cy: y, r: 3.5, class: style.class }),
      ]
    }),
  )
  return [...grid, ...drawn]
}

function panel(series: Series, results: Results): readonly string[] {
  const below = { 'text-anchor': 'middle', class: 'faint small' }
  return [
    text(`By ${series.axis}`, { x: 16, y: 20, class: 'strong' }),
    text(`${series.title}; ${series.better} is better`, { x: 16, y: 38, class: 'faint small' }),
    element('line', {
      x1: PLOT.left,
      x2: PLOT.right,
      y1: PLOT.bottom,
      y2: PLOT.bottom,
      class: 'grid',
    }),
    ...series.points.map((point, i) =>
      text(point.toLocaleString('en-US'), { x: xOf(series, i), y: PLOT.bottom + 18, ...below }),
    ),
    ...lines(series, results),
  ]
}

export function growthChart(results: Results): string {
  const width = COLUMNS * PANEL_WIDTH + 16
  const height = TOP + Math.ceil(ALL_SERIES.length / COLUMNS) * PANEL_HEIGHT
  const legend = LINES.toReversed().flatMap(({ name, style }, i) => {
    const x = width - 230 + i * 120
    return [
      element('line', { x1: x, x2: x + 28, y1: 24, y2: 24, 'stroke-width': 2, ...style }),
      text(name, { x: x + 34, y: 28, class: `${style.class} strong` }),
    ]
  })
  const panels = ALL_SERIES.map((series, i) => {
    const corner = [(i % COLUMNS) * PANEL_WIDTH, TOP + Math.floor(i / COLUMNS) * PANEL_HEIGHT]
    const content = panel(series, results).join('\n')
    return element('g', { transform: `translate(${corner.join(' ')})` }, content)
  })
  return document({ title: 'As things grow', width, height }, [...legend, ...panels])
}
