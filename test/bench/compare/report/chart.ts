// Draws one bar per figure on a logarithmic scale. A bar to the right means that raftbase is ahead.

import type { Row } from '../results.ts'
import { formatNumber } from './format.ts'
import { document, element, text } from './svg.ts'

const WIDTH = 880
const TOP = 88
const ROW_HEIGHT = 22
const PLOT_LEFT = 340
const PLOT_RIGHT = 790
const TICKS = [1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 2, 4, 8, 16]
const LEGEND =
  'raftbase is ahead on the right and etcd on the left. A thin line shows the range of the pairs.'

/** A ratio beyond the scale is drawn at its end. */
function xOf(ratio: number): number {
  const part = Math.log(ratio / TICKS[0]!) / Math.log(TICKS.at(-1)! / TICKS[0]!)
  return PLOT_LEFT + Math.max(0, Math.min(1, part)) * (PLOT_RIGHT - PLOT_LEFT)
}

function bar({ title, ratio }: Row, position: number): readonly string[] {
  const y = TOP + (position + 0.5) * ROW_HEIGHT
  const label = text(title, { x: 16, y: y + 4 })
  if (ratio === undefined) return [label]
  const colour = ratio.median >= 1 ? 'good' : 'bad'
  const x = xOf(Math.min(1, ratio.median))
  const width = xOf(Math.max(1, ratio.median)) - x
  return [
    label,
    element('rect', { x, y: y - 7, width, height: 14, class: colour }),
    element('line', { x1: xOf(ratio.min), x2: xOf(ratio.max), y1: y, y2: y, class: 'ink' }),
    text(`${formatNumber(ratio.median)}×`, {
      x: WIDTH - 16,
      y: y + 4,
      'text-anchor': 'end',
      class: `${colour} strong`,
    }),
  ]
}

export function chart(rows: readonly Row[]): string {
  const bottom = TOP + rows.length * ROW_HEIGHT
  const axis = TICKS.flatMap((ratio) => {
    const x = xOf(ratio)
    return [
      element('line', { x1: x, x2: x, y1: TOP, y2: bottom, class: ratio === 1 ? 'ink' : 'grid' }),
      text(ratio < 1 ? `1/${1 / ratio}` : `${ratio}×`, {
        x,
        y: TOP - 8,
        'text-anchor': 'middle',
        class: 'faint',
      }),
    ]
  })
  const frame = { title: 'raftbase relative to etcd', width: WIDTH, height: bottom + 12 }
  return document(frame, [
    text(LEGEND, { x: 16, y: 50, class: 'faint' }),
    ...axis,
    ...rows.flatMap(bar),
  ])
}
