// Authentication and authorization at a member that may be behind, while users change, and after
// the majority was lost (X1, X10, X11).

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { tokenOf } from '../../../../../member/src/store/apply/auth-convert.ts'
import type { Login, RequestBody } from '../../../../../member/src/store/apply/request.ts'
import { type AuthChange, AuthStore } from '../../../../../member/src/store/auth/auth-store.ts'
import { Store } from '../../../../../member/src/store/mvcc/store.ts'
import {
  type Principal,
  ROOT,
  type SignedTokens,
  USER,
} from '../../../../../member/src/store/node/auth-node.ts'
import { Access } from '../../../../../member/src/store/node/auth/access.ts'
import type { CallOptions } from '../../../../../member/src/store/node/types.ts'
import { Keys } from '../../../../../member/src/store/node/requests/keys.ts'
import { Watching } from '../../../../../member/src/store/node/requests/watching.ts'
import type { ServingMember } from '../../../../../member/src/store/node/facade.ts'
import { ManualTimers } from '../../../../support/manual-timers.ts'
import { watch } from '../../../../support/member-cluster.ts'

const CALL = { timeoutMs: 1000 }
const APP = { name: 'app', password: 'first' }
const BY_NAME = { commonName: 'app' }
const TTL_SECONDS = 7
const MAKE_ROOT = { action: 'grantRole', user: 'app', role: 'root' } as const
const NEW_PASSWORD = {
  action: 'changePassword',
  user: 'app',
  passwordHash: Buffer.from('second'),
} as const
const permission = { type: 'read', key: Buffer.from('a'), rangeEnd: Buffer.from('b') } as const
const SIGNED: SignedTokens = {
  sign: async (caller) => JSON.stringify({ ...caller, isPinned: true }),
  verify: (token) => ({ caller: JSON.parse(token) as Principal, expiresMs: Infinity }),
}

/** A password is its own hash here. */
function users(): AuthStore {
  const auth = new AuthStore()
  for (const user of ['root', 'app']) {
    auth.apply({
      action: 'addUser',
      user,
      passwordHash: Buffer.from('first'),
      hasNoPassword: false,
    })
    auth.apply({ action: 'addRole', role: user })
    auth.apply({ action: 'grantRole', user, role: user })
  }
  auth.apply({ action: 'grantPermission', role: 'app', permission })
  auth.apply({ action: 'enable' })
  return auth
}

function scene(signedTokens?: SignedTokens) {
  const clock = new ManualTimers()
  const state = { auth: users(), store: new Store(), level: 4, appliedIndex: 9 }
  const world = { hasLeader: true, hashes: 0, whileHashing: (): void => undefined }
  const reads: PromiseWithResolvers<void>[] = []
  const requests = {
    confirm(): Promise<void> {
      reads.push(Promise.withResolvers())
      return reads.at(-1)!.promise
    },
    async propose<Answer>(
      request: RequestBody,
      { caller }: CallOptions,
      read: (result: never) => Answer,
    ) {
      const outcome = { type: 'login', token: tokenOf(request as Login, caller!, 9), term: 1 }
      access.applied(outcome as never)
      return read({ outcome } as never)
    },
  }
  const matches = async (password: string, hash: Uint8Array | undefined): Promise<boolean> => {
    world.hashes++
    world.whileHashing()
    return hash !== undefined && Buffer.from(hash).toString() === password
  }
  const access: Access = new Access({
    stateMachine: () => state,
    requests,
    hasLeader: () => world.hasLeader,
    clock,
    start: { index: 0, term: 0 },
    logins: {
      passwords: { hash: (password) => Promise.resolve(Buffer.from(password)), matches },
      signedTokens,
      tokenTtlSeconds: TTL_SECONDS,
      randomLetters: (count) => 'x'.repeat(count),
    },
  })
  const change = (one: AuthChange): void => {
    state.auth.apply(one)
    access.changed()
  }
  /** Applies these changes, and then confirms the newest read. */
  const confirm = async (...changes: readonly AuthChange[]): Promise<void> => {
    await setImmediate()
    for (const one of changes) change(one)
    reads.at(-1)!.resolve()
    await setImmediate()
  }
  const watching = new Watching(clock, state.store)
  const keys = new Keys(
    () => ({ access, requests, watching, stateMachine: state }) as unknown as ServingMember,
  )
  return { clock, state, world, reads, access, change, confirm, keys }
}

test('callers that arrive during a catch-up wait for the next read, which they all share', async () => {
  const { access, reads, confirm } = scene()
  const first = watch(access.admit(BY_NAME, ROOT))
  await setImmediate()
  const later = [1, 2, 3].map(() => watch(access.admit(BY_NAME, ROOT)))
  await confirm()
  expect([first.outcome, later[0]!.outcome, reads.length]).toEqual([
    'PERMISSION_DENIED',
    'pending',
    2,
  ])

  await confirm(MAKE_ROOT)
  expect([...later.map(({ outcome }) => outcome), reads.length]).toEqual([
    'done',
    'done',
    'done',
    2,
  ])
})

test('without a majority a caller is authorized by the local state, and the next caller catches up again', async () => {
  const { access, world, reads, confirm } = scene()
  const first = watch(access.admit(BY_NAME, ROOT))
  await setImmediate()
  reads[0]!.reject(new RaftbaseError('TIMEOUT', 'no majority'))
  await setImmediate()
  world.hasLeader = false
  const second = watch(access.admit(BY_NAME, ROOT))
  await setImmediate()
  expect([first.outcome, second.outcome, reads.length]).toEqual([
    'PERMISSION_DENIED',
    'PERMISSION_DENIED',
    1,
  ])

  world.hasLeader = true
  const third = watch(access.admit(BY_NAME, ROOT))
  await confirm(MAKE_ROOT)
  expect(third.outcome).toBe('done')
})

test('a permitted caller is admitted without a read, and any caller is once catching up has turned authentication off', async () => {
  const { access, reads, confirm } = scene()
  expect([await access.admit(BY_NAME, USER), reads.length]).toEqual([
    { user: 'app', revision: 0 },
    0,
  ])
  const admitted = access.admit({}, ROOT)
  await confirm({ action: 'disable' })
  expect(await admitted).toBeUndefined()
})

test.each([
  ['that is wrong costs one hash', 'app', [], 'UNAUTHENTICATED', 1],
  ['of an unknown user costs as much', 'nobody', [], 'UNAUTHENTICATED', 1],
  ['that was just set elsewhere is checked again', 'app', [NEW_PASSWORD], 'done', 2],
])('a password %s', async (_, name, changes, outcome, hashes) => {
  const { access, world, confirm } = scene()
  const admitted = watch(access.admitByPassword({ name, password: 'second' }, USER, CALL))
  await confirm(...changes)
  expect([admitted.outcome, world.hashes]).toEqual([outcome, hashes])
})

test.each([
  ['a request', undefined, (access: Access) => access.admitByPassword(APP, USER, CALL)],
  ['a simple token', undefined, (access: Access) => access.logIn(APP, CALL)],
  ['a signed token', SIGNED, (access: Access) => access.logIn(APP, CALL)],
])('a password that is changed while it is checked is not valid for %s', async (_, signed, use) => {
  const { access, world, change, confirm } = scene(signed)
  world.whileHashing = () => change(NEW_PASSWORD)
  const used = watch(use(access))
  await confirm()
  expect(used.outcome).toBe('UNAUTHENTICATED')
})

test('a login is checked against the state after catching up, and its token expires after the configured TTL', async () => {
  const { access, clock, confirm } = scene()
  const old = watch(access.logIn(APP, CALL))
  await confirm(NEW_PASSWORD)
  expect(old.outcome).toBe('UNAUTHENTICATED')

  const loggedIn = access.logIn({ ...APP, password: 'second' }, CALL)
  await confirm()
  const token = await loggedIn
  clock.advance(TTL_SECONDS * 1000 - 1)
  expect(access.identify({ token: `Bearer ${token}`, commonName: 'root' })).toMatchObject({
    user: 'app',
  })
  clock.advance(TTL_SECONDS * 1000)
  expect(access.identify({ token, commonName: 'root' })).toBe('invalidToken')
})

test('a signed token is valid for keys although something else changed while its password was checked', async () => {
  const { access, world, change, confirm } = scene(SIGNED)
  world.whileHashing = () => change({ action: 'addRole', role: 'other' })
  const loggedIn = access.logIn(APP, CALL)
  await confirm()
  const token = await loggedIn
  const verified = await access.verify({ token })
  const caller = access.identify({ token }, verified) as Principal
  expect(access.refusalOf(caller, { type: 'read', key: permission.key })).toBeUndefined()
  change(NEW_PASSWORD)
  expect(access.identify({ token }, verified)).toBe('oldRevision')
})

test('a member without a private key reports that at a login', async () => {
  const { access, confirm } = scene({ ...SIGNED, sign: async () => undefined })
  const refused = access.logIn(APP, CALL).catch((error: unknown) => error)
  await confirm()
  expect(await refused).toMatchObject({ details: { reason: 'cannotSign' } })
})

const REVOKE = { action: 'revokePermission', role: 'app', permission } as const

test('a list needs permission for its whole prefix, as of the moment when its read is confirmed', async () => {
  const { keys, confirm } = scene()
  const list = async (prefix: string, ...changes: readonly AuthChange[]): Promise<string> => {
    const request = { prefix: Buffer.from(prefix), limit: 1, consistency: 'linearizable' } as const
    const listed = watch(keys.list(request, { ...CALL, caller: { user: 'app', revision: 0 } }))
    await confirm(...changes)
    return listed.outcome
  }
  const oneKey = { ...permission, key: Buffer.from('c'), rangeEnd: Buffer.alloc(0) }
  expect(await list('a')).toBe('done')
  expect(await list('c', { action: 'grantPermission', role: 'app', permission: oneKey })).toBe(
    'PERMISSION_DENIED',
  )
  expect(await list('a', REVOKE)).toBe('PERMISSION_DENIED')
})

test("a watch outlives its signed token's revision and ends once when its permission is revoked, and a closed watch gets nothing", () => {
  const { keys, access, change } = scene()
  const heard: string[] = []
  const caller = { user: 'app', revision: access.revision, isPinned: true }
  const [closed] = ['closed', 'first', 'second'].map((name) =>
    keys.watch(
      { prefix: permission.key, caller },
      {
        changed: () => true,
        compacted: () => undefined,
        ended: (error) => void heard.push(`${name} ${error?.code}`),
      },
    ),
  )
  closed!.close()
  change({ action: 'addRole', role: 'other' })
  expect(heard).toEqual([])
  change(REVOKE)
  change(NEW_PASSWORD)
  keys.close()
  expect(heard).toEqual(['first PERMISSION_DENIED', 'second PERMISSION_DENIED'])
})
