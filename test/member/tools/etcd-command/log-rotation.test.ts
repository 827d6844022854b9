// A log file is rotated at its size, and only its own backups are deleted.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openRotating } from '../../../../member/src/tools/etcd-command/log-rotation.ts'

test.each([
  { backupsMax: 2, ageMsMax: Infinity },
  { backupsMax: Infinity, ageMsMax: 2500 },
])('rotation keeps the newest backups with %o', (limits) => {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-rotation-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'e-other.log'), 'other')
  let second = 0
  const clock = { wallMs: () => second * 1000, monotonicMs: () => 0 }
  const write = openRotating(join(folder, 'e.log'), { bytesMax: 2, ...limits }, clock)
  for (; second < 7; second++) write(Buffer.from(String(second)))
  const files = readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), 'utf8')])
  expect(Object.fromEntries(files)).toEqual({
    'e-1970-01-01T00-00-04.000.log': '23',
    'e-1970-01-01T00-00-06.000.log': '45',
    'e-other.log': 'other',
    'e.log': '6',
  })
})
