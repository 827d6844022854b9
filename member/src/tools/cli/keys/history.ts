// `raftbase history` prints a page of a key's versions. The table shows the beginning of each value
// with control characters escaped, and the JSON has the whole values.

import { integerIn } from '../../../config/setting-values.ts'
import { bytesOf } from '../../../server/display/bytes.ts'
import { formatBytes } from '../../../server/display/format.ts'
import { changeOf, compactionNote } from '../../../server/display/reports.ts'
import type { KeyHistory, KeyVersion } from '../../../wire/rest-contract.ts'
import { CommandError, runClientCommand } from '../client/command.ts'
import type { Command } from '../command.ts'
import { displayValue } from './key-text.ts'
import { readKey, readNewRoute } from './keys.ts'
import { renderTable } from '../output/table.ts'

const HEADINGS = ['REVISION', 'TIME', 'USER', 'CHANGE', 'SIZE', 'VALUE']
const VALUE_LENGTH_MAX = 60

/** Returns the exit code. */
export function runHistory(command: Command, argv: readonly string[]): Promise<number> {
  return runClientCommand({
    command,
    argv,
    read: (flags) => ({
      key: readKey(flags),
      limit: flags.read('limit', 20, integerIn(1, 1000)),
      revision: flags.read('revision', undefined, integerIn(1, Number.MAX_SAFE_INTEGER)),
    }),
    run: async (cluster, { key, limit, revision }) => {
      const query = `limit=${limit}${revision === undefined ? '' : `&revision=${revision}`}`
      const path = `/v1/history/${encodeURIComponent(key)}?${query}`
      const page = (await readNewRoute(cluster, path)) as KeyHistory
      if (page.versions.length === 0) throw noVersions(page, revision)
      return { json: { key, ...page }, text: render(page) }
    },
  })
}

function noVersions({ compactRevision }: KeyHistory, revision: number | undefined): CommandError {
  const until = revision === undefined ? '' : ` up to revision ${revision}`
  const cut =
    compactRevision === 0 ? '' : `; history is compacted up to revision ${compactRevision}`
  return new CommandError(`the key has no versions${until}${cut}`, 'NOT_FOUND')
}

function render(page: KeyHistory): string {
  const notes = [
    page.versions.some(({ time }) => time === undefined)
      ? 'Time and user are not known before feature level 2 or before a compaction.'
      : undefined,
    page.next === undefined
      ? compactionNote(page)
      : `There are older versions: continue with --revision ${page.next}`,
  ]
  const lines = notes.filter((note) => note !== undefined).map((note) => `${note}\n`)
  const hasDeadlines = page.versions.some(({ expiresAt }) => expiresAt !== undefined)
  const row = (cells: readonly string[], deadline = '-') =>
    hasDeadlines ? cells.toSpliced(-1, 0, deadline) : cells
  const rows = page.versions.map((version) => row(cellsOf(version), version.expiresAt))
  return renderTable(row(HEADINGS, 'EXPIRES'), rows) + lines.join('')
}

function cellsOf(version: KeyVersion): readonly string[] {
  const { revision, type, time = '-', user = '-', value, valueBase64 } = version
  const about = [String(revision), time, user, changeOf(version)]
  if (type === 'delete') return [...about, '-', '']
  const text = displayValue(version)
  const beginning = text.slice(0, VALUE_LENGTH_MAX).toWellFormed()
  const size = formatBytes(bytesOf(value, valueBase64).length)
  return [...about, size, text.length > VALUE_LENGTH_MAX ? `${beginning}…` : text]
}
