// V8 does not promise to survive a flag that changes while it runs. Those of a member must not harm what has run before.

import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'

const SETTINGS = new URL('../../lib/exit-collection.ts', import.meta.url).href

/** With `--no-regexp-tier-up` among the flags this ends with SIGSEGV. */
const PROGRAM = `
const { tuneV8 } = await import(${JSON.stringify(SETTINGS)})
const patterns = [/^(a|b)+(c)?(d)?$/, /([a-z]+)-([0-9]+)/g, /[^a-z]+/gu]
const uses = [(r, s) => r.exec(s), (r, s) => s.replace(r, 'x'), (r, s) => s.replace(r, () => 'x'), (r, s) => s.split(r)]
const texts = ['abc', 'ab-12 cd-3', '/€/x/', 'a'.repeat(2000)]
const cases = uses.flatMap((use) => texts.map((text) => (pattern) => use(pattern, text)))
const later = []
for (const { source, flags } of patterns)
  for (const first of cases)
    for (const second of cases) {
      const pattern = new RegExp(source + '(?:' + later.length + '){0}', flags)
      first(pattern)
      later.push(() => second(pattern))
    }
tuneV8()
for (const use of [...later, ...later]) use()
`

test('regular expressions that have run before the settings go on working', () => {
  const ended = spawnSync(process.execPath, ['--input-type=module', '-e', PROGRAM], {
    encoding: 'utf8',
  })
  expect([ended.signal, ended.status, ended.stderr]).toEqual([null, 0, ''])
})
