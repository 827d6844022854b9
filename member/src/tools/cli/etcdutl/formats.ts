// Renders the status of a snapshot in the output formats of etcdutl 3.7, which scripts parse.
// etcdutl lists protobuf as a format too, but refuses it for this command.

import type { SnapshotStatus } from '../../../server/backup/etcd/status.ts'

const TITLES = ['HASH', 'REVISION', 'TOTAL KEYS', 'TOTAL SIZE', 'VERSION'] as const
const UNITS = ['B', 'kB', 'MB', 'GB', 'TB'] as const

export const FORMATS: ReadonlyMap<string, (status: SnapshotStatus) => string> = new Map([
  ['simple', (status: SnapshotStatus) => cellsOf(status).join(', ')],
  ['json', (status: SnapshotStatus) => JSON.stringify(status)],
  ['table', table],
  ['fields', fields],
])

function fields({ hash, revision, totalKey, totalSize, version }: SnapshotStatus): string {
  const named = {
    Hash: hash,
    Revision: revision,
    Keys: totalKey,
    Size: totalSize,
    Version: version,
  }
  return Object.entries(named)
    .map(([name, value]) => `"${name}" : ${value}`)
    .join('\n')
}

function table(status: SnapshotStatus): string {
  const columns = cellsOf(status).map((cell, position) => {
    const title = TITLES[position]!
    const width = Math.max(title.length, cell.length)
    const centered = title.padStart(Math.floor((width + title.length) / 2)).padEnd(width)
    return {
      rule: '─'.repeat(width + 2),
      title: ` ${centered} `,
      cell: ` ${cell.padStart(width)} `,
    }
  })
  const row = (part: 'rule' | 'title' | 'cell', borders: string): string =>
    `${borders[0]}${columns.map((column) => column[part]).join(borders[1])}${borders[2]}`
  return [
    row('rule', '┌┬┐'),
    row('title', '│││'),
    row('rule', '├┼┤'),
    row('cell', '│││'),
    row('rule', '└┴┘'),
  ].join('\n')
}

function cellsOf({ hash, revision, totalKey, totalSize, version }: SnapshotStatus): string[] {
  return [hash.toString(16), String(revision), String(totalKey), sizeText(totalSize), version]
}

/** etcdutl rounds to tenths first. From 10 on it rounds again, with ties going to the even number. */
function sizeText(bytes: number): string {
  const exponent = Math.floor(Math.log10(bytes) / 3)
  const tenths = Math.round((bytes / 1000 ** exponent) * 10)
  const whole = Math.round(tenths / 10) - Number(tenths % 20 === 5)
  return `${tenths < 100 ? (tenths / 10).toFixed(1) : whole} ${UNITS[exponent]}`
}
