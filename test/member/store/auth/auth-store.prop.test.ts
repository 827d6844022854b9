// Compares users and roles with a model of plain lists. The store is sometimes rebuilt from its
// state, as after a snapshot.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import {
  AUTH_BYTES_MAX,
  type AuthChange,
  AuthStore,
  type Principal,
  PERMISSION_TYPES,
} from '../../../../member/src/store/auth/auth-store.ts'

const USERS = ['root', 'ann', 'bob']
const ROLES = ['root', 'x', 'y']
/** Each range is written as its key and its end. Two have the same key, and two the same end. */
const RANGES = ['a', 'ac', 'bc', 'c']
const KEYS_OF: Readonly<Record<string, string>> = { a: 'a', ac: 'ab', bc: 'b', c: 'c' }
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

interface ModelUser {
  hash: string
  readonly hasNoPassword: boolean
  readonly roles: Set<string>
}

class Model {
  isEnabled = false
  revision = 1
  readonly users = new Map<string, ModelUser>()
  /** The type of permission on each range. */
  readonly roles = new Map<string, Map<string, string>>()
  /** The logins that are still valid. */
  logins: Principal[] = []

  apply(change: AuthChange): string | undefined {
    if (change.action === 'enable') {
      const root = this.users.get('root')
      if (root?.roles.has('root') !== true) return root ? 'rootRoleMissing' : 'rootUserMissing'
      this.isEnabled = true
      return undefined
    }
    const outcome = this.#change(change)
    if (outcome === undefined) this.revision++
    return outcome === 'same' ? undefined : outcome
  }

  permissionsOf(name: string): string {
    const roles = [...(this.users.get(name)?.roles ?? [])]
    if (roles.includes('root')) return 'true abc abc'
    const all = roles.flatMap((role) => [...this.roles.get(role)!])
    const keysBut = (other: string): string =>
      ['a', 'b', 'c']
        .filter((key) =>
          all.some(([range, type]) => type !== other && KEYS_OF[range]!.includes(key)),
        )
        .join('')
    return `false ${keysBut('write')} ${keysBut('read')}`
  }

  #change(change: AuthChange): string | undefined {
    if ('user' in change) return this.#changeUser(change)
    if ('role' in change) return this.#changeRole(change)
    if (!this.isEnabled) return 'same'
    this.isEnabled = false
    this.logins = []
    return undefined
  }

  #changeUser(change: Extract<AuthChange, { user: string }>): string | undefined {
    const user = this.users.get(change.user)
    if (change.action === 'addUser') {
      if (user !== undefined) return 'userExists'
      const { hasNoPassword } = change
      const hash = hasNoPassword ? '' : text(change.passwordHash)
      this.users.set(change.user, { hash, hasNoPassword, roles: new Set() })
      return undefined
    }
    if (user === undefined) return 'userNotFound'
    const isRoot = this.isEnabled && change.user === 'root'
    if ('role' in change) {
      const { role } = change
      if (change.action === 'revokeRole') {
        if (isRoot && role === 'root') return 'invalidAuthChange'
        return user.roles.delete(role) ? undefined : 'roleNotGranted'
      }
      if (role !== 'root' && !this.roles.has(role)) return 'roleNotFound'
      if (user.roles.has(role)) return 'same'
      user.roles.add(role)
      return undefined
    }
    if (change.action === 'changePassword') {
      if (!user.hasNoPassword) user.hash = text(change.passwordHash)
    } else if (isRoot) return 'invalidAuthChange'
    else this.users.delete(change.user)
    this.logins = this.logins.filter((login) => login.user !== change.user)
    return undefined
  }

  #changeRole(change: Extract<AuthChange, { role: string }>): string | undefined {
    const role = this.roles.get(change.role)
    if (change.action === 'addRole') {
      if (role !== undefined) return 'roleExists'
      this.roles.set(change.role, new Map())
      return undefined
    }
    if (change.action === 'deleteRole' && this.isEnabled && change.role === 'root')
      return 'invalidAuthChange'
    if (role === undefined) return 'roleNotFound'
    if ('permission' in change) {
      const { type, key, rangeEnd } = change.permission
      const range = text(key) + text(rangeEnd)
      if (change.action === 'grantPermission') role.set(range, type)
      else if (!role.delete(range)) return 'permissionNotGranted'
      return undefined
    }
    this.roles.delete(change.role)
    for (const user of this.users.values()) user.roles.delete(change.role)
    return undefined
  }
}

function randomChange(prng: SeededPrng): AuthChange {
  const one = <T>(all: readonly T[]): T => all[prng.next(all.length)]!
  const [user, role, range] = [one(USERS), one(ROLES), one(RANGES)]
  const passwordHash = Buffer.from(`hash ${prng.next(1000)}`)
  const [key, rangeEnd] = [Buffer.from(range[0]!), Buffer.from(range.slice(1))]
  const permission = { type: one(PERMISSION_TYPES), key, rangeEnd }
  const giving: readonly AuthChange[] = [
    { action: 'enable' },
    { action: 'addUser', user, passwordHash, hasNoPassword: prng.next(3) === 0 },
    { action: 'addRole', role },
    { action: 'grantRole', user, role },
    { action: 'grantPermission', role, permission },
    { action: 'grantPermission', role, permission },
  ]
  const taking: readonly AuthChange[] = [
    { action: 'disable' },
    { action: 'deleteUser', user },
    { action: 'deleteRole', role },
    { action: 'changePassword', user, passwordHash },
    { action: 'revokeRole', user, role },
    { action: 'revokePermission', role, permission },
  ]
  return one(prng.next(3) === 0 ? taking : giving)
}

function permissionsIn(store: AuthStore, name: string): string {
  const { isRoot, read, write } = store.permissionsOf(name)
  const keys = [read, write].map((coverage) =>
    ['a', 'b', 'c'].filter((key) => coverage.covers({ key: Buffer.from(key) })).join(''),
  )
  return [isRoot, ...keys].join(' ')
}

function recordsIn({ users, roles }: AuthStore): string {
  const granted = [...roles.values()].map(({ name, permissions }) => [
    name,
    permissions
      .map(({ key, rangeEnd, type }) => [text(key) + text(rangeEnd), type].join())
      .toSorted(),
  ])
  const known = [...users.values()].map((user) => [
    user.name,
    text(user.passwordHash),
    user.hasNoPassword,
    user.roles,
  ])
  return JSON.stringify([known, granted])
}

function recordsOf({ users, roles }: Model): string {
  return JSON.stringify([
    [...users].map(([name, user]) => [
      name,
      user.hash,
      user.hasNoPassword,
      [...user.roles].toSorted(),
    ]),
    [...roles].map(([name, role]) => [name, [...role].map((one) => one.join()).toSorted()]),
  ])
}

test.each([1, 2, 3])(
  'permissions, records and logins follow every change, and survive a snapshot (seed %i)',
  (seed) => {
    const prng = new SeededPrng(seed)
    const model = new Model()
    let store = new AuthStore()
    let logins: Principal[] = []
    for (let step = 0; step < 700; step++) {
      const change = randomChange(prng)
      const [earlier, before] = [store.state, recordsIn(store)]
      const [expected, refusal] = [model.apply(change), store.apply(change)]
      if ('passwordHash' in change) change.passwordHash.fill(0)
      if ('permission' in change)
        for (const bytes of [change.permission.key, change.permission.rangeEnd]) bytes.fill(0)
      if (prng.next(10) === 0) store = new AuthStore(store.state)
      const user = USERS[prng.next(USERS.length)]!
      if (model.users.has(user)) {
        const login = { user, revision: store.revision }
        logins = [...logins.slice(-30), login]
        model.logins.push(login)
      }

      expect([
        step,
        refusal,
        store.isEnabled,
        store.revision,
        recordsIn(store),
        recordsIn(new AuthStore(earlier)),
        USERS.map((name) => permissionsIn(store, name)).join(),
        logins.map((login) => store.isVoid(login)).join(),
      ]).toEqual([
        step,
        expected,
        model.isEnabled,
        model.revision,
        recordsOf(model),
        before,
        USERS.map((name) => model.permissionsOf(name)).join(),
        logins.map((login) => !model.logins.includes(login)).join(),
      ])
    }
  },
)

const grant = (
  to: AuthStore,
  bytes: number,
  action: 'grantPermission' | 'revokePermission' = 'grantPermission',
) => {
  const permission = {
    type: 'read',
    key: Buffer.alloc(bytes, 1),
    rangeEnd: Buffer.alloc(0),
  } as const
  return to.apply({ action, role: 'large', permission })
}

const freeBytesIn = (one: AuthStore): number => {
  let freeBytes = 0
  for (let more = 8192; more >= 1; more /= 2) {
    const user = 'u'.repeat(freeBytes + more)
    const added = {
      action: 'addUser',
      user,
      passwordHash: Buffer.alloc(0),
      hasNoPassword: true,
    } as const
    if (one.apply(added) === 'authFull') continue
    one.apply({ action: 'deleteUser', user })
    freeBytes += more
  }
  return freeBytes
}

test('the free space depends on the current users and roles, and not on their history', () => {
  const prng = new SeededPrng(1)
  const store = new AuthStore()
  store.apply({ action: 'addRole', role: 'large' })
  expect(grant(store, AUTH_BYTES_MAX - 8192)).toBeUndefined()

  for (let round = 0; round < 20; round++) {
    for (let step = 0; step < 50; step++) store.apply(randomChange(prng))
    expect(freeBytesIn(store)).toBe(freeBytesIn(new AuthStore(store.state)))
  }
  expect(grant(store, 8192)).toBe('authFull')
  expect(grant(store, AUTH_BYTES_MAX - 8192, 'revokePermission')).toBeUndefined()
  expect(grant(store, 8192)).toBeUndefined()
})
