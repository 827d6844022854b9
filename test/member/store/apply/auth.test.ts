// Tests users in the replicated state: their feature level, their limit, how entries are
// authorized, and what snapshots and restores keep.

import { expect, test } from 'vitest'
import { encodeRequest, type RequestBody } from '../../../../member/src/store/apply/request.ts'
import { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import { StateMachineRestorer } from '../../../../member/src/store/apply/state-restorer.ts'
import {
  AUTH_BYTES_MAX,
  type AuthChange,
  type Principal,
} from '../../../../member/src/store/auth/auth-store.ts'
import { OWN_WORK } from '../../../../member/src/store/node/auth-node.ts'
import { hashState } from '../../../../member/src/store/node/state-check/state-hash.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'

const ID = '0000000000000001' as MemberId
const RECORD = { id: ID, name: 'n1', version: '0.2.0', level: 1 }
const MEMBER = { ...RECORD, peerUrls: [], clientUrls: [], apiUrls: [] }
const NO_OTHERS = { votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false }
const CLUSTER = { members: [MEMBER], confState: { voters: [ID], ...NO_OTHERS } }
const PUT = { type: 'put', key: Buffer.from('k'), value: Buffer.from('v') } as const
const PERMISSION = { type: 'write', key: PUT.key, rangeEnd: new Uint8Array(0) } as const
const PASSWORD = { passwordHash: Buffer.from('hash'), hasNoPassword: false }
const ROOT: Principal = { user: 'root', revision: 0 }

function apply(machine: StateMachine, request: RequestBody, caller?: Principal): string {
  const data = encodeRequest({ origin: ID, sequence: 1, caller, request })
  const { outcome } = machine.applyNormal(machine.appliedIndex + 1, 1, data)!
  // The state machine must keep no reference to the bytes of an entry.
  data.fill(0)
  return outcome.type === 'refused' ? outcome.reason : 'done'
}

function change(machine: StateMachine, one: AuthChange): string {
  return apply(machine, { type: 'auth', change: one }, ROOT)
}

/** Returns a state with a user `app`, who may put the key and has just logged in. */
function enabled(): { readonly machine: StateMachine; readonly app: Principal } {
  const machine = new StateMachine(CLUSTER)
  apply(machine, { type: 'finalize', level: 1, epoch: undefined })
  for (const name of ['root', 'app']) {
    change(machine, { action: 'addUser', user: name, ...PASSWORD })
    change(machine, { action: 'addRole', role: name })
    change(machine, { action: 'grantRole', user: name, role: name })
  }
  change(machine, { action: 'grantPermission', role: 'app', permission: PERMISSION })
  expect(change(machine, { action: 'enable' })).toBe('done')
  return { machine, app: { user: 'app', revision: machine.auth.revision } }
}

test('no user is added while members of 0.1 may come back', () => {
  const machine = new StateMachine(CLUSTER)
  expect(change(machine, { action: 'addUser', user: 'root', ...PASSWORD })).toBe('unsupported')
  expect(machine.auth.state).toBeUndefined()
})

test("an entry is authorized by its user's permissions at the time when it is applied (X10)", () => {
  const { machine, app } = enabled()
  change(machine, { action: 'addRole', role: 'other' })
  expect(apply(machine, PUT, app)).toBe('done')
  expect(apply(machine, PUT, { ...app, isPinned: true })).toBe('oldRevision')
  change(machine, { action: 'revokePermission', role: 'app', permission: PERMISSION })
  expect(apply(machine, PUT, app)).toBe('permissionDenied')
  expect(machine.store.get(PUT.key)?.version).toBe(1)
})

test.each<[string, readonly AuthChange[]]>([
  ['the password was changed', [{ action: 'changePassword', user: 'app', ...PASSWORD }]],
  ['the user was deleted', [{ action: 'deleteUser', user: 'app' }]],
  ['authentication was off', [{ action: 'disable' }, { action: 'enable' }]],
])('a write or a login is refused if %s since the password was checked (X11)', (_, changes) => {
  const { machine, app } = enabled()
  for (const one of changes) change(machine, one)
  const login = { type: 'login', digest: new Uint8Array(32), ttlSeconds: 1 } as const
  expect([apply(machine, PUT, app), apply(machine, login, app)]).toEqual([
    'oldRevision',
    'oldRevision',
  ])
})

const LOGIN = { type: 'login', digest: new Uint8Array(32).fill(7), ttlSeconds: 1 } as const

/** Returns a state at level 5 with the tokens of `app`, `root` and `app`, and their indexes. */
function withTokens(): { readonly machine: StateMachine; readonly indexes: readonly number[] } {
  const { machine, app } = enabled()
  apply(machine, { type: 'memberAttributes', ...MEMBER, level: 5 })
  apply(machine, { type: 'finalize', level: 5, epoch: undefined }, ROOT)
  const indexes = ['app', 'root', 'app'].map((user) => {
    apply(machine, LOGIN, { ...app, user })
    return machine.appliedIndex
  })
  return { machine, indexes }
}

test.each<[AuthChange, string[]]>([
  [{ action: 'changePassword', user: 'app', ...PASSWORD }, ['root']],
  [{ action: 'deleteUser', user: 'app' }, ['root']],
  [{ action: 'disable' }, []],
  [{ action: 'deleteUser', user: 'root' }, ['app', 'root', 'app']],
  [{ action: 'addUser', user: 'other', ...PASSWORD }, ['app', 'root', 'app']],
  [{ action: 'revokeRole', user: 'app', role: 'app' }, ['app', 'root', 'app']],
])('a change ends only the tokens that it concerns (X11): $0.action', (one, left) => {
  const { machine } = withTokens()
  change(machine, one)
  expect(Array.from(machine.auth.tokens.values(), ({ caller }) => caller.user)).toEqual(left)
})

function stateHashOf(state: StateMachine): string {
  const slices = hashState(state)
  let step = slices.next()
  while (step.done !== true) step = slices.next()
  return step.value
}

test('tokens are part of the hashes, and a snapshot and a restored cluster keep them in order', () => {
  const { machine, indexes } = withTokens()
  const [first, second, third] = indexes as [number, number, number]
  const other = withTokens().machine
  apply(machine, { type: 'tokens', renewed: [first, 999], expired: [third, 999] }, OWN_WORK)
  apply(other, { type: 'tokens', renewed: [], expired: [third] }, OWN_WORK)
  expect(machine.hash()).not.toBe(other.hash())
  expect(stateHashOf(machine)).not.toBe(stateHashOf(other))
  const tokens = [...machine.auth.tokens.values()]
  expect(tokens.map(({ index }) => index)).toEqual([second, first])
  const restorer = new StateMachineRestorer()
  for (const chunk of machine.capture().chunks()) restorer.addChunk(chunk)
  const restored = restorer.finish()
  expect(stateHashOf(restored)).toBe(stateHashOf(machine))
  const cluster = restored.forNewCluster({ ...CLUSTER, raiseRevisionBy: 0, compacts: false })
  expect([...cluster.auth.tokens.values()]).toEqual(tokens)
})

test('a trim needs feature level 2, and permission to write its whole prefix', () => {
  const { machine, app } = enabled()
  const trim = { type: 'trimHistory', prefix: PUT.key, revision: 1 } as const
  expect(apply(machine, trim, ROOT)).toBe('unsupported')
  apply(machine, { type: 'memberAttributes', ...MEMBER, level: 2 })
  apply(machine, { type: 'finalize', level: 2, epoch: undefined }, ROOT)
  expect(apply(machine, trim, app)).toBe('permissionDenied')
  const permission = { ...PERMISSION, rangeEnd: Buffer.from('l') }
  change(machine, { action: 'grantPermission', role: 'app', permission })
  expect(apply(machine, trim, app)).toBe('done')
  expect(machine.store.trimmed.prefixes).toEqual([Uint8Array.from(PUT.key)])
})

test('the role raftbase-compact allows a compaction from feature level 5, and nothing else', () => {
  const { machine, app } = enabled()
  const compaction = { type: 'compaction', revision: 1 } as const
  const role = 'raftbase-compact'
  change(machine, { action: 'addRole', role })
  change(machine, { action: 'grantRole', user: 'app', role })
  apply(machine, { type: 'memberAttributes', ...MEMBER, level: 5 })
  apply(machine, { type: 'finalize', level: 4, epoch: undefined }, ROOT)
  expect(apply(machine, compaction, app)).toBe('permissionDenied')
  apply(machine, { type: 'finalize', level: 5, epoch: undefined }, ROOT)
  expect(apply(machine, compaction, app)).toBe('done')
  const others: RequestBody[] = [
    { ...PUT, key: Buffer.from('other') },
    { type: 'trimHistory', prefix: Buffer.from('other'), revision: 1 },
    { type: 'raiseRevision', revision: 9 },
    { type: 'alarm', action: 'raise', memberId: ID, alarm: 'NOSPACE' },
    { type: 'auth', change: { action: 'addRole', role: 'other' } },
  ]
  for (const request of others) expect(apply(machine, request, app)).toBe('permissionDenied')
  change(machine, { action: 'revokeRole', user: 'app', role })
  expect(apply(machine, compaction, app)).toBe('permissionDenied')
})

test('a user without a password gains one only with the role raftbase-password, from level 5', () => {
  const { machine } = enabled()
  const role = 'raftbase-password'
  const gainsOne = (user: string) => {
    change(machine, { action: 'changePassword', user, ...PASSWORD })
    const { hasNoPassword, passwordHash } = machine.auth.users.get(user)!
    return [!hasNoPassword, passwordHash.length > 0]
  }
  change(machine, { action: 'addRole', role })
  for (const user of ['with', 'without'])
    change(machine, { action: 'addUser', user, ...PASSWORD, hasNoPassword: true })
  change(machine, { action: 'grantRole', user: 'with', role })
  apply(machine, { type: 'memberAttributes', ...MEMBER, level: 5 })
  apply(machine, { type: 'finalize', level: 4, epoch: undefined }, ROOT)
  expect(gainsOne('with')).toEqual([false, false])
  apply(machine, { type: 'finalize', level: 5, epoch: undefined }, ROOT)
  expect([gainsOne('with'), gainsOne('without')]).toEqual([
    [true, true],
    [false, false],
  ])
})

test('administration is refused to anonymous callers and users, and allowed to the member itself', () => {
  const { machine, app } = enabled()
  const requests: RequestBody[] = [
    { type: 'compaction', revision: 1 },
    { type: 'raiseRevision', revision: 9 },
    { type: 'finalize', level: 1, epoch: undefined },
    { type: 'alarm', action: 'raise', memberId: ID, alarm: 'NOSPACE' },
    { type: 'auth', change: { action: 'addRole', role: 'other' } },
  ]
  for (const request of requests) {
    const endings = [undefined, app, OWN_WORK].map((caller) => apply(machine, request, caller))
    expect([request.type, ...endings]).toEqual([
      request.type,
      'userEmpty',
      'permissionDenied',
      'done',
    ])
  }
  expect(apply(machine, { type: 'memberAttributes', ...MEMBER })).toBe('done')
})

test('a snapshot has the users of its moment, and a cluster that is restored from it keeps them', () => {
  const { machine, app } = enabled()
  const [hash, snapshot] = [machine.hash(), machine.capture()]
  const state = structuredClone(machine.auth.state)
  change(machine, { action: 'deleteRole', role: 'app' })
  const restorer = new StateMachineRestorer()
  for (const chunk of snapshot.chunks()) restorer.addChunk(chunk)
  const restored = restorer.finish()
  expect([restored.hash(), restored.auth.state]).toEqual([hash, state])
  const cluster = restored.forNewCluster({ ...CLUSTER, raiseRevisionBy: 0, compacts: false })
  expect([apply(cluster, PUT), apply(cluster, PUT, app)]).toEqual(['userEmpty', 'done'])
})

test('users and roles have a size limit, and deleting them frees space', () => {
  const { machine } = enabled()
  const [first, second] = ['a', 'b'].map((letter) => letter.repeat(AUTH_BYTES_MAX / 2))
  const changes = [
    { action: 'addRole', role: first! },
    { action: 'addRole', role: second! },
    { action: 'deleteRole', role: first! },
    { action: 'addRole', role: second! },
  ] as const
  expect(changes.map((one) => change(machine, one))).toEqual(['done', 'authFull', 'done', 'done'])
})

test('a lease needs permission for each of its keys, but not for keys between them or detached keys', () => {
  const { machine, app } = enabled()
  const lease = '0000000000000007'
  const put = (key: string, caller: Principal, on = lease): string =>
    apply(machine, { ...PUT, key: Buffer.from(key), lease: on }, caller)
  const permission = { ...PERMISSION, key: Buffer.from('z') }
  change(machine, { action: 'grantPermission', role: 'app', permission })
  expect(apply(machine, { type: 'leaseGrant', id: lease, ttlSeconds: 60 }, app)).toBe('done')
  expect([put('k', app), put('z', app), put('k', app)]).toEqual(['done', 'done', 'done'])
  for (const other of ['a', 'm', 'z\0']) {
    put(other, ROOT)
    expect(put('k', app)).toBe('permissionDenied')
    put(other, ROOT, '')
    expect(put('k', app)).toBe('done')
  }
})
