// Tests `connect` with a user and both kinds of token. It logs in, renews its token, and applies
// nothing twice (X11).

import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { systemTimers } from '../../../lib/clock.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../member/src/client/rpc-client.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { withLogin } from '../../../member/src/client/login.ts'
import { LEASE_GRANT, LEASE_KEEP_ALIVE, LEASE_REVOKE } from '../../../member/src/client/methods.ts'
import { connect, type ConnectedCluster } from '../../../member/src/sdk/index.ts'
import { type Login, ROOT_LOGIN, UserAdmin } from '../../support/user-admin.ts'
import { onLoneServer } from './support/lone-servers.ts'

const SUM = {
  name: 'sum',
  version: 1,
  initial: () => ({ sum: 0 }),
  apply: (state: { sum: number }, n: number) => (state.sum += n),
}

async function tokenFlag(kind: string, directory: string): Promise<string> {
  if (kind === 'simple') return '--auth-token=simple'
  const path = join(directory, 'jwt.key')
  await writeFile(path, 'a secret that signs the tokens of this test')
  return `--auth-token=jwt,priv-key=${path},sign-method=HS256,ttl=10m`
}

describe.each(['simple', 'jwt'])('with %s tokens', (kind) => {
  onLoneServer(
    async ({ directory, ports }) => [
      `--listen-client-urls=http://127.0.0.1:${ports[0]}`,
      `--advertise-client-urls=http://127.0.0.1:${ports[0]}`,
      '--bcrypt-cost=4',
      await tokenFlag(kind, directory),
    ],
    (server) => {
      const url = (): string => `http://127.0.0.1:${server.ports[0]}`
      const connected = (login?: Login): ConnectedCluster => {
        const cluster = connect({ endpoints: url(), ...login })
        onTestFinished(() => cluster.close())
        return cluster
      }
      let admin: UserAdmin
      let shop: Login
      beforeAll(async () => {
        admin = new UserAdmin(url())
        await admin.addRoot()
        const prefixes = ['shop/', 'lock/till/', 'lead/boss/', 'machine/sum/']
        shop = await admin.addUser('shop', [
          ...prefixes.map((prefix) => ({ may: 'READWRITE', prefix }) as const),
          { may: 'READ', key: 'motto' },
        ])
        await admin.turn('on')
      })

      test('a program that names its user keeps working when authentication is enabled', async () => {
        await admin.turn('off')
        const { kv } = connected(shop)
        await kv.put('elsewhere', 'while it is off')
        await admin.turn('on')
        await kv.put('shop/early', '1')
        await expect(kv.put('elsewhere', '')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
      })

      test.each([
        ['no user', undefined, 'UNAUTHENTICATED', /give user and password/],
        ['a wrong password', { user: 'shop', password: 'x' }, 'UNAUTHENTICATED', /is wrong/],
        ['no permission', 'shop', 'PERMISSION_DENIED', /no role of the user/],
      ] as const)('with %s every kind of call is refused', async (_, who, code, message) => {
        const cluster = connected(who === 'shop' ? shop : who)
        const calls = [
          () => cluster.kv.put('other', '1'),
          () => cluster.kv.get('other'),
          () => cluster.watch({ prefix: 'other' }).next(),
          () => cluster.lock('other', () => 1),
          () => cluster.lead('other', () => 1),
          () => cluster.machine({ ...SUM, name: 'other' }),
        ]
        for (const call of calls) {
          const refused = call()
          await expect(refused).rejects.toMatchObject({ name: 'RaftbaseError', code })
          await expect(refused).rejects.toThrow(message)
        }
        expect((await connected(ROOT_LOGIN).kv.get('other')).value).toBeUndefined()
      })

      test('permission on one key is enough to watch it from its current value', async () => {
        await connected(ROOT_LOGIN).kv.put('motto', 'open')
        const changes = connected(shop).watch({ key: 'motto', isComplete: true })
        expect((await changes.next()).value).toMatchObject({ entry: { value: 'open' } })
        await changes.return()
      })

      test('writes, a watch, a lock, a leader and a machine keep working while tokens are invalidated', async () => {
        const cluster = connected(shop)
        const { revision: since } = await cluster.kv.put('shop/count', 0)
        const seen: number[] = []
        const watching = (async () => {
          for await (const change of cluster.watch({ key: 'shop/count', since })) {
            if (change.type === 'put' && seen.push(Number(change.entry.value)) === 24) return
          }
        })()
        using machine = await cluster.machine(SUM)
        const work = async ({ kv }: Pick<ConnectedCluster, 'kv'>): Promise<void> => {
          for (let n = 1; n <= 24; n++) {
            // Tokens are invalidated before, during and after writes.
            const ending = n % 4 === 0 ? admin.setPassword(shop) : undefined
            if (n % 8 === 0) await ending
            await (n % 3 === 0 ? kv : cluster.kv).put('shop/count', n)
            expect(await machine.propose(1)).toBe(n)
            await ending
          }
        }
        let turns = 0
        const lead = (): Promise<void> => {
          turns++
          return cluster.lock('till', work, { ttlSeconds: 60 })
        }
        await cluster.lead('boss', lead, { ttlSeconds: 60 })
        await watching
        expect(seen).toEqual(Array.from({ length: 24 }, (_, i) => i + 1))
        expect(turns).toBe(1)
      })

      test('a lease is renewed and revoked with a new token each', async () => {
        const options = { endpoints: [url()], credentials: {}, timers: systemTimers, first: 0 }
        const account = { name: shop.user, password: shop.password }
        const channel = withLogin(new Http2Channel(options), account, SYSTEM_DEPENDENCIES)
        onTestFinished(() => channel.close())
        const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
        const { ID } = await rpc.call(LEASE_GRANT, { ID: 0n, TTL: 600n })
        await admin.setPassword(shop)
        expect(await rpc.call(LEASE_KEEP_ALIVE, { ID })).toMatchObject({ TTL: 600n })
        await admin.setPassword(shop)
        await rpc.call(LEASE_REVOKE, { ID })
        expect(await rpc.call(LEASE_KEEP_ALIVE, { ID })).toMatchObject({ TTL: 0n })
      })

      test('a watch resumes with a new token after a restart', async () => {
        const cluster = connected(shop)
        const { revision: since } = await cluster.kv.put('shop/door', 'shut')
        const seen: unknown[] = []
        const watching = (async () => {
          for await (const change of cluster.watch({ key: 'shop/door', since })) {
            if (seen.push(change.type) === 2) return
          }
        })()
        await cluster.kv.put('shop/door', 'open')
        await expect.poll(() => seen).toEqual(['put'])
        await admin.setPassword(shop)
        await server.restart()
        await connected(ROOT_LOGIN).kv.delete('shop/door')
        await watching
        expect(seen).toEqual(['put', 'delete'])
      })
    },
  )
})
