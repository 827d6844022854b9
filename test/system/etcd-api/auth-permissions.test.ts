// Tests a user's permissions on ranges, transactions, watches, leases, locks and elections (X10).

import { expect, test } from 'vitest'
import { ACCEPTED, base64, DENIED, type Grant, Login, type Stream } from './support/auth-client.ts'
import { onServer, type Served } from './support/servers.ts'

const NOT_PERMITTED = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied'

interface Scene {
  readonly root: Login
  /** Connected to a different member than root, if there are several. */
  readonly user: Login
  /** The name of both the user and its role. */
  readonly name: string
}

async function sceneOf(served: Served, grants: readonly Grant[]): Promise<Scene> {
  const [root, name] = [await new Login(served.client.grpc).asRoot(), served.prefix()]
  await root.addUser(name, grants)
  return { root, name, user: (await root.logIn(name)).at(served.clients.at(-1)!) }
}

function create(stream: Stream, key: string, end = ''): ReturnType<Stream['next']> {
  stream.send({ create_request: { key, range_end: end } })
  return stream.next()
}

onServer(
  (served) => {
    keys(served)
    watches(served)
    leases(served)
    locksAndElections(served)
  },
  ['--bcrypt-cost=4'],
)

function keys(served: Served): void {
  test('a range is allowed if the permissions of all roles together cover it', async () => {
    const { root, user, name } = await sceneOf(served, [
      ['READ', 'b', 'd'],
      ['READWRITE', 'f'],
      ['WRITE', 'h', 'j'],
      ['READ', 'x', '\0'],
    ])
    await root.ask('Auth/RoleAdd', { name: `${name}more` })
    await root.grant(`${name}more`, ['READWRITE', 'c', 'f'])
    await root.ask('Auth/UserGrantRole', { user: name, role: `${name}more` })
    const cases = [
      ['a', '', ''],
      ['b', '', 'r'],
      ['b', 'f\0', 'r'],
      ['c', 'f\0', 'rw'],
      ['f', '', 'rw'],
      ['f\0', '', ''],
      ['f', 'g', ''],
      ['f', '\0', ''],
      ['a', 'c', ''],
      ['h', 'j', 'w'],
      ['j', '', ''],
      ['b', 'z', ''],
      ['y', '\0', 'r'],
      ['\0', '\0', ''],
    ] as const
    for (const [key, end, allowed] of cases) {
      const range = { key, range_end: end }
      const endings = await Promise.all([
        user.try('KV/Range', range),
        user.try('KV/RangeStream', range),
        user.try('KV/Txn', { success: [{ request_range: range }] }),
        user.try('KV/DeleteRange', range),
        user.try('KV/DeleteRange', { ...range, prev_kv: true }),
      ])
      const may = (use: string): string => (allowed.includes(use) ? ACCEPTED : DENIED)
      const read = may('r')
      expect([range, ...endings]).toEqual([range, read, read, read, may('w'), may('rw')])
      expect([range, await user.try('KV/Range', { ...range, serializable: true })]).toEqual([
        range,
        read,
      ])
    }
  })

  test('a put needs write permission, and read permission for prev_kv; a permission change applies immediately', async () => {
    const { root, user, name } = await sceneOf(served, [['WRITE', 'p']])
    expect(await user.try('KV/Put', { key: 'p' })).toBe(ACCEPTED)
    expect(await user.try('KV/Put', { key: 'q' })).toBe(DENIED)
    expect(await user.try('KV/Put', { key: 'p', prev_kv: true })).toBe(DENIED)
    await root.grant(name, ['READWRITE', 'p'])
    expect(await user.try('KV/Put', { key: 'p', prev_kv: true })).toBe(ACCEPTED)
    await root.ask('Auth/UserRevokeRole', { name, role: name })
    const endings = [user.try('KV/Put', { key: 'p' }), user.try('KV/Range', { key: 'p' })]
    expect(await Promise.all(endings)).toEqual([DENIED, DENIED])
  })

  test('a transaction needs the permissions of its guards and both branches, at any depth', async () => {
    const { root, user } = await sceneOf(served, [
      ['READWRITE', 'own'],
      ['READ', 'seen'],
      ['WRITE', 'blind'],
    ])
    const mark = served.prefix()
    const own = { request_put: { key: 'own', value: mark } }
    const forbidden = [
      { compare: [{ key: 'blind' }] },
      { compare: [{ key: 'seen', range_end: '\0' }] },
      { failure: [{ request_range: { key: 'blind' } }] },
      { failure: [{ request_put: { key: 'seen' } }] },
      { failure: [{ request_put: { key: 'blind', prev_kv: true } }] },
      { failure: [{ request_delete_range: { key: 'seen' } }] },
      { failure: [{ request_delete_range: { key: 'blind', prev_kv: true } }] },
    ]
    for (const part of forbidden) {
      const nested = { failure: [{ request_txn: { success: [{ request_txn: part }] } }] }
      for (const txn of [
        part,
        nested,
        { ...part, success: [own] },
        { ...nested, success: [own] },
      ]) {
        expect([txn, await user.try('KV/Txn', txn)]).toEqual([txn, DENIED])
      }
    }
    expect(JSON.stringify(await root.ask('KV/Range', { key: 'own' }))).not.toContain(mark)
    const inner = {
      success: [{ request_put: { key: 'blind' } }, { request_range: { key: 'seen' } }],
    }
    const txn = { compare: [{ key: 'seen' }], success: [own, { request_txn: inner }] }
    expect(await user.try('KV/Txn', txn)).toBe(ACCEPTED)
  })
}

function watches(served: Served): void {
  test('a watcher needs read permission on its whole range; a refused one takes no ID and leaves the call open', async () => {
    const { root, user } = await sceneOf(served, [['READ', 'w']])
    const refused = { watch_id: '-1', created: true, canceled: true }
    const stream = user.open('Watch/Watch')
    for (const [key, end] of [
      ['v', ''],
      ['w', '\0'],
      ['w', 'x'],
      ['', '\0'],
    ] as const) {
      expect(await create(stream, key, end)).toMatchObject({
        ...refused,
        cancel_reason: NOT_PERMITTED,
      })
    }
    const created = await create(stream, 'w')
    expect([created['watch_id'], created['canceled']]).toEqual([undefined, undefined])
    await root.ask('KV/Put', { key: 'w', value: 'seen' })
    expect(await stream.next()).toMatchObject({ events: [{ kv: { value: 'seen' } }] })
    const strangers = [
      [undefined, 'InvalidArgument desc = etcdserver: user name is empty'],
      ['nonsense', 'Unauthenticated desc = etcdserver: invalid auth token'],
    ] as const
    for (const [token, reason] of strangers) {
      const answer = await create(new Login(user.grpc, token).open('Watch/Watch'), 'w')
      expect(answer).toMatchObject({ ...refused, cancel_reason: `rpc error: code = ${reason}` })
    }
  })

  // etcd keeps sending events to such a watcher.
  test.skipIf(served.isEtcd)(
    'a watcher that loses its permission is canceled, and the others continue',
    async () => {
      const { root, user, name } = await sceneOf(served, [
        ['READ', 'kept'],
        ['READ', 'lost'],
      ])
      const stream = user.open('Watch/Watch')
      await create(stream, 'kept')
      await create(stream, 'lost')
      await root.ask('Auth/RoleRevokePermission', { role: name, key: 'lost' })
      await root.ask('KV/Put', { key: 'lost' })
      await root.ask('KV/Put', { key: 'kept' })
      expect(await stream.next()).toMatchObject({
        watch_id: '1',
        canceled: true,
        cancel_reason: NOT_PERMITTED,
      })
      expect(await stream.next()).toMatchObject({ events: [{ kv: { key: 'kept' } }] })
      await root.ask('Auth/UserChangePassword', { name, password: 'other' })
      expect(await stream.next()).toMatchObject({ canceled: true })
    },
  )

  test.skipIf(served.isEtcd)(
    'enabling authentication cancels the watchers of anonymous clients',
    async () => {
      const anybody = new Login(served.client.grpc)
      await (await anybody.asRoot()).ask('Auth/AuthDisable')
      const stream = anybody.open('Watch/Watch')
      expect(await create(stream, 'a')).not.toHaveProperty('canceled')
      await (await anybody.asRoot()).ask('KV/Put', { key: 'a' })
      expect((await stream.next())['cancel_reason']).toContain('user name is empty')
    },
  )
}

function leases(served: Served): void {
  test('a lease can be used only with permission on all of its keys', async () => {
    const { root, user, name } = await sceneOf(served, [['READWRITE', 'mine']])
    const { ID } = await user.ask('Lease/LeaseGrant', { TTL: 600 })
    const uses = async (): Promise<string[]> => {
      // After this read, the user's member knows the keys of the lease.
      await user.ask('KV/Range', { key: 'mine' })
      return [
        await user.try('Lease/LeaseTimeToLive', { ID }),
        await user.try('Lease/LeaseTimeToLive', { ID, keys: true }),
        await user.try('Lease/LeaseLeases'),
        await user.try('Lease/LeaseKeepAlive', { ID }),
        await user.try('KV/Put', { key: 'mine', lease: ID }),
        await user.try('KV/Txn', { failure: [{ request_put: { key: 'mine', lease: ID } }] }),
      ]
    }
    expect(new Set(await uses())).toEqual(new Set([ACCEPTED]))
    await root.ask('KV/Put', { key: 'theirs', lease: ID })
    expect(await uses()).toEqual([ACCEPTED, DENIED, DENIED, DENIED, DENIED, DENIED])
    await root.grant(name, ['READ', 'theirs'])
    expect(await uses()).toEqual([ACCEPTED, ACCEPTED, ACCEPTED, DENIED, DENIED, DENIED])
    expect(await user.try('Lease/LeaseRevoke', { ID })).toBe(DENIED)
    await root.grant(name, ['WRITE', 'theirs'])
    expect(await user.try('Lease/LeaseRevoke', { ID })).toBe(ACCEPTED)
  })

  test("a lease expires without any user's permission", async () => {
    const { root } = await sceneOf(served, [])
    const { ID } = await root.ask('Lease/LeaseGrant', { TTL: 3 })
    await root.try('KV/Put', { key: 'short', lease: ID })
    await expect
      .poll(async () => (await root.ask('Lease/LeaseLeases'))['leases'] ?? [])
      .not.toContainEqual({ ID })
  })
}

function locksAndElections(served: Served): void {
  test('a lock or an election needs to read and write the keys below its name', async () => {
    const { root, user } = await sceneOf(served, [
      ['READWRITE', 'open/', 'open0'],
      ['READ', 'shown/', 'shown0'],
      ['WRITE', 'hidden/', 'hidden0'],
    ])
    const { ID: lease } = await user.ask('Lease/LeaseGrant', { TTL: 600 })
    const denied = '2 etcdserver: permission denied'
    for (const method of ['Lock/Lock', 'Election/Campaign']) {
      expect(await user.try(method, { name: base64('open'), lease })).toBe(ACCEPTED)
      expect(await user.try(method, { name: base64('shown'), lease })).toEqual(denied)
      expect(await user.try(method, { name: base64('hidden'), lease })).toEqual(denied)
    }
    const other = await root.ask('Lease/LeaseGrant', { TTL: 600 })
    const won = await root.ask('Election/Campaign', { name: base64('shown'), lease: other['ID'] })
    const leader = won['leader'] as { readonly key: string }
    expect(await user.try('Election/Leader', { name: base64('shown') })).toBe(ACCEPTED)
    expect(await user.try('Election/Leader', { name: base64('hidden') })).toEqual(denied)
    expect(await user.try('Election/Proclaim', { leader, value: 'x' })).toEqual(denied)
    expect(await user.try('Election/Resign', { leader })).toEqual(denied)
    expect(await user.try('Lock/Unlock', { key: leader.key })).toEqual(denied)
    for (const ID of [lease, other['ID']]) await root.ask('Lease/LeaseRevoke', { ID })
  })

  test.skipIf(served.isEtcd)('an observer that loses its permission gets an error', async () => {
    const { root, user, name } = await sceneOf(served, [['READ', 'vote/', 'vote0']])
    await root.ask('Election/Campaign', { name: base64('vote'), value: 'first' })
    const stream = user.open('Election/Observe')
    stream.send({ name: base64('vote') })
    expect(await stream.next()).toMatchObject({ kv: { value: 'first' } })
    await root.ask('Auth/RoleDelete', { role: name })
    expect((await stream.call.ended()).message).toBe('etcdserver: permission denied')
  })
}
