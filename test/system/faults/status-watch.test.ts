// Shows that the status monitor of the scenarios can fail, with one violating example for each
// rule.

import { expect, test } from 'vitest'
import { type MemberStatus, StatusRecord } from './support/status-watch.ts'

const SEEN = {
  clusterId: 'c',
  memberId: 'a1',
  incarnation: 1,
  membershipEpoch: 3,
  members: [{ id: 'a1', role: 'voter' }],
  term: 5,
  lastLogTerm: 5,
  lastIndex: 40,
  persistedIndex: 40,
  committed: 40,
  revision: 9,
  ready: true,
}

/**
 * Returns the violations in a sequence of n1's statuses, each given as a pid and its differences
 * from SEEN.
 */
function violations(...seen: readonly (readonly [number, Partial<MemberStatus>])[]): string[] {
  const record = new StatusRecord()
  for (const [pid, differs] of seen) {
    record.add('n1', pid, { ...SEEN, ...differs } as unknown as MemberStatus)
  }
  record.finish()
  return record.violations
}

test('a term that falls across a restart is detected, even after a status without a term', () => {
  const silent = { term: undefined, committed: undefined, revision: undefined } as object
  expect(violations([1, {}], [2, silent], [2, { term: 4 }])).toEqual(['n1: term 5 -> 4'])
})

test('a term that may not have reached the disk may be lost only with its process', () => {
  const unflushed = { term: 6, lastLogTerm: 6, lastIndex: 41 }
  expect(violations([1, {}], [1, unflushed], [2, {}])).toEqual([])
  expect(violations([1, {}], [1, { term: 6 }], [2, {}])).toEqual([])
  expect(violations([1, { term: 6 }], [1, {}])).toEqual(['n1: term 6 -> 5'])
})

test('revision and commit index may start lower after a restart, until the member is ready', () => {
  const lower = { committed: 30, revision: 7 }
  expect(violations([1, {}], [2, { ...lower, ready: false }], [2, {}])).toEqual([])
  expect(violations([1, {}], [2, lower])).toEqual(['n1: committed 40 -> 30', 'n1: revision 9 -> 7'])
  expect(violations([1, {}], [1, { ...lower, ready: false }])).toHaveLength(2)
})

test('a disk that replaces a lost one starts from zero under a new ID', () => {
  const blank = { memberId: 'a2', incarnation: 2, term: 0, committed: 0, revision: 0 }
  expect(violations([1, {}], [2, blank])).toEqual([])
})

const at = (epoch: number): Partial<MemberStatus> => ({ configFile: { epoch } })

test('the epoch of a configuration file must not fall within one process', () => {
  expect(violations([1, at(7)], [1, at(6)])).toEqual(['n1 1: epoch of its file 7 -> 6'])
})

test("an acknowledged membership change that is missing from its epoch's membership is detected", () => {
  const record = new StatusRecord()
  const change = { epoch: 3, what: 'b1 added', holds: (of: readonly string[]) => of.includes('b1') }
  record.acknowledge(change)
  record.add('n1', 1, SEEN as unknown as MemberStatus)
  record.finish()
  expect(record.violations.join()).toContain('acknowledged at epoch 3, not so: b1 added')
})
