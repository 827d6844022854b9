// An embedded member enforces the users of its cluster, and gives its program no permissions of its
// own.

import { expect, onTestFinished, test } from 'vitest'
import { startMember } from '../../../../member/src/sdk/index.ts'
import { UserAdmin } from '../../../support/user-admin.ts'
import { settingsOf } from './support/embedded.ts'

const SHOP = { user: 'shop', password: 'shop: pä$$ word' }

test("a program's calls are made as its user, and without a user are refused while its member still votes (X10)", async () => {
  const [first, second] = await settingsOf(2)
  const [known, unknown] = await Promise.all([
    startMember({ ...first, ...SHOP, bcryptCost: 4 }),
    startMember({ ...second }),
  ])
  onTestFinished(async () => {
    await Promise.all([known.close(), unknown.close()])
  })
  await known.kv.put('other', 'while it is off', { timeoutMs: 30_000 })
  const admin = new UserAdmin(String(first!.clientUrl))
  await admin.addRoot()
  await admin.addUser('shop', [
    { may: 'READWRITE', prefix: 'shop/' },
    { may: 'READWRITE', prefix: 'lock/till/' },
  ])
  await admin.turn('on')

  // With two members, each write needs both.
  const { revision: since } = await known.kv.put('shop/a', '1')
  await expect(known.kv.get('other')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' })
  for (const call of [() => unknown.kv.get('shop/a'), () => unknown.kv.put('shop/a', '2')]) {
    await expect(call()).rejects.toMatchObject({ code: 'UNAUTHENTICATED' })
  }
  await expect(unknown.watch().next()).rejects.toMatchObject({ code: 'UNAUTHENTICATED' })

  await admin.setPassword(SHOP)
  const changes = known.watch({ prefix: 'shop/', since })
  const change = changes.next()
  await known.lock('till', async ({ kv }) => {
    await admin.setPassword(SHOP)
    await kv.put('shop/a', '3')
  })
  expect((await change).value).toMatchObject({ entry: { value: '3' } })

  const ended = changes.next().catch((error: unknown) => error)
  await admin.call('user/revoke', { name: 'shop', role: 'shop' })
  expect(await ended).toMatchObject({ code: 'PERMISSION_DENIED' })
})

test('a user without a password is refused before anything starts', async () => {
  await expect(startMember({ user: 'shop' })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    details: { field: 'password' },
  })
})
