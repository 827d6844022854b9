// Tests changes that happen while a call waits, or on another member just before it: permissions,
// keys, the leader and the feature level.

import { setImmediate } from 'node:timers/promises'
import { describe, expect, test, vi } from 'vitest'
import type { RequestBody } from '../../../../member/src/store/apply/request.ts'
import * as auth from '../../../../member/src/wire/auth.gen.ts'
import * as election from '../../../../member/src/wire/election.gen.ts'
import * as kv from '../../../../member/src/wire/kv.gen.ts'
import * as lease from '../../../../member/src/wire/lease.gen.ts'
import * as maintenance from '../../../../member/src/wire/maintenance.gen.ts'
import { encodeRaiseRevisionRequest } from '../../../../member/src/wire/migration.gen.ts'
import * as watch from '../../../../member/src/wire/watch.gen.ts'
import { get } from '../../../system/etcd-api/support/operations.ts'
import { ApplyingMember, ELECTION_MS } from './applying-member.ts'

const NOTHING = new Uint8Array(0)
const KEYS = { key: Buffer.from('a'), rangeEnd: Buffer.from('b') }
const PERMISSION = { type: 'readWrite', ...KEYS } as const
const RANGE = '/etcdserverpb.KV/Range'
const TXN = '/etcdserverpb.KV/Txn'
const RANGE_STREAM = '/etcdserverpb.KV/RangeStream'
const WATCH = '/etcdserverpb.Watch/Watch'
const KEEP_ALIVE = '/etcdserverpb.Lease/LeaseKeepAlive'
const ALARM = '/etcdserverpb.Maintenance/Alarm'
const LEADER = '/v3electionpb.Election/Leader'
const NAME = election.encodeLeaderRequest({ name: KEYS.key })
const DENIED = /^[27] etcdserver: permission denied$/

function range(fields: Partial<kv.RangeRequest> = {}): Uint8Array {
  return kv.encodeRangeRequest(kv.newRangeRequest({ ...KEYS, ...fields }))
}

function txn(serializable = false): Uint8Array {
  return kv.encodeTxnRequest(kv.newTxnRequest({ success: [get({ ...KEYS, serializable })] }))
}

function creation(key: string): Uint8Array {
  const value = watch.newWatchCreateRequest({ key: Buffer.from(key) })
  return watch.encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
}

/** The user `shop` may use the keys that begin with `a`. The first of them has the lease 7. */
function withUsers({ keyCount = 1, isOn = true } = {}) {
  const member = new ApplyingMember()
  member.put('a/0', 'secret', member.grant(7))
  for (let i = 1; i < keyCount; i++) member.put(`a/${i}`, 'secret')
  for (const user of ['root', 'shop']) {
    member.changeUsers(
      { action: 'addUser', user, passwordHash: NOTHING, hasNoPassword: true },
      { action: 'addRole', role: user },
      { action: 'grantRole', user, role: user },
    )
  }
  member.changeUsers({ action: 'grantPermission', role: 'shop', permission: PERMISSION })
  if (isOn) member.changeUsers({ action: 'enable' })
  const revoke = (): void =>
    member.changeUsers({ action: 'revokePermission', role: 'shop', permission: PERMISSION })
  return { member, revoke }
}

describe.each([
  ['a range', RANGE, range()],
  ['a transaction that reads', TXN, txn()],
  ['a range in pieces', RANGE_STREAM, range()],
  ['the leader of an election', LEADER, NAME],
  ['an observed election', '/v3electionpb.Election/Observe', NAME],
  [
    'the keys of a lease',
    '/etcdserverpb.Lease/LeaseTimeToLive',
    lease.encodeLeaseTimeToLiveRequest({ ID: 7n, keys: true }),
  ],
])('%s, while it waits for the leader', (_, path, request) => {
  test('is refused if its permission is revoked (X10)', async () => {
    const { member, revoke } = withUsers()
    expect((await member.request(path, request, 'shop')).messages).not.toEqual([])
    const confirm = member.holdReads()
    const client = await member.request(path, request, 'shop')
    revoke()
    confirm()
    await setImmediate()
    expect([client.messages, client.ending]).toEqual([[], expect.stringMatching(DENIED)])
  })

  test('is refused if authentication is turned on (X1)', async () => {
    const { member } = withUsers({ isOn: false })
    const confirm = member.holdReads()
    const client = await member.request(path, request)
    member.changeUsers({ action: 'enable' })
    confirm()
    await setImmediate()
    expect([client.messages, client.ending]).toEqual([[], expect.stringContaining('name is empty')])
  })
})

test.each([
  ['alarms', ALARM],
  ['users', '/etcdserverpb.Auth/UserList'],
  ['roles', '/etcdserverpb.Auth/RoleList'],
])('a list of %s is refused if authentication is turned on while it waits', async (_, path) => {
  const { member } = withUsers({ isOn: false })
  member.behind.push({ type: 'auth', change: { action: 'enable' } })
  expect((await member.request(path, NOTHING)).ending).toBe('3 etcdserver: user name is empty')
})

test.each([
  ['range', RANGE, range({ serializable: true })],
  ['transaction', TXN, txn(true)],
])(
  'a costly %s is refused if its permission is revoked while it is queued',
  async (_, path, request) => {
    const { member, revoke } = withUsers({ keyCount: 5000 })
    const client = member.open(path, { user: 'shop' })
    client.handler.message(request)
    revoke()
    await setImmediate()
    expect([client.messages.length, client.ending]).toEqual([0, expect.stringMatching(DENIED)])
  },
)

test('a streamed range ends when its permission is revoked', async () => {
  const { member, revoke } = withUsers({ keyCount: 300 })
  const client = member.open(RANGE_STREAM, { user: 'shop' })
  client.isReady = false
  client.handler.message(range())
  await setImmediate()
  revoke()
  client.handler.ready()
  await setImmediate()
  expect([client.messages.length, client.ending]).toEqual([1, expect.stringMatching(DENIED)])
})

test('each renewal of a keep-alive call is authorized with the current permissions', async () => {
  const { member, revoke } = withUsers()
  const renewal = lease.encodeLeaseKeepAliveRequest({ ID: 7n })
  const client = await member.request(KEEP_ALIVE, renewal, 'shop')
  revoke()
  client.handler.message(renewal)
  await setImmediate()
  expect([client.messages.length, client.ending]).toEqual([1, expect.stringMatching(DENIED)])
})

test('a permission change cancels exactly the affected watchers of a call', async () => {
  const { member, revoke } = withUsers({ isOn: false })
  const other = { type: 'read', key: Buffer.from('c'), rangeEnd: NOTHING } as const
  member.changeUsers({ action: 'grantPermission', role: 'shop', permission: other })
  const client = member.open(WATCH, { user: 'shop' })
  const keys = ['x', 'a1', 'c', 'a2', 'y']
  for (const key of keys) client.handler.message(creation(key))
  const heardAfter = (change: () => void): string[] => {
    client.messages.length = 0
    change()
    for (const key of keys) member.put(key)
    const answers = client.messages.map((message) => watch.decodeWatchResponse(message))
    return answers.map(({ watchId, canceled }) => `${canceled ? '-' : ''}${keys[Number(watchId)]}`)
  }
  const turnOn = (): void => member.changeUsers({ action: 'enable' })
  expect(heardAfter(turnOn)).toEqual(['-x', '-y', 'a1', 'c', 'a2'])
  expect(heardAfter(revoke)).toEqual(['-a1', '-a2', 'c'])
})

test.each([
  [WATCH, creation('a')],
  ['/v3electionpb.Election/Observe', NAME],
])('%s stops listening for auth changes when it ends', async (path, request) => {
  const { member } = withUsers()
  let count = 0
  vi.spyOn(member.access, 'onChange').mockImplementation(() => {
    count++
    return () => {
      count--
    }
  })
  const client = await member.request(path, request, 'shop')
  member.put('a/0', 'changed')
  await setImmediate()
  expect(count).toBe(1)
  client.handler.closed()
  expect(count).toBe(0)
})

async function intercepted(path: string, request: Uint8Array) {
  const { member } = withUsers()
  const confirm = member.holdReads()
  // The call has no credentials, and is admitted once the member knows that authentication is
  // disabled.
  const client = await member.request(path, request)
  member.behind.push({ type: 'auth', change: { action: 'disable' } })
  const catchUp = (): Promise<void> => {
    confirm()
    return setImmediate()
  }
  return { member, client, catchUp }
}

describe('a call that waits until this member has caught up', () => {
  test('handles later messages, backpressure and a disconnect like any other call', async () => {
    const { member, client, catchUp } = await intercepted(WATCH, creation('a1'))
    await catchUp()
    client.handler.message(creation('a2'))
    client.isReady = false
    for (const key of ['a1', 'a2']) member.put(key)
    expect(client.messages).toHaveLength(3)
    client.handler.ready()
    await setImmediate()
    expect([client.messages.length, member.watching.count]).toEqual([4, 2])
    expect(member.server.budget.requestBytes).toBe(0)
    client.handler.closed()
    expect(member.watching.count).toBe(0)
  })

  test('does not begin if its client has disconnected or the member stops', async () => {
    const write = kv.encodePutRequest(kv.newPutRequest({ key: KEYS.key }))
    const gone = await intercepted('/etcdserverpb.KV/Put', write)
    gone.client.handler.closed()
    await gone.catchUp()
    expect(gone.member.store.get(KEYS.key)).toBeUndefined()
    const late = await intercepted(WATCH, creation('a'))
    await late.member.server.stop(0)
    await late.catchUp()
    expect(late.client.ending).toBe('14 etcdserver: server stopped')
  })
})

const PUT: RequestBody = { type: 'put', key: Buffer.from('a/1'), value: Buffer.from('news') }
const NEW_ROLE: RequestBody = { type: 'auth', change: { action: 'addRole', role: 'news' } }
const NEW_USER: RequestBody = {
  type: 'auth',
  change: { action: 'addUser', user: 'news', passwordHash: NOTHING, hasNoPassword: true },
}
const RAISED = { type: 'alarm', action: 'raise', memberId: 'a'.repeat(16), alarm: 'NOSPACE' }

test.each<[string, Uint8Array, RequestBody]>([
  [RANGE_STREAM, range(), PUT],
  [LEADER, NAME, PUT],
  ['/v3electionpb.Election/Observe', NAME, PUT],
  ['/etcdserverpb.Auth/AuthStatus', NOTHING, NEW_ROLE],
  ['/etcdserverpb.Auth/RoleList', NOTHING, NEW_ROLE],
  ['/etcdserverpb.Auth/RoleGet', auth.encodeAuthRoleGetRequest({ role: 'news' }), NEW_ROLE],
  ['/etcdserverpb.Auth/UserList', NOTHING, NEW_USER],
  ['/etcdserverpb.Auth/UserGet', auth.encodeAuthUserGetRequest({ name: 'news' }), NEW_USER],
  [ALARM, NOTHING, RAISED as RequestBody],
])(
  '%s reflects a write that another member has acknowledged (guarantee 2)',
  async (path, request, change) => {
    const [lagging, current] = [new ApplyingMember(), new ApplyingMember()]
    lagging.behind.push(change)
    current.apply(change)
    const { messages } = await current.request(path, request)
    expect(messages).not.toEqual([])
    expect((await lagging.request(path, request)).messages).toEqual(messages)
  },
)

test.each([
  ['/etcdserverpb.Lease/LeaseGrant', lease.encodeLeaseGrantRequest({ ID: 1n, TTL: 5n })],
  [ALARM, maintenance.encodeAlarmRequest({ action: 1, memberID: 1n, alarm: 1 })],
  ['/etcdserverpb.Auth/RoleAdd', auth.encodeAuthRoleAddRequest({ name: 'shop' })],
  ['/raftbase.Migration/RaiseRevision', encodeRaiseRevisionRequest({ revision: 9n })],
])('%s waits for the first feature level of a new cluster', async (path, request) => {
  for (const level of [0, 1]) {
    const member = new ApplyingMember({ level })
    const waiting: (() => void)[] = []
    member.firstLevel.wait = (then) => void waiting.push(then)
    const client = await member.request(path, request)
    expect(client.ending).toBeUndefined()
    for (const then of waiting) then()
    await setImmediate()
    expect(client.ending).toMatch(level === 0 ? /^9 .*raftbase finalize/ : /^0$/)
    expect(member.stateMachine.appliedIndex).toBe(level)
  }
})

test.each([WATCH, KEEP_ALIVE, '/v3lockpb.Lock/Lock', '/v3electionpb.Election/Observe'])(
  '%s with hasleader ends after every long period without a leader',
  (path) => {
    const member = new ApplyingMember()
    member.server.start()
    const patient = member.open(path)
    for (let round = 0; round < 3; round++) {
      member.leader = member.memberId
      member.timers.advance(ELECTION_MS)
      const needy = member.open(path, { hasleader: 'true' })
      member.leader = undefined
      member.timers.advance(2 * ELECTION_MS)
      expect(needy.ending).toBeUndefined()
      member.timers.advance(ELECTION_MS)
      expect([needy.ending, patient.ending]).toEqual(['14 etcdserver: no leader', undefined])
    }
  },
)

test('each response carries the current term', async () => {
  const member = new ApplyingMember()
  for (const term of [1, 2, 300]) {
    member.term = term
    const { messages } = await member.request(RANGE, range())
    expect(kv.decodeRangeResponse(messages[0]!).header?.raftTerm).toBe(term)
  }
})
