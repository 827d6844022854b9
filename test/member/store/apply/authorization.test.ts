// Tests every kind of request against every permission, alarm and feature level: which are refused,
// and that a refusal changes nothing.

import { describe, expect, test } from 'vitest'
import {
  decodeRequest,
  encodeRequest,
  levelOf,
  type RequestBody,
  RequestEncoder,
  requestCost,
} from '../../../../member/src/store/apply/request.ts'
import {
  type Need,
  refusalOfNeed,
  StateMachine,
} from '../../../../member/src/store/apply/state-machine.ts'
import type { AuthChange, Principal } from '../../../../member/src/store/auth/auth-store.ts'
import type { TxnOp, TxnRequest } from '../../../../member/src/store/mvcc/store.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const URLS = { peerUrls: [], clientUrls: [], apiUrls: [] }
const MEMBER = { id: ID, name: 'n1', version: '0.2.0', level: 1, ...URLS }
const NO_OTHERS = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false }
const ROOT: Principal = { user: 'root', revision: 0 }
const APP: Principal = { user: 'app', revision: 0 }
const PASSWORD = { passwordHash: Uint8Array.of(1, 2), hasNoPassword: false }
/**
 * Each key prefix is named after the permission that `app` has on it. Each has a lease with one
 * key.
 */
const AREAS = ['read', 'write', 'both', 'none'] as const
type Area = (typeof AREAS)[number]

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
const leaseOf = (area: Area): string => `${AREAS.indexOf(area) + 1}`.padStart(16, '0')
const pair = (key: string) => ({ key: bytes(key), value: bytes('v') })
const span = (area: Area) => ({ key: bytes(area), rangeEnd: bytes(`${area}~`) })
const put = (key: string, lease = ''): TxnOp => ({ type: 'put', put: { ...pair(key), lease } })
const txn = (parts: Partial<TxnRequest>) =>
  ({ type: 'txn', compares: [], success: [], failure: [], ...parts }) as const
const nested = (parts: Partial<TxnRequest>): TxnOp => ({ type: 'txn', txn: txn(parts) })

/** Returns transactions with `op` in every possible position. */
function everywhere(op: TxnOp): RequestBody[] {
  const harmless = nested({})
  return [op, nested({ success: [op] }), nested({ failure: [harmless, op] })].flatMap((one) => [
    txn({ success: [one, harmless] }),
    txn({ failure: [harmless, one] }),
  ])
}

function apply(
  machine: StateMachine,
  request: RequestBody,
  caller = ROOT,
  quotaBytes = 1e6,
): string {
  const data = encodeRequest({ origin: ID, sequence: 1, caller, quotaBytes, request })
  const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
  return outcome.type === 'refused' ? outcome.reason : 'done'
}

const grant = (type: 'read' | 'write', area: Area): AuthChange => ({
  action: 'grantPermission',
  role: type,
  permission: { type, ...span(area) },
})

function prepared(): StateMachine {
  const machine = new StateMachine({ members: [MEMBER], confState: { voters: [ID], ...NO_OTHERS } })
  const changes: AuthChange[] = [
    { action: 'addUser', user: 'root', ...PASSWORD },
    { action: 'grantRole', user: 'root', role: 'root' },
    { action: 'addUser', user: 'app', ...PASSWORD },
    ...(['read', 'write'] as const).flatMap((role): AuthChange[] => [
      { action: 'addRole', role },
      { action: 'grantRole', user: 'app', role },
      grant(role, role),
      grant(role, 'both'),
    ]),
    { action: 'enable' },
  ]
  const requests: RequestBody[] = [
    { type: 'finalize', level: 1, epoch: undefined },
    ...AREAS.flatMap((area): RequestBody[] => [
      { type: 'leaseGrant', id: leaseOf(area), ttlSeconds: 9 },
      { type: 'put', ...pair(area), lease: leaseOf(area) },
    ]),
    ...changes.map((change) => ({ type: 'auth', change }) as const),
  ]
  expect(new Set(requests.map((request) => apply(machine, request)))).toEqual(new Set(['done']))
  return machine
}

const asPut =
  (more: object) =>
  (area: Area): RequestBody[] => {
    const request = { ...pair(area), ...more }
    return [{ type: 'put', ...request }, ...everywhere({ type: 'put', put: request })]
  }
const asDelete =
  (more: object) =>
  (area: Area): RequestBody[] => {
    const request = { ...span(area), ...more }
    return [{ type: 'deleteRange', ...request }, ...everywhere({ type: 'delete', delete: request })]
  }

test.each<[string, string, (area: Area) => RequestBody[]]>([
  ['a put', 'write both', asPut({})],
  ['a put that returns what it replaces', 'both', asPut({ prevKv: true })],
  ['a delete', 'write both', asDelete({})],
  ['a delete that returns what it removes', 'both', asDelete({ prevKv: true })],
  ['a delete to the end', '', asDelete({ rangeEnd: new Uint8Array(1) })],
  ['a range', 'read both', (area) => everywhere({ type: 'range', range: span(area) })],
  [
    'a guard',
    'read both',
    (area) => {
      const compares = [span('both'), span(area)].map(
        (keys) => ({ ...keys, target: 'version', result: 'equal' }) as const,
      )
      return [txn({ compares }), ...everywhere(nested({ compares }))]
    },
  ],
  [
    'a put on a lease',
    'write both',
    (area) => [
      ...everywhere(put('both 1', leaseOf(area))),
      txn({ success: [put('both 1', leaseOf('both')), put('both 2', leaseOf(area))] }),
    ],
  ],
  ['a lease revocation', 'write both', (area) => [{ type: 'leaseRevoke', id: leaseOf(area) }]],
])('%s is allowed in any position only on these keys: %s (X10)', (_, allowed, requestsOf) => {
  for (const area of AREAS) {
    const machine = prepared()
    const endings = requestsOf(area).map((request) => apply(machine, request, APP))
    const expected = allowed.includes(area) ? 'done' : 'permissionDenied'
    expect([area, ...new Set(endings)]).toEqual([area, expected])
  }
})

const leases = (...areas: Area[]): Need => ({
  type: 'leases',
  use: 'read',
  ids: areas.map(leaseOf),
})

test('a read needs permission for all that it names, and a pinned login is outdated only for keys', () => {
  const machine = prepared()
  const pinned = { ...APP, revision: machine.auth.revision, isPinned: true }
  const keys: Need = { type: 'read', ...span('read') }
  expect(refusalOfNeed(machine, pinned, keys)).toBeUndefined()
  apply(machine, { type: 'auth', change: { action: 'addRole', role: 'other' } })
  const stranger = { user: 'stranger', revision: 0 }
  const cases: [Principal, Need, string?][] = [
    [APP, keys],
    [APP, { type: 'read', ...span('write') }, 'permissionDenied'],
    [APP, { type: 'write', ...span('read') }, 'permissionDenied'],
    [APP, leases('read', 'both')],
    [APP, leases('read', 'write'), 'permissionDenied'],
    [pinned, keys, 'oldRevision'],
    [pinned, leases('read')],
    [pinned, { type: 'user' }],
    [stranger, keys, 'permissionDenied'],
    [stranger, { type: 'root' }, 'userNotFound'],
  ]
  const found = cases.map(([caller, need]) => refusalOfNeed(machine, caller, need))
  expect(found).toEqual(cases.map(([, , refusal]) => refusal))
})

const alarm = (action: 'raise' | 'end' | 'refuseWrite', name: 'NOSPACE' | 'CORRUPT') =>
  ({ type: 'alarm', action, memberId: ID, alarm: name }) as const

describe('under an alarm', () => {
  const TAKE_SPACE: RequestBody[] = [
    { type: 'put', ...pair('k') },
    ...everywhere(put('k')),
    { type: 'leaseGrant', id: 'f'.repeat(16), ttlSeconds: 9 },
  ]
  const FREE_SPACE: RequestBody[] = [
    { type: 'deleteRange', ...span('none') },
    txn({ success: [{ type: 'delete', delete: span('read') }] }),
    { type: 'leaseRevoke', id: leaseOf('write') },
    { type: 'compaction', revision: 2 },
  ]
  const ADMINISTER: RequestBody[] = [
    { type: 'memberAttributes', ...MEMBER },
    { type: 'finalize', level: 1, epoch: undefined },
    { type: 'login', digest: new Uint8Array(32), ttlSeconds: 1 },
    { type: 'auth', change: { action: 'addRole', role: 'other' } },
  ]

  test.each<[RequestBody[], string]>([
    [[alarm('raise', 'NOSPACE')], 'spaceAlarm done done'],
    [[alarm('raise', 'CORRUPT')], 'corrupt corrupt done'],
    [[alarm('raise', 'NOSPACE'), alarm('raise', 'CORRUPT')], 'corrupt corrupt done'],
    [[alarm('raise', 'NOSPACE'), alarm('end', 'CORRUPT')], 'spaceAlarm done done'],
    [[alarm('raise', 'CORRUPT'), alarm('end', 'NOSPACE')], 'corrupt corrupt done'],
    [
      [alarm('raise', 'NOSPACE'), alarm('raise', 'NOSPACE'), alarm('end', 'NOSPACE')],
      'done done done',
    ],
  ])(
    'requests that take space, free space or administer are refused as the alarms require (%#)',
    (alarms, expected) => {
      const machine = prepared()
      for (const one of alarms) apply(machine, one)
      const endings = [TAKE_SPACE, FREE_SPACE, ADMINISTER].map((requests) =>
        [...new Set(requests.map((request) => apply(machine, request)))].join(),
      )
      expect(endings.join(' ')).toBe(expected)
    },
  )

  test("that a user's write has raised, the alarm is listed once however many writes were refused", () => {
    const machine = prepared()
    for (let i = 0; i < 3; i++) {
      expect(apply(machine, alarm('refuseWrite', 'NOSPACE'), APP)).toBe('spaceAlarm')
    }
    expect(apply(machine, alarm('end', 'NOSPACE'), APP)).toBe('permissionDenied')
    expect(machine.alarms.all).toEqual([{ memberId: ID, alarm: 'NOSPACE' }])
  })
})

test('a write without permission does not make the store count as full', () => {
  const machine = prepared()
  const quotaBytes = machine.quotaUsedBytes + 100
  expect(apply(machine, { type: 'put', ...pair('none') }, APP, quotaBytes)).toBe('permissionDenied')
  expect(machine.isFull(quotaBytes)).toBe(false)
})

test('a transaction costs all puts of its costlier branch, and needs level 1 wherever it names a lease', () => {
  const one = requestCost({ type: 'put', ...pair('a') })
  const inner = nested({ success: [put('c')], failure: [put('c'), put('d')] })
  expect(requestCost(txn({ success: [put('a'), inner, put('b')], failure: [put('a')] }))).toBe(
    4 * one,
  )
  expect(new Set(everywhere(put('a', leaseOf('both'))).map(levelOf))).toEqual(new Set([1]))
  expect(new Set(everywhere(put('a')).map(levelOf))).toEqual(new Set([0]))
})

describe('in the bytes of an entry', () => {
  test('every option of a write, and every change of users and roles, is kept', () => {
    const permission = { type: 'read', ...span('read') } as const
    const changes: AuthChange[] = [
      { action: 'addUser', user: 'u', passwordHash: new Uint8Array(0), hasNoPassword: true },
      { action: 'changePassword', user: 'u', passwordHash: PASSWORD.passwordHash },
      { action: 'revokeRole', user: 'u', role: 'r' },
      { action: 'revokePermission', role: 'r', permission },
    ]
    const requests: RequestBody[] = [
      ...changes.map((change) => ({ type: 'auth', change }) as const),
      ...['prevKv', 'ignoreValue', 'ignoreLease'].flatMap((name) =>
        asPut({ [name]: true })('both'),
      ),
      ...asDelete({ prevKv: true })('both'),
      { type: 'finalize', level: 1, epoch: 0 },
    ]
    for (const request of requests) {
      const decoded = decodeRequest(encodeRequest({ origin: ID, sequence: 1, request })).request
      const withoutTypes = JSON.parse(
        JSON.stringify(request).replaceAll('"txn":{"type":"txn",', '"txn":{'),
      )
      expect(JSON.parse(JSON.stringify(decoded))).toMatchObject(withoutTypes)
    }
  })

  test('writes that share memory stay apart, however long their numbers and the names of their callers are', () => {
    const encoder = new RequestEncoder()
    const leased = { type: 'put', ...pair('k'), lease: 'f'.repeat(16), prevKv: true } as const
    // Negative numbers are the longest.
    const bounds = {
      minModRevision: -1,
      maxModRevision: -1,
      minCreateRevision: -1,
      maxCreateRevision: -1,
    }
    const wide: TxnOp = {
      type: 'range',
      range: { key: bytes('k'), limit: -1, revision: -1, ...bounds },
    }
    const requests = Array.from({ length: 400 }, (_, i) => ({
      origin: ID,
      sequence: Number.MAX_SAFE_INTEGER - i,
      quotaBytes: Infinity,
      caller: { user: '漢'.repeat(i), revision: 2 ** 50, isPinned: true },
      request: i % 2 === 0 ? leased : txn({ success: Array.from({ length: i % 20 }, () => wide) }),
    }))
    const shared = requests.map((request) => encoder.encode(request))
    const isSame = requests.map((request, i) => Buffer.compare(shared[i]!, encodeRequest(request)))
    expect(new Set(isSame)).toEqual(new Set([0]))
  })
})
