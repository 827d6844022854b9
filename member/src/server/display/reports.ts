// The text and table cells for usage and for the versions of a key. The console and the commands
// `top` and `history` share them, so that their wording matches.

import type { KeyHistory, KeyVersion, Usage } from '../../wire/rest-contract.ts'
import { type Bytes, bytesOf, escapeKey } from './bytes.ts'
import { formatBytes, formatCount, listed } from './format.ts'

const USERS_LISTED_MAX = 3
/** A session's ID is a credential, and tables get pasted into tickets. This matches a harmless part. */
const SESSION_START = /^(?:.*?[^a-z])?sess(?:ions?)?[/:](?:.*[/:])?[\w-]{6}(?=[\w-]{10})/i
const DELETIONS = {
  expiry: 'expired',
  maybeEviction: 'evicted or deleted',
  maybeLease: 'lease ended or deleted',
} satisfies Record<NonNullable<KeyVersion['cause']>, string>

export interface UsageRow {
  /** A prefix ends with `*`, and a single key does not, unless it is cut short. */
  readonly name: string
  /** This is undefined in the rows for the rest and the total. */
  readonly target: { readonly bytes: Bytes; readonly isKey: boolean } | undefined
  readonly share: number
  readonly cells: readonly string[]
}

export interface UsageTable {
  readonly title: string
  readonly columns: readonly string[]
  readonly rows: readonly UsageRow[]
  readonly notes: readonly string[]
}

type Name = Pick<Usage['largest']['prefixes'][number], 'prefix' | 'prefixBase64' | 'isKey'>
type Rates = Omit<Usage['busiest']['total'], 'users'>

export function usageTables(usage: Usage): readonly UsageTable[] {
  return [largestTable(usage), busiestTable(usage)]
}

export function formatShare(share: number): string {
  return share < 0.01 ? '<1%' : `${Math.round(100 * share)}%`
}

export function changeOf({ type, version, cause }: KeyVersion): string {
  if (type === 'delete') return (cause && DELETIONS[cause]) ?? 'deleted'
  return version === 1 ? 'created' : 'changed'
}

/** Returns a sentence if compaction has, or may have, cut the list after this page. */
export function compactionNote({ older, compactRevision }: KeyHistory): string | undefined {
  const compacted = `History is compacted up to revision ${compactRevision}`
  if (older === 'compacted') return `${compacted}: older versions are gone.`
  return older === 'unknown' ? `${compacted}: the key may have existed before.` : undefined
}

function largestTable({ largest, quotaBytes, quotaUsedBytes }: Usage): UsageTable {
  const rows = rowsOf(largest, ({ keys, liveBytes, historyBytes }) => ({
    weight: liveBytes + historyBytes,
    cells: [formatCount(keys), formatBytes(liveBytes), formatBytes(historyBytes)],
  }))
  const notes = rows.length === 0 ? ['There are no such keys.'] : []
  if (quotaBytes !== undefined) {
    const [used, quota] = [quotaUsedBytes, quotaBytes].map(formatBytes)
    notes.push(`The whole store counts ${used} against its quota of ${quota}.`)
  }
  if (largest.total.historyBytes > largest.total.liveBytes) {
    notes.push('Most of these bytes are history, which a compaction frees.')
  }
  return { title: 'Largest', columns: ['Keys', 'Live', 'History'], rows, notes }
}

function busiestTable({ busiest, missingMembers }: Usage): UsageTable {
  const rows = rowsOf(busiest, (load) => {
    const users = load.users
      .slice(0, USERS_LISTED_MAX)
      .map((one) => `${one.user} ${formatShare(totalRate(one) / totalRate(load))}`)
    const rates = [load.readsPerSecond, load.writesPerSecond].map(formatCount)
    return { weight: totalRate(load), cells: [...rates, users.join(', ') || '-'] }
  })
  const notes = [
    rows.length === 0
      ? 'No read or write was sampled in the last ten seconds.'
      : 'Rates are estimates from samples of the last ten seconds.',
  ]
  if (missingMembers.length > 0) {
    const why = 'unreachable, too slow, or in an unfinished upgrade'
    notes.push(`Requests to ${listed(missingMembers)} are not counted (${why}).`)
  }
  return { title: 'Busiest', columns: ['Reads/s', 'Writes/s', 'Users'], rows, notes }
}

function rowsOf<Figures>(
  ranking: { prefixes: readonly (Name & NoInfer<Figures>)[]; other: Figures; total: Figures },
  describe: (figures: Figures) => { weight: number; cells: readonly string[] },
): readonly UsageRow[] {
  const totalWeight = describe(ranking.total).weight
  const row = (name: string, figures: Figures, target?: UsageRow['target']): UsageRow[] => {
    const { weight, cells } = describe(figures)
    return weight === 0 ? [] : [{ name, target, share: weight / totalWeight, cells }]
  }
  const named = ranking.prefixes.flatMap((one) => {
    const bytes = bytesOf(one.prefix, one.prefixBase64)
    const text = escapeKey(bytes)
    const shown = SESSION_START.exec(text)?.[0] ?? text
    return row(one.isKey && shown === text ? text : `${shown}*`, one, { bytes, isKey: one.isKey })
  })
  return [...named, ...row('(other)', ranking.other), ...row('(total)', ranking.total)]
}

function totalRate(rates: Rates): number {
  return rates.readsPerSecond + rates.writesPerSecond
}
