// Users and roles: what administrators may ask and how they are refused, and what each method needs of its caller (X1, X10).

import { expect, test } from 'vitest'
import { METHODS } from '../../member/src/etcd-api/methods.ts'
import { METHOD_RULES } from '../../member/src/auth/permission-table.ts'
import {
  ACCEPTED,
  BAD_TOKEN,
  base64,
  DENIED,
  Login,
  NOBODY,
  ROOT_PASSWORD,
  WRONG_PASSWORD,
} from './support/auth-client.ts'
import { ask } from './support/http-client.ts'
import { onServer, type Served } from './support/servers.ts'

const NO_USER = '9 etcdserver: user name not found'
const NO_ROLE = '9 etcdserver: role name not found'
const INVALID = '3 etcdserver: invalid auth management'
/** Of the password `secret`, made by the C library's crypt. */
const SECRET_HASH = '$2a$04$raftbaseraftbaseraftbeCpSBEzImbC8OC6hWZCPQe66c2uMtH1O'

const OPEN = ['Auth/AuthStatus', 'Auth/Authenticate', 'Health/Check', 'Health/Watch']
const FOR_USERS =
  /^(KV\/(?!Compact)|Lease\/|Lock\/|Election\/|Machines\/|Watch\/|Cluster\/MemberList|Maintenance\/(Status|Alarm))/
const KEY = [10, 1, 0x6b]
const LEADER = [10, 8, ...KEY, 18, 1, 0x6b, 24, 1]
/** etcd looks at these before it asks who calls. Every other request is empty. */
const REQUESTS: Readonly<Record<string, readonly number[]>> = {
  'KV/Range': KEY,
  'KV/RangeStream': KEY,
  'KV/Put': KEY,
  'KV/DeleteRange': KEY,
  'KV/Txn': [10, 3, 26, 1, 0x6b],
  'Lock/Unlock': KEY,
  'Election/Proclaim': LEADER,
  'Election/Resign': LEADER,
  'Cluster/MemberAdd': [10, 18, ...Buffer.from('http://127.0.0.1:1')],
  'Cluster/MemberUpdate': [18, 18, ...Buffer.from('http://127.0.0.1:1')],
  'Auth/UserGet': KEY,
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('.') + 1)
}

async function walk(login: Login, paths: readonly string[]): Promise<Record<string, string>> {
  const endings: Record<string, string> = {}
  for (const path of paths) {
    const request = Uint8Array.from(REQUESTS[nameOf(path)] ?? [])
    const { code, message } = await login.grpc.ask(path, request, login.metadata)
    endings[nameOf(path)] = `${code} ${message}`
  }
  return endings
}

test('each method says what it needs of its caller', () => {
  expect([...METHOD_RULES.keys()].toSorted()).toEqual([...METHODS.keys()].toSorted())
})

onServer(
  (served) => {
    whileOff(served)
    whileOn(served)
    everyMethod(served)
  },
  ['--bcrypt-cost=4'],
)

function whileOff(served: Served): void {
  const anybody = (): Login => new Login(served.client.grpc)
  const unique = (): string => served.prefix()
  const revision = async (at = served.client): Promise<number> =>
    Number((await anybody().at(at).ask('Auth/AuthStatus'))['authRevision'])

  test('while it is off nobody logs in, tokens are ignored, and turning it off changes nothing', async () => {
    const admin = anybody()
    expect(await admin.try('Auth/Authenticate', { name: 'root' })).toBe(
      '9 etcdserver: authentication is not enabled',
    )
    expect(await new Login(admin.grpc, 'nonsense').try('KV/Put', { key: 'a' })).toBe(ACCEPTED)
    await admin.ask('Auth/AuthDisable')
    expect(await admin.ask('Auth/AuthStatus')).not.toHaveProperty('enabled')
    expect(await revision()).toBe(1)
  })

  test('each change raises the auth revision by one on all members, and leaves that of the keys', async () => {
    const [admin, name] = [anybody(), unique()]
    const before = await revision()
    const { header } = await admin.ask('KV/Range', { key: 'a' })
    const changes = [
      ['UserAdd', { name }],
      ['UserChangePassword', { name, password: 'other' }],
      ['RoleAdd', { name }],
      ['RoleGrantPermission', { name, perm: { key: 'a' } }],
      ['RoleRevokePermission', { role: name, key: 'a' }],
      ['UserGrantRole', { user: name, role: name }],
      ['UserRevokeRole', { name, role: name }],
      ['RoleDelete', { role: name }],
      ['UserDelete', { name }],
    ] as const
    for (const [count, [method, request]] of changes.entries()) {
      const answer = await admin.ask(`Auth/${method}`, request)
      expect(answer['header']).toMatchObject({
        revision: (header as { revision: string }).revision,
      })
      for (const at of served.clients) expect(await revision(at)).toBe(before + count + 1)
    }
  })

  test('what cannot be done is refused with its reason, and changes nothing', async () => {
    const [admin, name, none] = [anybody(), unique(), 'none']
    await admin.addUser(name, [['READ', 'a', 'c']])
    const before = await revision()
    const perm = (key: string, end = '') => ({ name, perm: { key, range_end: end } })
    const cases = [
      ['UserAdd', {}, NOBODY],
      ['UserAdd', { name }, '9 etcdserver: user name already exists'],
      [
        'UserAdd',
        { name: none, password: 'é'.repeat(37) },
        '2 bcrypt: password length exceeds 72 bytes',
      ],
      ['UserGet', { name: none }, NO_USER],
      ['UserDelete', { name: none }, NO_USER],
      ['UserChangePassword', { name: none, password: 'x' }, NO_USER],
      ['UserGrantRole', { user: none, role: name }, NO_USER],
      ['UserGrantRole', { user: name, role: none }, NO_ROLE],
      ['UserGrantRole', { user: name, role: name }, ACCEPTED],
      ['UserRevokeRole', { name: none, role: name }, NO_USER],
      ['UserRevokeRole', { name, role: none }, '9 etcdserver: role is not granted to the user'],
      ['RoleAdd', {}, '3 etcdserver: role name is empty'],
      ['RoleAdd', { name }, '9 etcdserver: role name already exists'],
      ['RoleGet', { role: none }, NO_ROLE],
      ['RoleDelete', { role: none }, NO_ROLE],
      ['RoleGrantPermission', { ...perm('a'), name: none }, NO_ROLE],
      ['RoleGrantPermission', { name }, '3 etcdserver: permission not given'],
      ['RoleGrantPermission', perm(''), INVALID],
      ['RoleGrantPermission', perm('b', 'b'), INVALID],
      ['RoleGrantPermission', perm('b', 'a'), INVALID],
      ['RoleRevokePermission', { role: none, key: 'a' }, NO_ROLE],
      [
        'RoleRevokePermission',
        { role: name, key: 'a' },
        '9 etcdserver: permission is not granted to the role',
      ],
    ] as const
    for (const [method, request, ending] of cases) {
      expect([method, await admin.try(`Auth/${method}`, request)]).toEqual([method, ending])
    }
    expect(await revision()).toBe(before)
  })

  test('names are listed in order and permissions by key; a deleted role is taken from its users', async () => {
    const [admin, prefix] = [anybody(), unique()]
    const [a, b, c] = [`${prefix}Z`, `${prefix}\uffee`, `${prefix}\u{1f511}`]
    for (const name of [c, a, b]) await admin.addUser(name)
    for (const role of [c, a]) await admin.ask('Auth/UserGrantRole', { user: b, role })
    const own = (names: unknown) => (names as string[]).filter((name) => name.startsWith(prefix))
    expect(own((await admin.ask('Auth/UserList'))['users'])).toEqual([a, b, c])
    expect(own((await admin.ask('Auth/RoleList'))['roles'])).toEqual([a, b, c])
    expect((await admin.ask('Auth/UserGet', { name: b }))['roles']).toEqual([a, b, c])
    await admin.ask('Auth/RoleDelete', { role: a })
    expect((await admin.ask('Auth/UserGet', { name: b }))['roles']).toEqual([b, c])
    await admin.grant(b, ['WRITE', 'y', '\0'])
    await admin.grant(b, ['READ', 'x'])
    await admin.grant(b, ['READWRITE', 'y', '\0'])
    expect((await admin.ask('Auth/RoleGet', { role: b }))['perm']).toEqual([
      { key: 'x' },
      { permType: 'READWRITE', key: 'y', range_end: '\0' },
    ])
  })

  test('turning it on needs the user root with the role root', async () => {
    const admin = anybody()
    await admin.try('Auth/UserDelete', { name: 'root' })
    expect(await admin.try('Auth/AuthEnable')).toBe('9 etcdserver: root user does not exist')
    await admin.ask('Auth/UserAdd', { name: 'root', password: ROOT_PASSWORD })
    expect(await admin.try('Auth/AuthEnable')).toBe(
      '9 etcdserver: root user does not have root role',
    )
  })
}

function whileOn(served: Served): void {
  const anybody = (): Login => new Login(served.client.grpc)

  test('turning it on leaves the revision; turning it off raises it and ends every token', async () => {
    const root = await anybody().asRoot()
    const before = Number((await anybody().ask('Auth/AuthStatus'))['authRevision'])
    await root.ask('Auth/AuthEnable')
    await root.ask('Auth/AuthDisable')
    expect(await anybody().at(served.clients.at(-1)!).try('KV/Put', { key: 'a' })).toBe(ACCEPTED)
    await anybody().ask('Auth/AuthEnable')
    const status = await anybody().ask('Auth/AuthStatus')
    expect(status).toMatchObject({ enabled: true, authRevision: String(before + 1) })
    expect(await root.try('KV/Range', { key: 'a' })).toBe(BAD_TOKEN)
    const { body } = await ask(`${served.urls[0]}/metrics`)
    expect(body).toContain(`\netcd_debugging_auth_revision ${before + 1}\n`)
  })

  test('root cannot be taken away, and its role shows every key', async () => {
    const root = await anybody().asRoot()
    await root.try('Auth/RoleAdd', { name: 'root' })
    expect(await root.try('Auth/UserDelete', { name: 'root' })).toBe(INVALID)
    expect(await root.try('Auth/RoleDelete', { role: 'root' })).toBe(INVALID)
    expect(await root.try('Auth/UserRevokeRole', { name: 'root', role: 'root' })).toBe(INVALID)
    const { perm } = await root.ask('Auth/RoleGet', { role: 'root' })
    expect(perm).toEqual([{ permType: 'READWRITE', range_end: '\0' }])
  })

  test('a login needs the right password; a hash may be given in its place (X11)', async () => {
    const [root, name] = [await anybody().asRoot(), served.prefix()]
    const logIn = (user: string, password: string) =>
      anybody().try('Auth/Authenticate', { name: user, password })
    await root.ask('Auth/UserAdd', { name })
    await root.ask('Auth/UserAdd', { name: `${name}cn`, options: { no_password: true } })
    expect(await logIn(name, '')).toBe(ACCEPTED)
    expect(await logIn(name, 'x')).toBe(WRONG_PASSWORD)
    expect(await logIn('none', '')).toBe(WRONG_PASSWORD)
    expect(await logIn(`${name}cn`, '')).toBe(
      '2 auth: authentication failed, password was given for no password user',
    )
    const hashedPassword = base64(SECRET_HASH)
    await root.ask('Auth/UserChangePassword', { name, hashedPassword })
    expect([await logIn(name, ''), await logIn(name, 'secret')]).toEqual([WRONG_PASSWORD, ACCEPTED])
    await root.ask('Auth/UserChangePassword', { name, hashedPassword, password: 'x'.repeat(72) })
    expect(await logIn(name, 'secret')).toBe(WRONG_PASSWORD)
    expect(await logIn(name, 'x'.repeat(72))).toBe(ACCEPTED)
    await root.ask('Auth/UserChangePassword', { name })
    expect(await logIn(name, '')).toBe(WRONG_PASSWORD)
  })

  test('a token holds on every member at once, and ends with its password or its user (X11)', async () => {
    const [root, name] = [await anybody().asRoot(), served.prefix()]
    await root.addUser(name, [['READ', 'a']])
    const everywhere = (login: Login) =>
      Promise.all(served.clients.map((at) => login.at(at).try('KV/Range', { key: 'a' })))
    const first = await root.logIn(name)
    expect(first.token).toMatch(/^[A-Za-z]{16}\.\d+$/)
    expect(new Set(await everywhere(first))).toEqual(new Set([ACCEPTED]))
    const forged = new Login(root.grpc, first.token!.replace(/^[A-Za-z]+/, 'a'.repeat(16)))
    expect(await forged.try('KV/Range', { key: 'a' })).toBe(BAD_TOKEN)
    await root.ask('Auth/UserChangePassword', { name, password: name })
    expect(await first.try('KV/Range', { key: 'a' })).toBe(BAD_TOKEN)
    expect(await everywhere(first)).not.toContain(ACCEPTED)
    const second = await root.logIn(name)
    await root.ask('Auth/UserDelete', { name })
    await root.ask('Auth/UserAdd', { name, password: name })
    expect(await second.try('Lease/LeaseGrant', { TTL: 60 })).toBe(BAD_TOKEN)
  })

  test('a user may look at itself and at its own roles', async () => {
    const [root, name] = [await anybody().asRoot(), served.prefix()]
    await root.addUser(name)
    const user = await root.logIn(name)
    expect((await user.ask('Auth/UserGet', { name }))['roles']).toEqual([name])
    expect(await user.try('Auth/RoleGet', { role: name })).toBe(ACCEPTED)
    expect(await user.try('Auth/UserGet', { name: 'root' })).toBe(DENIED)
    expect(await user.try('Auth/RoleGet', { role: 'root' })).toBe(DENIED)
    expect(await user.try('Auth/UserChangePassword', { name, password: 'x' })).toBe(DENIED)
  })

  test('the JSON gateway takes the token as Authorization; probes and metrics need none', async () => {
    const url = served.urls.at(-1)!
    const post = async (path: string, request: object, headers = {}) => {
      const body = JSON.stringify(request)
      const answer = await ask(`${url}/v3/${path}`, { method: 'POST', body, headers })
      return { status: answer.status, ...(JSON.parse(answer.body) as { token?: string }) }
    }
    await anybody().asRoot()
    const { token } = await post('auth/authenticate', { name: 'root', password: ROOT_PASSWORD })
    for (const authorization of [token, `Bearer ${token}`]) {
      const listed = await post('auth/user/get', { name: 'root' }, { authorization })
      expect(listed).toMatchObject({ status: 200, roles: ['root'] })
    }
    const key = base64('a')
    expect(await post('kv/range', { key })).toMatchObject({ status: 400, code: 3 })
    const refused = await post('kv/range', { key }, { authorization: 'nonsense' })
    expect(refused).toMatchObject({ status: 401, code: 16 })
    for (const path of ['/health', '/livez', '/readyz', '/metrics', '/version']) {
      expect([path, (await ask(url + path)).status]).toEqual([path, 200])
    }
  })
}

function everyMethod(served: Served): void {
  const judged = (): string[] =>
    [...METHODS.keys()].filter((path) => {
      // etcd ends the call of an observer who may not look without a word.
      if (served.isEtcd && /^\/raftbase\.|Observe$/.test(path)) return false
      // A watch refuses its watchers one by one.
      return !OPEN.includes(nameOf(path)) && nameOf(path) !== 'Watch/Watch'
    })

  test('every method refuses a caller without a token, or with a wrong one (X1)', async () => {
    const { grpc } = await new Login(served.client.grpc).asRoot()
    expect(await walk(new Login(grpc), judged())).toEqual(all(judged(), NOBODY))
    expect(await walk(new Login(grpc, 'nonsense'), judged())).toEqual(all(judged(), BAD_TOKEN))
    expect(await grpc.ask('/grpc.health.v1.Health/Check', new Uint8Array(0))).toMatchObject({
      code: 0,
    })
  })

  test('a user without the role root is refused all administration (X10)', async () => {
    const [root, name] = [await new Login(served.client.grpc).asRoot(), served.prefix()]
    await root.addUser(name, [['READWRITE', '\0', '\0']])
    const user = await root.logIn(name)
    const paths = judged().filter((path) => !FOR_USERS.test(nameOf(path)))
    expect(await walk(user, paths)).toEqual(all(paths, DENIED))
    for (const action of ['ACTIVATE', 'DEACTIVATE']) {
      expect(await user.try('Maintenance/Alarm', { action, alarm: 'NOSPACE' })).toBe(DENIED)
    }
    for (const method of ['Maintenance/Alarm', 'Maintenance/Status', 'Cluster/MemberList']) {
      expect(await user.try(method)).toBe(ACCEPTED)
    }
    await root.ask('Auth/UserGrantRole', { user: name, role: 'root' })
    for (const method of ['Maintenance/HashKV', 'Maintenance/Snapshot', 'Auth/UserList']) {
      expect(await user.try(method)).toBe(ACCEPTED)
    }
    expect(await user.try('KV/Compact', { revision: 1 })).not.toBe(DENIED)
  })
}

/** The services of locks and elections give every refusal the code Unknown. */
function all(paths: readonly string[], ending: string): Record<string, string> {
  const unknown = ending.replace(/^\d+/, '2')
  return Object.fromEntries(
    paths.map((path) => [nameOf(path), path.startsWith('/v3') ? unknown : ending]),
  )
}
