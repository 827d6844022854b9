// The rows about `spec.raft` for crd.process.test.ts, which test every limit from both sides.

type Json = Readonly<Record<string, unknown>>

export const RAFT_ACCEPTED: readonly (readonly [string, Json])[] = [
  [
    'slow timing',
    { raft: { heartbeatInterval: '500ms', electionTimeout: '5s', snapshotLogSize: '1Gi' } },
  ],
  ['election timeout at exactly five heartbeats', { raft: { electionTimeout: '500ms' } }],
  ['the shortest times', { raft: { heartbeatInterval: '10ms', electionTimeout: '50ms' } }],
  ['the longest times', { raft: { heartbeatInterval: '10s', electionTimeout: '50s' } }],
  ['the longest in ms', { raft: { heartbeatInterval: '10000ms', electionTimeout: '50000ms' } }],
  ['seconds and ms', { raft: { heartbeatInterval: '1s', electionTimeout: '5000ms' } }],
]

export const RAFT_REFUSED: readonly (readonly [string, Json, RegExp])[] = [
  ['a heartbeat that is too short', { raft: { heartbeatInterval: '9ms' } }, /must be 10ms to 10s/],
  [
    'a heartbeat that is too long',
    { raft: { heartbeatInterval: '10001ms', electionTimeout: '50s' } },
    /must be 10ms to 10s/,
  ],
  ['a heartbeat of no time', { raft: { heartbeatInterval: '0s' } }, /must be 10ms to 10s/],
  ['a heartbeat in minutes', { raft: { heartbeatInterval: '1m' } }, /heartbeatInterval/],
  [
    'an election timeout below five heartbeats',
    { raft: { electionTimeout: '499ms' } },
    /at least 5 times heartbeatInterval/,
  ],
  [
    'an election timeout of few seconds and many heartbeats',
    { raft: { heartbeatInterval: '1s', electionTimeout: '4999ms' } },
    /at least 5 times heartbeatInterval/,
  ],
  ['an election timeout that is too long', { raft: { electionTimeout: '51s' } }, /at most 50s/],
  [
    'an election timeout that is a little too long',
    { raft: { electionTimeout: '50001ms' } },
    /at most 50s/,
  ],
  ['a snapshot for every entry', { raft: { snapshotLogSize: '1Ki' } }, /from 64Ki to 64Gi/],
]
