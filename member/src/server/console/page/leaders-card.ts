// The leadership timeline: a lane for each member that shows when it led, a mark for each period
// without a leader, and a list of the same changes in words.

import type { ConsoleState, Leadership } from '../state.ts'
import { html, svg } from './dom.ts'
import { formatDuration, formatTime } from '../../display/format.ts'

/** The lanes show this many leaderships. The scrolling list shows all that the member remembers. */
const DRAWN_MAX = 12

interface Span {
  readonly fromMs: number
  readonly untilMs: number
}

interface Change {
  readonly atMs: number
  readonly kind: 'Elected' | 'Leader change' | 'Failover' | 'No leader'
  readonly text: string
}

export function leadersCard(state: ConsoleState): HTMLElement {
  const items = changesOf(state)
    .toReversed()
    .map(({ atMs, kind, text }) => {
      const tone = { Elected: '', 'Leader change': '', Failover: 'warn', 'No leader': 'bad' }[kind]
      return html(
        'li',
        {},
        html('time', { class: 'muted' }, formatTime(atMs, state.nowMs)),
        html('span', { class: `badge ${tone}` }, kind),
        html('span', {}, text),
      )
    })
  const since = `as ${state.name} has seen it since its start at ${formatTime(state.startedAtMs, state.nowMs)}`
  return html(
    'section',
    { class: 'card', 'aria-label': 'Leadership' },
    html('h2', {}, 'Leadership ', html('span', { class: 'muted small' }, since)),
    items.length === 0 ? html('p', { class: 'muted' }, 'It has seen no leader yet.') : lanes(state),
    html(
      'ol',
      { class: 'changes', tabindex: 0, 'aria-label': 'Changes of leader, the newest first' },
      ...items,
    ),
  )
}

function changesOf({ leaderships, nowMs }: ConsoleState): readonly Change[] {
  const changes = leaderships.map((now, i) => changeOf(leaderships[i - 1], now))
  const last = leaderships.at(-1)
  if (last?.untilMs === undefined) return changes
  const text = `None for ${formatDuration(Math.max(0, nowMs - last.untilMs))}; ${last.leader} led before`
  return [...changes, { atMs: last.untilMs, kind: 'No leader', text }]
}

function changeOf(
  before: Leadership | undefined,
  { leader, term, fromMs, isFailover }: Leadership,
): Change {
  const atMs = fromMs
  if (before === undefined)
    return { atMs, kind: 'Elected', text: `${leader} leads in term ${term}` }
  const gapMs = Math.max(0, fromMs - (before.untilMs ?? fromMs))
  const gap = gapMs < 1 ? '' : `, after ${formatDuration(gapMs)} without a leader`
  if (before.leader === leader)
    return { atMs, kind: 'Elected', text: `${leader} leads again in term ${term}${gap}` }
  const text = `${leader} took over from ${before.leader} in term ${term}${gap}`
  return { atMs, kind: isFailover ? 'Failover' : 'Leader change', text }
}

function lanes({ leaderships, members, nowMs }: ConsoleState): HTMLElement {
  const drawn = leaderships
    .slice(-DRAWN_MAX)
    .map((one) => ({ ...one, untilMs: one.untilMs ?? nowMs }))
  const firstChangeMs = drawn[0]!.untilMs
  // A first leadership of many days would otherwise squeeze the later ones out of sight.
  const leadInMs = drawn.length === 1 ? Infinity : Math.max(60_000, nowMs - firstChangeMs)
  const startMs = Math.max(drawn[0]!.fromMs, firstChangeMs - leadInMs)
  const percentOf = (atMs: number) =>
    Math.max(0, (100 * (atMs - startMs)) / Math.max(1, nowMs - startMs))
  const block = (kind: string, { fromMs, untilMs }: Span): SVGElement => {
    const width = Math.max(0.4, percentOf(untilMs) - percentOf(fromMs))
    const x = Math.min(percentOf(fromMs), 100 - width)
    return svg('rect', {
      class: kind,
      x: `${x.toFixed(2)}%`,
      width: `${width.toFixed(2)}%`,
      height: '100%',
    })
  }
  const gaps = drawn.flatMap(({ untilMs: fromMs }, i) => {
    const next = drawn[i + 1]
    const untilMs = next?.fromMs ?? nowMs
    // A leadership transfer takes a few milliseconds, and is not an outage.
    return next?.isFailover === true || untilMs - fromMs >= 500 ? [{ fromMs, untilMs }] : []
  })
  const names = new Set([
    ...members.map(({ name, id }) => name || id),
    ...drawn.map(({ leader }) => leader),
  ])
  const rows = [...names].flatMap((name) => {
    const led = drawn.filter(({ leader }) => leader === name).map((span) => block('led', span))
    return [html('span', {}, name), svg('svg', {}, ...led, ...gaps.map((gap) => block('gap', gap)))]
  })
  const axis = [
    html('span', {}, formatTime(startMs, nowMs)),
    html('span', { class: 'legend' }, 'leads'),
    html('span', { class: 'legend bad' }, 'no leader'),
    html('span', {}, 'now'),
  ]
  return html(
    'div',
    { class: 'lanes', 'aria-hidden': 'true' },
    ...rows,
    html('div', { class: 'axis' }, ...axis),
  )
}
