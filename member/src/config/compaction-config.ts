// Parses the two settings that control how much history a member keeps. Their names, meanings and
// units are etcd's.

import {
  parseDuration,
  parseInteger,
  type Parsed,
  parseWord,
} from '../../../lib/config/typed-text.ts'
import {
  COMPACTION_RETENTION_MS_MAX,
  COMPACTION_RETENTION_MS_MIN,
  COMPACTION_RETENTION_REVISIONS_MAX,
} from './limits.ts'
import type { SettingsReader } from './settings-reader.ts'

/** How much history is kept. A retention of 0 keeps all of it. */
export type AutoCompaction =
  | { readonly mode: 'periodic'; readonly retentionMs: number }
  | { readonly mode: 'revision'; readonly retentionRevisions: number }

const HOUR_MS = 3_600_000

export function readAutoCompaction(reader: SettingsReader): AutoCompaction {
  const mode = reader.read('auto-compaction-mode', 'periodic', parseMode)
  if (mode === 'revision') {
    const read = reader.read('auto-compaction-retention', 0, parseRevisions)
    return { mode, retentionRevisions: read }
  }
  return { mode, retentionMs: reader.read('auto-compaction-retention', 0, parseRetention) }
}

function parseMode(text: string): Parsed<AutoCompaction['mode']> {
  const parsed = parseWord(['periodic', 'revision'])(text)
  return parsed.ok ? parsed : { ok: false, reason: `unknown auto-compaction-mode "${text}"` }
}

function parseRevisions(text: string): Parsed<number> {
  const parsed = parseInteger(text)
  if (!parsed.ok) return { ok: false, reason: 'is not a number of revisions' }
  const isInRange = parsed.value >= 0 && parsed.value <= COMPACTION_RETENTION_REVISIONS_MAX
  return isInRange ? parsed : { ok: false, reason: 'is out of range' }
}

/** A number without a unit means hours. */
function parseRetention(text: string): Parsed<number> {
  const parsed = parseDuration(text)
  const ms = /^\d{1,7}$/.test(text) ? Number(text) * HOUR_MS : parsed.ok ? parsed.value : undefined
  if (ms === undefined) return { ok: false, reason: 'is neither a duration nor a number of hours' }
  const isInRange = ms >= COMPACTION_RETENTION_MS_MIN && ms <= COMPACTION_RETENTION_MS_MAX
  return ms === 0 || isInRange ? { ok: true, value: ms } : { ok: false, reason: 'is out of range' }
}
