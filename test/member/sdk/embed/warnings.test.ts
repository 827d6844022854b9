// Tests which states and log lines of a member become warnings for its program.

import { expect, onTestFinished, test, vi } from 'vitest'
import { systemClock } from '../../../../lib/clock.ts'
import { LOG_EVENTS } from '../../../../lib/telemetry/log-events.ts'
import { configOf } from '../../../../member/src/sdk/embed/member-settings.ts'
import type { MemberSettings } from '../../../../member/src/sdk/embed/settings.gen.ts'
import { logLine, warnOfLine } from '../../../../member/src/sdk/embed/unmanaged/log-warnings.ts'
import { StateWarnings } from '../../../../member/src/sdk/embed/unmanaged/state-warnings.ts'
import { warningsTo, withoutRepeats } from '../../../../member/src/sdk/warnings.ts'
import { ProblemLog } from '../../../../member/src/server/discovery/problems.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'

function scene(settings: MemberSettings = {}) {
  const messages: string[] = []
  const write = (_fields: object, message: string): void => void messages.push(message)
  const warn = warningsTo({ debug: write, info: write, warn: write, error: write })
  const warnings = new StateWarnings(configOf(settings), 'production', warn)
  return { messages, warn, warnings, status: new MemoryMemberNode().status() }
}

test.each([
  [{}, false, []],
  [{ clientUrl: 'http://10.0.0.1:1' }, false, ['clientUrl (port 1 of 10.0.0.1)']],
  [{ clientUrl: 'http://10.0.0.1:1' }, true, []],
  [{ apiAddr: '0.0.0.0:1', autoTls: true }, false, ['apiAddr']],
  [{ peerUrl: 'http://10.0.0.1:1' }, true, ['peerUrl']],
])('%j with users %s leaves open: %j', (settings, hasUsers, open) => {
  const { messages, warnings, status } = scene(settings)
  warnings.changed({ status, isReady: false, hasUsers: false })
  warnings.changed({ status, isReady: true, hasUsers })
  expect(messages).toEqual(open.map((text) => expect.stringContaining(text)))
})

test.each([
  ['no majority', 15, { leader: undefined }],
  ['unreachable', 30, {}],
])('"%s" is reported once for each outage, after %i seconds in a row', (text, seconds, fields) => {
  const { messages, warnings, status } = scene()
  const peers = [{ ...status.peers[0]!, connected: false, problem: 'refused' }]
  const outage = (count: number): void => {
    for (let i = 0; i < count; i++) warnings.tick({ ...status, ...fields, peers })
    warnings.tick(status)
  }
  for (const count of [seconds - 1, seconds - 1]) outage(count)
  expect(messages).toEqual([])
  for (const count of [3 * seconds, seconds]) outage(count)
  expect(messages).toEqual([expect.stringContaining(text), messages[0]])
  expect(messages[0]).toMatch(/n2 \(.*refused\).*RAFTBASE_DISCOVER/)
})

test('alarms, errors and lines with a cure are reported, and other lines are not', () => {
  const { messages, warn, warnings, status } = scene()
  for (let i = 0; i < 2; i++)
    warnings.changed({ status: { ...status, alarms: ['CORRUPT'] }, isReady: true, hasUsers: false })
  for (const line of [
    { level: 'warn', msg: 'peer lost' },
    { level: 'warn', msg: 'full', cure: 'raise -quota-backend-bytes' },
    { level: 'error', msg: 'call failed', err: { message: 'why' } },
  ])
    warnOfLine(JSON.stringify(line), warn)
  const expected = ['different data', 'raise quotaBackendBytes', 'call failed (why)']
  expect(messages).toEqual(expected.map((text) => expect.stringContaining(text)))
})

test.each([
  [{ level: 'error', msg: 'call failed' }, 'RAFTBASE_MEMBER_PROBLEM'],
  [{ level: 'warn', msg: LOG_EVENTS.diskFull }, 'RAFTBASE_DISK_FULL'],
  [{ level: 'warn', msg: LOG_EVENTS.memberSlow }, 'RAFTBASE_MEMBER_SLOW'],
])('%j has the code %s with and without a logger', (line, code) => {
  const emitted = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => emitted.mockRestore())
  const logged: object[] = []
  const write = (fields: object): void => void logged.push(fields)
  const logger = { debug: write, info: write, warn: write, error: write }
  logLine(logger, JSON.stringify(line))
  for (const to of [logger, undefined]) warnOfLine(JSON.stringify(line), warningsTo(to))
  expect([...logged, emitted.mock.calls[0]![1]]).toMatchObject([{ code }, { code }, { code }])
})

test('a recurring failure is reported again after ten minutes without it', () => {
  let minute = 0
  const reported: number[] = []
  const clock = { ...systemClock, monotonicMs: () => 60_000 * minute }
  const warn = withoutRepeats(() => reported.push(minute), clock)
  for (minute of [0, 9, 18, 29, 30]) warn('watchRefused', '')
  expect(reported).toEqual([0, 29])
})

test("an error of the archiver has the archive's code", () => {
  const fields: object[] = []
  const line = JSON.stringify({ level: 'error', msg: 'files are lost', topic: 'archive' })
  warnOfLine(line, warningsTo({ warn: (one) => void fields.push(one) }))
  expect(fields).toEqual([{ code: 'RAFTBASE_ARCHIVE_PROBLEM' }])
})

test('discovery reports a second outage as it did the first', () => {
  let second = 0
  const reported: number[] = []
  const clock = { ...systemClock, monotonicMs: () => 1000 * second }
  const log = new ProblemLog({ clock, warn: () => reported.push(second) })
  const outage = { kind: 'noMajority', afterMs: 10_000, message: '' } as const
  for (; second < 60; second++) log.update(second === 29 ? [] : [outage])
  expect(reported).toEqual([10, 40])
})
