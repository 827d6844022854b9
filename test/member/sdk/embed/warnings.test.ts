// Tests which states and log lines of a member become warnings for its program.

import { expect, test } from 'vitest'
import { configOf } from '../../../../member/src/sdk/embed/member-settings.ts'
import type { MemberSettings } from '../../../../member/src/sdk/embed/settings.gen.ts'
import { warnOfLine } from '../../../../member/src/sdk/embed/unmanaged/log-warnings.ts'
import { StateWarnings } from '../../../../member/src/sdk/embed/unmanaged/state-warnings.ts'
import { warner } from '../../../../member/src/sdk/warnings.ts'
import { MemoryMemberNode } from '../../../support/memory-member-node.ts'

function scene(settings: MemberSettings = {}) {
  const messages: string[] = []
  const write = (_fields: object, message: string): void => void messages.push(message)
  const warn = warner({ debug: write, info: write, warn: write, error: write })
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
])('"%s" is reported once, after %i seconds in a row', (text, seconds, fields) => {
  const { messages, warnings, status } = scene()
  const peers = [{ ...status.peers[0]!, connected: false, problem: 'refused' }]
  const outage = (count: number): void => {
    for (let i = 0; i < count; i++) warnings.tick({ ...status, ...fields, peers })
    warnings.tick(status)
  }
  for (const count of [seconds - 1, seconds - 1]) outage(count)
  expect(messages).toEqual([])
  for (const count of [seconds, seconds]) outage(count)
  expect(messages).toEqual([expect.stringContaining(text)])
  expect(messages[0]).toMatch(/n2 \(.*refused\).*RAFTBASE_DISCOVER/)
})

test('alarms, errors and lines with a cure are reported, and other lines are not', () => {
  const { messages, warn, warnings, status } = scene()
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
