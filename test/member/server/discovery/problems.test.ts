// The warning of two clusters tells a person to move data away, so old reports must not cause it.

import { expect, test } from 'vitest'
import { problemsOf } from '../../../../member/src/server/discovery/problems.ts'
import type { Contact, Report } from '../../../../member/src/server/discovery/report.ts'

const client = (id: string, cluster: string, predecessors: readonly string[] = []) =>
  ({ id, version: 1, name: id, program: id, phase: 'running', cluster, predecessors }) as Report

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
