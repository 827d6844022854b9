// Reads the settings that say when members compare their states. The names are etcd's.

import { type Parsed, parseBoolean, parseDuration } from '../../../lib/config/typed-text.ts'
import { inRange } from './setting-values.ts'
import type { SettingsReader } from './settings-reader.ts'

export const STATE_CHECK_MS_MIN = 1000
export const STATE_CHECK_MS_MAX = 8760 * 3_600_000
const STATE_CHECK_MS_DEFAULT = 300_000

export interface StateCheckConfig {
  /** With 0 this member schedules no comparisons. It still takes part in those of others. */
  readonly intervalMs: number
  readonly checksAtStart: boolean
}

export function readStateCheck(reader: SettingsReader): StateCheckConfig {
  return {
    intervalMs: reader.read('corrupt-check-time', STATE_CHECK_MS_DEFAULT, parseInterval),
    checksAtStart: reader.read('initial-corrupt-check', false, parseBoolean),
  }
}

function parseInterval(text: string): Parsed<number> {
  const parsed = parseDuration(text === '0' ? '0s' : text)
  if (parsed.ok && parsed.value === 0) return parsed
  return inRange(parseDuration, STATE_CHECK_MS_MIN, STATE_CHECK_MS_MAX)(text)
}
