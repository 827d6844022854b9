// Tests the warnings that an instance derives from the reports of others.

import { expect, test } from 'vitest'
import { problemsOf } from '../../../../member/src/server/discovery/problems.ts'
import type { Contact, Report } from '../../../../member/src/server/discovery/report.ts'

const client = (id: string, cluster: string, predecessors: readonly string[] = []) =>
  ({ id, version: 1, name: id, program: id, phase: 'running', cluster, predecessors }) as Report

// This warning tells a person to move data away, so old reports must not cause it.
test.each([
  ['its own earlier report', client('a', 'other'), false],
  ['a client that has yet to follow the recovery', client('b', 'old'), false],
  ['a client of another cluster', client('b', 'other'), true],
])('an instance that sees %s warns of two clusters only if there are two', (_, report, warns) => {
  const self = client('a', 'new', ['old'])
  const contacts = [{ address: '10.0.0.1:2379', isListed: true, report } as Contact]
  const seen = { contacts, unresolved: [], isSurveyed: true, names: ['app:2379'] }
  const problems = problemsOf({ ...seen, self, cluster: self.cluster })
  expect(problems.some(({ kind }) => kind === 'twoClusters')).toBe(warns)
})

test('an instance names the other one that cannot read the archive', () => {
  const self = { id: 'a', program: 'app-2', phase: 'running' } as Report
  const archiveWait = { reason: 'unreachable', message: 'the key is wrong' }
  const report = { ...self, id: 'b', program: 'app-0', archiveWait }
  const contacts = [{ address: '10.0.0.1:2379', isListed: true, report } as Contact]
  const seen = { contacts, unresolved: [], isSurveyed: true, names: ['app:2379'] }
  const messagesOf = (own: Report) =>
    problemsOf({ ...seen, self: own, cluster: undefined }).map(({ message }) => message)
  expect(messagesOf(self)).toEqual(['app-0 reports: the key is wrong'])
  expect(messagesOf({ ...self, archiveWait })).toEqual(['the key is wrong'])
})
