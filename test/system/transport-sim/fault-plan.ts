// The faults of a run and their times, drawn before the run begins.

import type { Prng } from '../../../lib/prng.ts'

/** Members are given by their index. */
export type Action =
  | { readonly type: 'cut'; readonly a: number; readonly b: number; readonly ms: number }
  | { readonly type: 'cutOneWay'; readonly a: number; readonly b: number; readonly ms: number }
  | {
      readonly type: 'breakConnections'
      readonly a: number
      readonly b: number
      readonly how: Break
    }
  | { readonly type: 'pause'; readonly a: number; readonly ms: number }
  | { readonly type: 'kill'; readonly a: number; readonly ms: number; readonly moves: boolean }
  | { readonly type: 'stop'; readonly a: number; readonly ms: number; readonly graceMs: number }
  | { readonly type: 'forget'; readonly a: number; readonly b: number; readonly ms: number }
  | { readonly type: 'strangers'; readonly a: number; readonly b: number; readonly count: number }

export type Break = 'reset' | 'forget' | 'endThere' | 'endBack' | 'damage'

export interface Fault {
  readonly atMs: number
  readonly action: Action
}

const KINDS: readonly Action['type'][] = [
  'cut',
  'cutOneWay',
  'breakConnections',
  'breakConnections',
  'breakConnections',
  'pause',
  'kill',
  'stop',
  'forget',
  'strangers',
]
const BREAKS: readonly Break[] = ['reset', 'forget', 'endThere', 'endBack', 'damage']

export function drawFaults(
  prng: Prng,
  { members, chaosMs }: { members: number; chaosMs: number },
): readonly Fault[] {
  // Each run omits some kinds, and so explores the others more deeply.
  const kinds = KINDS.filter(() => prng.next(3) !== 0)
  if (kinds.length === 0) return []
  const count = prng.next(chaosMs / 300)
  return Array.from({ length: count }, () => {
    const type = kinds[prng.next(kinds.length)]!
    return { atMs: prng.next(chaosMs), action: drawAction(prng, type, members) }
  }).toSorted((one, other) => one.atMs - other.atMs)
}

function drawAction(prng: Prng, type: Action['type'], members: number): Action {
  const a = prng.next(members)
  const b = (a + 1 + prng.next(members - 1)) % members
  const ms = 1 + prng.next([10, 300, 4000][prng.next(3)]!)
  switch (type) {
    case 'breakConnections':
      return { type, a, b, how: BREAKS[prng.next(BREAKS.length)]! }
    case 'pause':
      return { type, a, ms }
    case 'kill':
      return { type, a, ms, moves: prng.next(3) === 0 }
    case 'stop':
      return { type, a, ms, graceMs: 1 + prng.next(500) }
    case 'strangers':
      return { type, a, b, count: 1 + prng.next(10) }
    default:
      return { type, a, b, ms }
  }
}
