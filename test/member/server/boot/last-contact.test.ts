// Tests the time since the last leader contact, which a member without a leader reports.

import { mkdir, mkdtemp, rm, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { LastContact } from '../../../../member/src/server/boot/last-contact.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

test('the age counts from the last write of the log, and later from the last leader', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-age-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const clock = new ManualTimers()
  const contact = new LastContact(clock)
  await contact.readLog(directory)
  expect(contact.ageSeconds).toBeUndefined()

  await mkdir(join(directory, 'wal'))
  for (const [name, ageMs] of Object.entries({ '1.wal': 900_500, '2.wal': 60_500, '3.tmp': 0 })) {
    const [file, at] = [join(directory, 'wal', name), new Date(clock.wallMs() - ageMs)]
    await writeFile(file, '')
    await utimes(file, at, at)
  }
  await contact.readLog(directory)
  contact.update({ hasLeader: false })
  expect(contact.ageSeconds).toBe(60)

  contact.update({ hasLeader: true })
  clock.advance(5000)
  expect(contact.ageSeconds).toBeUndefined()
  for (const expected of [2, 4]) {
    contact.update({ hasLeader: false })
    clock.advance(2000)
    expect(contact.ageSeconds).toBe(expected)
  }
})
