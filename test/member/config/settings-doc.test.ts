// docs/configuration.md lists exactly the settings there are. UPDATE_GOLDEN=1 rewrites its table.

import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { SETTING_ROWS, type Setting } from '../../../member/src/config/settings.ts'

const PATH = new URL('../../../docs/configuration.md', import.meta.url)
const TABLE = /(?<=\| Flag and aliases .*\n\| --- .*\n)(\|.*\n)+/

/**
 * An `accepted` text longer than this is not repeated. The row refers to the earlier setting that
 * has the same text.
 */
const REPEATED_FROM = 40

function row(setting: Setting, position: number): string {
  const { name, aliases, fallback, accepted, help } = setting
  const before = SETTING_ROWS.slice(0, position).find((other) => other.accepted === accepted)
  const isRepeated = before !== undefined && accepted.length > REPEATED_FROM
  const cells = [
    [name, ...aliases].map((flag) => `\`-${flag}\``).join(', '),
    ...[fallback ?? '', isRepeated ? `as -${before.name}` : accepted, help].map((text) =>
      text.replaceAll('<', '\\<').replace('true or false', 'boolean'),
    ),
  ]
  return `| ${cells.join(' | ')} |\n`
}

test('the table of docs/configuration.md is the table of settings', () => {
  const table = SETTING_ROWS.map((setting, position) => row(setting, position)).join('')
  const text = readFileSync(PATH, 'utf8')
  if (process.env['UPDATE_GOLDEN'] === '1')
    writeFileSync(
      PATH,
      text.replace(TABLE, () => table),
    )
  expect(readFileSync(PATH, 'utf8').match(TABLE)?.[0]).toBe(table)
})

test('docs/configuration.md names the settings that take effect immediately', () => {
  const sentence =
    /^\* These settings take effect immediately: (.*?)\.\s/ms.exec(
      readFileSync(PATH, 'utf8'),
    )?.[1] ?? ''
  const documented = [...sentence.matchAll(/`-([a-z-]+)`/g)].map(([, name]) => name)
  const dynamic = SETTING_ROWS.filter(({ isDynamic }) => isDynamic === true)
  expect(documented).toEqual(dynamic.map(({ name }) => name))
})
