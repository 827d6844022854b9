// Tests the messages for refusals by a member and for invalid files. Each gives the cause and the
// remedy in the user's terms.

import { describe, expect, test } from 'vitest'
import {
  describeRefusal,
  type KnownNodes,
} from '../../../../member/src/client/rest-client/refusals.ts'
import { kindOf } from '../../../../member/src/server/backup/snapshot-kind.ts'

const NODES: KnownNodes = [
  { id: 'a'.repeat(16), name: 'n1', status: 'follower' },
  { id: 'b'.repeat(16), name: 'n2', status: 'unreachable' },
  { id: 'c'.repeat(16), name: 'n3', status: 'unreachable' },
]
const N2 = 'b'.repeat(16)

describe('a refusal says what it means and what to do', () => {
  test.each<[string, object, string]>([
    [
      'NO_LEADER',
      { detail: 'there is no leader' },
      'there is no leader, and n2 and n3 cannot be reached: start enough of them; if they are lost for good, make a new cluster of what is left ("raftbase help snapshot restore")',
    ],
    [
      'NO_LEADER',
      { detail: 'no other voter can take over', instead: 'promote a learner first' },
      'no other voter can take over; promote a learner first',
    ],
    [
      'NOT_LEADER',
      { leader: N2, leaderApiUrls: ['http://10.0.0.2:8080'] },
      'only the leader does this: n2, at http://10.0.0.2:8080, cannot be reached from here',
    ],
    [
      'NOT_READY',
      { member: N2, match: 0, lastIndex: 9 },
      'n2 has not received any log entries yet: start it, then retry with --wait',
    ],
    [
      'MEMBERSHIP_CONFLICT',
      { epoch: 4, expectedEpoch: 1 },
      'the membership has changed: its epoch is 4, not 1; check "raftbase member list" before you retry',
    ],
    [
      'MEMBERSHIP_UNSAFE',
      { voters: 2, answering: 1, silent: [N2], instead: 'bring n2 back first' },
      'only 1 of 2 voters would be reachable, which is not a majority; bring n2 back first',
    ],
    [
      'INVALID_ARGUMENT',
      { field: 'peerUrls', accepted: 'URLs that are not those of n1' },
      '-peer-urls has to be URLs that are not those of n1',
    ],
    [
      'SNAPSHOT_CORRUPT',
      { detail: 'snapshot is truncated', file: '/b.snap', offset: 500 },
      '/b.snap is damaged (snapshot is truncated at byte 500): copy it again, byte for byte',
    ],
    [
      'NOT_FOUND',
      { detail: 'x', path: '/none/b.snap.0.part', file: '/none/b.snap', systemCode: 'ENOENT' },
      '/none/b.snap cannot be written: its directory does not exist',
    ],
    [
      'CERTIFICATE_REFUSED',
      { detail: 'it has expired (CN=ada)', reason: 'expired', got: 'CN=ada' },
      'it has expired (CN=ada)',
    ],
    [
      'TIMEOUT',
      { detail: 'no answer in time', outcome: 'notApplied', status: 504 },
      'no answer in time',
    ],
  ])('%s %j', (code, details, sentence) => {
    expect(describeRefusal({ code, detail: 'why not', ...details }, NODES)).toBe(sentence)
  })
})

test.each([
  ['nothing', Buffer.alloc(0), 'is empty'],
  [
    'a compressed one',
    Buffer.from('1f8b0800', 'hex'),
    'is compressed: unpack it with gunzip first',
  ],
  [
    'one of etcd on s390x',
    Buffer.from(`${'00'.repeat(16)}ed0cdaed`, 'hex'),
    'is from etcd on a big-endian machine: start etcd there and use "raftbase migrate"',
  ],
  [
    'what a download without --fail leaves',
    Buffer.from('{"code":"NO_LEADER"}\n'),
    'is not a snapshot but text, perhaps a server\'s error response: {"code":"NO_LEADER"}',
  ],
  ['any other file', Buffer.from('hello'), 'is not a raftbase snapshot'],
])('%s in place of a snapshot is identified', (_, head, kind) => {
  expect(kindOf(head)).toBe(kind)
})
