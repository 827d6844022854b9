// Translates the flags and feature gates of etcd's three corruption checks into the settings of
// the one check that members have.

import { parseBoolean, splitList } from '../../../../lib/config/typed-text.ts'
import { STATE_CHECK_MS_MAX, STATE_CHECK_MS_MIN } from '../../config/limits.ts'
import { durationMs, type Findings, type Given } from './given.ts'

export const CORRUPTION_FLAGS: readonly string[] = [
  'feature-gates',
  'corrupt-check-time',
  'compact-hash-check-time',
  'experimental-initial-corrupt-check',
  'experimental-compact-hash-check-enabled',
]

const SERVED_GATES: ReadonlySet<string> = new Set(['InitialCorruptCheck', 'CompactHashCheck'])
const COMPACT_HASH_CHECK_MS_DEFAULT = 60_000

export function corruptionSettings(given: Given, found: Findings): ReadonlyMap<string, string> {
  const gates = gatesOf(given, found)
  const isOn = (gate: string, flag: string): boolean => {
    const parsed = parseBoolean(gates.get(gate) ?? given.get(flag)?.text ?? '')
    return parsed.ok && parsed.value
  }
  const intervals = [millisecondsOf(given, 'corrupt-check-time')]
  if (isOn('CompactHashCheck', 'experimental-compact-hash-check-enabled')) {
    intervals.push(
      millisecondsOf(given, 'compact-hash-check-time') || COMPACT_HASH_CHECK_MS_DEFAULT,
    )
  }
  const checksAtStart = isOn('InitialCorruptCheck', 'experimental-initial-corrupt-check')
  const settings = new Map([['initial-corrupt-check', String(checksAtStart)]])
  const wanted = intervals.filter((ms) => ms !== undefined).filter((ms) => ms > 0)
  if (wanted.length > 0) {
    const ms = Math.max(STATE_CHECK_MS_MIN, Math.min(STATE_CHECK_MS_MAX, ...wanted))
    settings.set('corrupt-check-time', `${Math.round(ms)}ms`)
  } else if (intervals[0] !== undefined) settings.set('corrupt-check-time', '0')
  return settings
}

function gatesOf(given: Given, found: Findings): ReadonlyMap<string, string> {
  const { text = '', field = '' } = given.get('feature-gates') ?? {}
  const gates = new Map<string, string>()
  for (const pair of text === '' ? [] : splitList(text)) {
    const [gate = '', value = ''] = pair.split('=').map((part) => part.trim())
    if (SERVED_GATES.has(gate)) gates.set(gate, value)
    else found.notices.push({ message: 'feature gate is ignored', fields: { field, gate } })
  }
  return gates
}

/** Returns undefined for a flag that is not given. Malformed values were refused earlier. */
function millisecondsOf(given: Given, name: string): number | undefined {
  return durationMs(given.get(name)?.text ?? '')
}
