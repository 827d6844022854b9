// Calls that reach an instance's own member over the thread's port have no rights of their own.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type * as Library from '../../../../member/src/sdk/index.ts'
import { readDiscovery } from '../../../../member/src/sdk/discovery/options.ts'
import { locatingChannel } from '../../../../member/src/sdk/discovery/routed-channel.ts'
import * as auth from '../../../../member/src/wire/auth.gen.ts'
import { freePortOffset } from '../../../support/free-ports.ts'
import { LIBRARY, Platform } from './platform.ts'

const { openCluster } = createRequire(import.meta.url)(LIBRARY) as typeof Library

test('the only voter calls its member as its user, and is refused without one', async () => {
  const { secret, folder } = new Platform()
  const discovery = { discover: '127.0.0.1', secret, basePort: 2379 + (await freePortOffset()) }
  const options = { ...discovery, voters: 1, dataDir: join(folder, 'data'), bcryptCost: 4 }
  const anonymous = await openCluster({ ...options, instance: false })
  onTestFinished(() => anonymous.close())
  await anonymous.kv.put('key', 'value')

  const admin = locatingChannel(readDiscovery(discovery), undefined, () => undefined)
  onTestFinished(() => admin.close())
  const steps = {
    UserAdd: auth.encodeAuthUserAddRequest(
      auth.newAuthUserAddRequest({ name: 'root', password: secret }),
    ),
    UserGrantRole: auth.encodeAuthUserGrantRoleRequest({ user: 'root', role: 'root' }),
    AuthEnable: new Uint8Array(0),
  }
  admin.start()
  await admin.served
  for (const [method, request] of Object.entries(steps)) {
    const { status } = await admin.call(`/etcdserverpb.Auth/${method}`, request, {})
    expect(status).toMatchObject({ code: 0, message: '' })
  }

  const refusal = { code: 'UNAUTHENTICATED' }
  await expect(anonymous.kv.put('key', 'other')).rejects.toMatchObject(refusal)
  await expect(anonymous.watch().next()).rejects.toMatchObject(refusal)
  const saving = anonymous.saveSnapshot(join(folder, 'snapshot'), { isLocal: true })
  await expect(saving).rejects.toMatchObject(refusal)
  await anonymous.close()

  await using root = await openCluster({ ...options, user: 'root', password: secret })
  const { revision: since } = await root.kv.put('key', '')
  // The watches share calls, and together they receive more than the port lets stay unread.
  const changes = Array.from({ length: 200 }, () => root.watch({ key: 'key', since }).next())
  await root.kv.put('key', 'x'.repeat(300_000))
  for (const { value } of await Promise.all(changes)) expect(value?.type).toBe('put')
})
