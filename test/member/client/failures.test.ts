// Tests how a refused request is reported to a program: with a code, and not in etcd's words.

import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../lib/errors.ts'
import { errorOf } from '../../../member/src/client/failures.ts'
import { failureStatus, refusalStatus } from '../../../member/src/server/etcd-api/error-map.ts'
import type { Status } from '../../../member/src/net/grpc/status.ts'

const failed = (code: 'NO_LEADER' | 'TIMEOUT' | 'OUTCOME_UNKNOWN' | 'OVERLOADED'): Status =>
  failureStatus(new RaftbaseError(code, 'x'))!

test.each<[Status, string, string]>([
  [failed('NO_LEADER'), 'NO_LEADER', 'the members have no leader: a majority has to be up'],
  [failed('TIMEOUT'), 'TIMEOUT', 'no answer came in time'],
  [failed('OUTCOME_UNKNOWN'), 'OUTCOME_UNKNOWN', 'no answer came in time'],
  [failed('OVERLOADED'), 'OVERLOADED', 'the member is overloaded: retry later'],
  [refusalStatus('noSpace'), 'NO_SPACE', 'delete keys that are not needed, or raise'],
  [refusalStatus('compacted'), 'REVISION_COMPACTED', 'the revision has been compacted'],
  [refusalStatus('leaseNotFound'), 'NOT_FOUND', 'the lease does not exist'],
  [refusalStatus('keyNotProvided'), 'INVALID_ARGUMENT', 'key is not provided'],
])('%j is %s: %s', (status, code, words) => {
  const error = errorOf({ status })
  expect([error.code, error.message]).toEqual([code, expect.stringContaining(words)])
  expect(error.message).not.toContain('etcdserver')
})

test.each(['keyNotFound', 'leaseExists', 'tooManyOps'] as const)(
  "the error for a member's refusal %s has that reason, also if a hint replaces its message",
  (reason) => {
    const error = errorOf({ status: { ...refusalStatus(reason), hint: 'other words' } })
    expect(error).toMatchObject({ message: 'other words', details: { reason } })
  },
)
