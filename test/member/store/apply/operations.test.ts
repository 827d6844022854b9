// The rules of each replicated operation as they were released, observed through the state machine.
// A member of an older version applies these rules, so a released row here must never change.

import { describe, expect, test } from 'vitest'
import {
  decodeRequest,
  encodeRequest,
  FEATURE_LEVEL,
  type RequestBody,
} from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import type { AuthChange } from '../../../../member/src/store/auth/auth-store.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const NO_URLS = { peerUrls: [], clientUrls: [], apiUrls: [] }
const MEMBER = { id: ID, name: 'n1', version: '0.3.0', level: FEATURE_LEVEL, ...NO_URLS }
const NO_OTHERS = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false }
const key = Buffer.from('k')
const LEASE = '00000000000000ab'
const PUT = { key, value: key }
const LEASED_PUT = { ...PUT, lease: LEASE }
const NO_BRANCHES = { compares: [], success: [], failure: [] }
const ALARM = { memberId: ID, alarm: 'NOSPACE' } as const

/** In order of their permissions. `writer` may write the keys that the examples name. */
const CALLERS = ['anonymous', 'user', 'writer', 'root'] as const
const BOTH = ['CORRUPT', 'NOSPACE'] as const
const CORRUPT = ['CORRUPT'] as const

type Rule<Body> = readonly [
  example: Body,
  level: number,
  refusedUnder: readonly (typeof BOTH)[number][],
  leastCaller: (typeof CALLERS)[number],
]

const RELEASED: {
  readonly [Type in RequestBody['type']]: readonly Rule<
    Omit<Extract<RequestBody, { type: Type }>, 'type'>
  >[]
} = {
  put: [
    [PUT, 0, BOTH, 'writer'],
    [LEASED_PUT, 1, BOTH, 'writer'],
    [{ ...PUT, ttlMs: 5 }, 3, BOTH, 'writer'],
    [{ ...PUT, deadlineMs: 5 }, 3, BOTH, 'writer'],
  ],
  touch: [[{ key, ttlMs: 5 }, 3, CORRUPT, 'writer']],
  // An increment returns the value, which `writer` may not read.
  increment: [[{ key: Buffer.from('k2'), by: 1, ttlMs: 0 }, 3, BOTH, 'root']],
  // Its writes follow their own rows.
  batch: [[{ client: ID, session: 0, sequence: 0, oldestAwaited: 0, writes: [] }, 4, [], 'user']],
  expire: [[{}, 3, CORRUPT, 'anonymous']],
  deleteRange: [[{ key }, 0, CORRUPT, 'writer']],
  txn: [
    [{ ...NO_BRANCHES, success: [{ type: 'delete', delete: { key } }] }, 0, CORRUPT, 'writer'],
    [{ ...NO_BRANCHES, success: [{ type: 'put', put: PUT }] }, 0, BOTH, 'writer'],
    [{ ...NO_BRANCHES, failure: [{ type: 'put', put: LEASED_PUT }] }, 1, BOTH, 'writer'],
    [{ ...NO_BRANCHES, failure: [{ type: 'put', put: { ...PUT, ttlMs: 5 } }] }, 3, BOTH, 'writer'],
  ],
  compaction: [[{ revision: 1 }, 0, CORRUPT, 'root']],
  memberAttributes: [[MEMBER, 0, [], 'anonymous']],
  finalize: [[{ level: 1, epoch: undefined }, 0, [], 'root']],
  leaseGrant: [[{ id: '00000000000000cd', ttlSeconds: 5 }, 1, BOTH, 'user']],
  leaseRevoke: [[{ id: LEASE }, 1, CORRUPT, 'writer']],
  alarm: [
    [{ ...ALARM, action: 'raise' }, 1, [], 'root'],
    [{ ...ALARM, action: 'end' }, 1, [], 'root'],
    // Its outcome is always the refusal of the write that it stands for.
    [{ ...ALARM, action: 'refuseWrite' }, 1, ['NOSPACE'], 'user'],
  ],
  auth: [[{ change: { action: 'addRole', role: 'new' } }, 1, [], 'root']],
  login: [
    [{ digest: new Uint8Array(32), ttlSeconds: 5 }, 1, [], 'user'],
    [{ digest: new Uint8Array(32), ttlSeconds: 5, tokenIndex: 1 }, 5, [], 'user'],
  ],
  tokens: [[{ renewed: [1], expired: [2] }, 5, [], 'root']],
  raiseRevision: [[{ revision: 9 }, 1, CORRUPT, 'root']],
  trimHistory: [[{ prefix: key, revision: 1 }, 2, CORRUPT, 'writer']],
}

function apply(machine: StateMachine, request: RequestBody, user = 'root'): string {
  const caller = user === 'anonymous' ? undefined : { user, revision: machine.auth.revision }
  const data = encodeRequest({ origin: ID, sequence: 1, caller, request })
  const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
  return outcome.type === 'refused' ? outcome.reason : 'applied'
}

/** Returns a state with a leased key and authentication on. */
function prepared(): StateMachine {
  const machine = new StateMachine({ members: [MEMBER], confState: { voters: [ID], ...NO_OTHERS } })
  const permission = { type: 'write', key, rangeEnd: Buffer.from('l') } as const
  const changes = CALLERS.slice(1).flatMap((user): AuthChange[] => [
    { action: 'addUser', user, passwordHash: key, hasNoPassword: false },
    { action: 'addRole', role: user },
    { action: 'grantRole', user, role: user },
  ])
  changes.push({ action: 'grantPermission', role: 'writer', permission }, { action: 'enable' })
  const requests: RequestBody[] = [
    { type: 'finalize', level: FEATURE_LEVEL, epoch: undefined },
    { type: 'leaseGrant', id: LEASE, ttlSeconds: 5 },
    { type: 'put', ...LEASED_PUT },
    ...changes.map((change) => ({ type: 'auth', change }) as const),
  ]
  for (const request of requests) expect(apply(machine, request)).toBe('applied')
  return machine
}

const CASES = Object.entries(RELEASED).flatMap(([type, rules]) =>
  rules.map(([example, level, refusedUnder, leastCaller], i) => {
    const request = { type, ...example } as RequestBody
    return { name: `${type} ${i + 1}`, request, level, refusedUnder, leastCaller }
  }),
)

describe.each(CASES)('$name', ({ request, level, refusedUnder, leastCaller }) => {
  test(`is written to the log with feature level ${level}`, () => {
    expect(decodeRequest(encodeRequest({ origin: ID, sequence: 1, request })).level).toBe(level)
  })

  test(`is refused under the alarms [${refusedUnder.join()}]`, () => {
    const refusing = BOTH.filter((alarm) => {
      const machine = prepared()
      apply(machine, { type: 'alarm', action: 'raise', memberId: ID, alarm })
      return apply(machine, request) === (alarm === 'CORRUPT' ? 'corrupt' : 'spaceAlarm')
    })
    expect(refusing).toEqual(refusedUnder)
  })

  test(`needs at least the permissions of ${leastCaller}`, () => {
    const permitted = CALLERS.filter(
      (user) => !['userEmpty', 'permissionDenied'].includes(apply(prepared(), request, user)),
    )
    expect(permitted).toEqual(CALLERS.slice(CALLERS.indexOf(leastCaller)))
  })
})
