// The cards for the rate and latency of writes and reads. Each has a current figure and a chart of
// the time since the page was opened.

import type { ConsoleState } from '../state.ts'
import { html, svg } from './dom.ts'
import { formatCount, formatDuration, UNKNOWN } from '../../display/format.ts'
import { type Kind, quantile, type Rates, type Sample, WINDOW_MS } from './rates.ts'

const WIDTH = 240
const HEIGHT = 56
/** Samples that lie further apart are not joined, because the time between them is unknown. */
const GAP_MS = 5000

export function trafficCards(state: ConsoleState, rates: Rates): readonly HTMLElement[] {
  return [
    rateCard('writes', 'Writes', state, rates),
    rateCard('reads', 'Reads', state, rates),
    latencyCard('writes', 'Write latency', state, rates),
    latencyCard('reads', 'Read latency', state, rates),
  ]
}

function rateCard(kind: Kind, title: string, { nowMs, members }: ConsoleState, rates: Rates) {
  const counted = rates.ofMembers.size
  const now = counted === 0 ? undefined : rates.samples.at(-1)?.[kind].perSecond
  const peak = Math.max(0, ...rates.samples.map((sample) => sample[kind].perSecond))
  const isPart = counted > 0 && counted < members.length
  return card({
    title,
    figure: now === undefined ? UNKNOWN : formatCount(now),
    unit: 'a second',
    note: isPart ? `on ${counted} of ${members.length} members` : `peak ${formatCount(peak)}`,
    chart: chart(kind, { samples: rates.samples, nowMs }, (sample) => sample[kind].perSecond),
  })
}

function latencyCard(kind: Kind, title: string, state: ConsoleState, rates: Rates) {
  const { nowMs, latencyBoundsMs } = state
  const counts = rates.recentCounts(kind, nowMs)
  const [median, slow] = [0.5, 0.99].map((share) => quantile(share, counts, latencyBoundsMs))
  const medianOf = (sample: Sample) => quantile(0.5, sample[kind].counts, latencyBoundsMs)
  return card({
    title,
    figure: median === undefined ? UNKNOWN : formatDuration(median),
    unit: median === undefined ? '' : 'median',
    note: slow === undefined ? `no recent ${kind}` : `99% within ${formatDuration(slow)}`,
    chart: chart(kind, { samples: rates.samples, nowMs }, medianOf),
  })
}

function card(
  parts: Readonly<Record<'title' | 'figure' | 'unit' | 'note', string>> & { chart: Node },
) {
  const figure = html('strong', {}, parts.figure)
  return html(
    'section',
    { class: 'card tile', 'aria-label': parts.title },
    html('h2', {}, parts.title),
    html('p', { class: 'figure' }, figure, ' ', html('span', { class: 'muted' }, parts.unit)),
    html('p', { class: 'muted small' }, parts.note),
    parts.chart,
  )
}

function chart(
  kind: Kind,
  { samples, nowMs }: { readonly samples: readonly Sample[]; readonly nowMs: number },
  valueOf: (sample: Sample) => number | undefined,
): SVGElement {
  const points = samples.flatMap((sample) => {
    const value = valueOf(sample)
    return value === undefined ? [] : [{ atMs: sample.atMs, value }]
  })
  const top = Math.max(...points.map(({ value }) => value), Number.MIN_VALUE)
  // A page that was just opened stretches its few samples over the chart.
  const spanMs = Math.min(WINDOW_MS, Math.max(15_000, nowMs - (samples[0]?.atMs ?? nowMs)))
  const runs: (readonly [x: string, y: string])[][] = []
  for (const [i, { atMs, value }] of points.entries()) {
    if (i === 0 || atMs - points[i - 1]!.atMs > GAP_MS) runs.push([])
    const [x, y] = [WIDTH * (1 - (nowMs - atMs) / spanMs), HEIGHT * (1 - (0.9 * value) / top)]
    runs.at(-1)!.push([x.toFixed(1), y.toFixed(1)])
  }
  const line = runs.map((run) => `M${run.join('L')}h0`).join('')
  const area = runs.map((run) => `M${run[0]![0]},${HEIGHT}L${run.join('L')}V${HEIGHT}Z`).join('')
  const frame = { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none' }
  return svg(
    'svg',
    { ...frame, class: `chart ${kind}`, 'aria-hidden': 'true' },
    svg('path', { class: 'area', d: area }),
    svg('path', { class: 'line', d: line }),
  )
}
