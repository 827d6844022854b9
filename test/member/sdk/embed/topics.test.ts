// Tests the permissions and the space of topics on a real member.

import { expect, test } from 'vitest'
import { connect, startMember } from '../../../../member/src/sdk/index.ts'
import { UserAdmin } from '../../../support/user-admin.ts'
import { settingsOf } from './support/embedded.ts'

test('permissions apply by prefix, and a subscriber needs only to read', async () => {
  const [settings] = await settingsOf(1)
  const login = { user: 'chat', password: 'secret' }
  await using member = await startMember({ ...settings, ...login, bcryptCost: 4 })
  const admin = new UserAdmin(String(settings!.clientUrl))
  await admin.addRoot()
  await admin.addUser('chat', [
    { may: 'READWRITE', prefix: 'topic/chat/' },
    { may: 'READ', prefix: 'topic/news/' },
  ])
  await admin.turn('on')
  await admin.setPassword(login)
  await using client = connect({ endpoints: String(settings!.clientUrl), ...login })

  for (const topic of ['chat', 'chat/lobby']) {
    const subscription = client.subscribe(topic)
    await subscription.started
    await member.publish(topic, 'hello')
    expect((await subscription.next()).value).toMatchObject({ topic, value: 'hello' })
    await subscription.return()
  }
  const denied = { code: 'PERMISSION_DENIED' }
  const news = client.subscribe('news')
  await news.started
  await news.return()
  await expect(client.publish('news', '')).rejects.toMatchObject(denied)
  const other = client.subscribe('chatter')
  await expect(other.started).rejects.toMatchObject(denied)
  await expect(other.next()).rejects.toMatchObject(denied)
})

test('messages of four times the quota, each to a new topic, leave room for other keys [nightly]', async () => {
  const [settings] = await settingsOf(1)
  const quotaBackendBytes = 8 * 1024 * 1024
  await using member = await startMember({ ...settings, quotaBackendBytes })
  const message = Buffer.alloc(quotaBackendBytes / 64)
  for (let i = 0; i < 4 * 64; i++) await member.publish(`topic ${i}`, message)
  await member.kv.put('durable', Buffer.alloc(quotaBackendBytes / 8))
  expect((await member.kv.get('durable')).value).toHaveLength(quotaBackendBytes / 8)
})
