// One bar for each target: how many times better than etcd raftbase is. Better is to the right, whatever the measure.

import { type Measure, TARGETS } from '../measures.ts'
import { type Results, type Summary, summarize } from '../results.ts'
import { document, element, text } from './svg.ts'
import { caveats, formatVerdict, NOT_MEASURED } from './words.ts'

const WIDTH = 1010
const TOP = 96
const ROW = 25
const PLOT_LEFT = 370
const PLOT_RIGHT = 750
const TICKS = [0.25, 0.5, 1, 2, 4, 8, 16]

/** On a logarithmic scale; what lies beyond stands at its end. */
function xOf(times: number): number {
  const part = Math.log(times / TICKS[0]!) / Math.log(TICKS.at(-1)! / TICKS[0]!)
  return PLOT_LEFT + Math.max(0, Math.min(1, part)) * (PLOT_RIGHT - PLOT_LEFT)
}

function timesBetter(measure: Measure, ratio: number): number {
  return measure.better === 'higher' ? ratio : 1 / ratio
}

function shipMark(x: number, y: number): string {
  return element('circle', { cx: x, cy: y, r: 3.5, class: 'ink hollow' })
}

function goalMark(x: number, y: number): string {
  const corners = [-5, 0, 5, 0].map((dx, i) => `${(x + dx).toFixed(1)},${y + [0, -5, 0, 5][i]!}`)
  return element('polygon', { points: corners.join(' '), class: 'ink hollow' })
}

function colourOf({ missed }: Summary): string {
  if (missed === 'ship') return 'bad'
  return missed === 'goal' ? 'half' : 'good'
}

function bar(measure: Measure, summary: Summary | undefined, y: number): readonly string[] {
  const note = { x: PLOT_RIGHT + 70, y: y + 4 }
  if (summary?.measured === undefined) {
    const reason = summary === undefined ? NOT_MEASURED : formatVerdict(summary)
    return [text(reason, { ...note, class: 'faint' })]
  }
  const { median, min, max } = summary.measured
  // As for the verdict, the worse of median and total.
  const times = Math.min(...[median, summary.pooled ?? median].map((r) => timesBetter(measure, r)))
  const [x1, x2] = [min, max].map((ratio) => xOf(timesBetter(measure, ratio))) as [number, number]
  const colour = colourOf(summary)
  const width = Math.max(1, Math.abs(xOf(times) - xOf(1)))
  const label = `${times.toFixed(times < 10 ? 2 : 0)}×`
  return [
    element('rect', {
      x: Math.min(xOf(1), xOf(times)),
      y: y - 8,
      width,
      height: 16,
      class: colour,
    }),
    element('line', { x1, x2, y1: y, y2: y, class: 'ink', 'stroke-width': 1.5 }),
    text(label, { ...note, x: note.x - 10, 'text-anchor': 'end', class: `${colour} strong` }),
    text(formatVerdict(summary), { ...note, class: colour }),
  ]
}

function row(measure: Measure, results: Results, y: number): readonly string[] {
  const result = results[measure.key]
  const at = (bound: number) => xOf(timesBetter(measure, bound))
  return [
    text(measure.key.split('-')[0]!, { x: 16, y: y + 4, class: 'faint' }),
    text(result && caveats(result).length > 0 ? `${measure.title} *` : measure.title, {
      x: 52,
      y: y + 4,
    }),
    ...bar(measure, result && summarize(measure, result), y),
    ...(measure.goal === undefined ? [] : [goalMark(at(measure.goal), y)]),
    ...(measure.ship === undefined ? [] : [shipMark(at(measure.ship), y)]),
  ]
}

function axis(bottom: number): readonly string[] {
  return TICKS.flatMap((times) => {
    const x = xOf(times)
    const isEtcd = times === 1
    const label = { x, y: TOP - 8, 'text-anchor': 'middle', class: isEtcd ? 'strong' : 'faint' }
    return [
      element('line', { x1: x, x2: x, y1: TOP, y2: bottom, class: isEtcd ? 'ink' : 'grid' }),
      text(isEtcd ? 'etcd' : `${times}×`, label),
    ]
  })
}

const note = (content: string, x: number) => text(content, { x, y: 52, class: 'faint' })

function legend(results: Results): readonly string[] {
  const hasCaveat = TARGETS.some(({ key }) => key in results && caveats(results[key]!).length > 0)
  return [
    note('Right of the line raftbase is better, left of it etcd.', 16),
    ...(hasCaveat ? [note('* few pairs, or a busy machine', PLOT_RIGHT + 20)] : []),
    shipMark(PLOT_LEFT + 4, 48),
    note('ship', PLOT_LEFT + 14),
    goalMark(PLOT_LEFT + 68, 48),
    note('goal', PLOT_LEFT + 79),
    element('line', { x1: PLOT_LEFT + 128, x2: PLOT_LEFT + 152, y1: 48, y2: 48, class: 'ink' }),
    note('range of the pairs', PLOT_LEFT + 158),
  ]
}

export function targetsChart(results: Results): string {
  const measures = TARGETS.filter(({ isOwn }) => isOwn !== true)
  const bottom = TOP + measures.length * ROW
  const bands = measures.flatMap((_, i) => {
    const band = { x: 8, y: TOP + i * ROW, width: WIDTH - 16, height: ROW, class: 'band' }
    return i % 2 === 0 ? element('rect', band) : []
  })
  const rows = measures.flatMap((measure, i) => row(measure, results, TOP + (i + 0.5) * ROW))
  const frame = { title: 'How many times better than etcd', width: WIDTH, height: bottom + 12 }
  return document(frame, [...legend(results), ...bands, ...axis(bottom), ...rows])
}
