// Floods a real member with disposable keys through the library, beside durable writes.

import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../member/src/sdk/index.ts'
import { startSite } from '../tools/undo/support.ts'

const QUOTA = 8 * 1024 * 1024
const PAGE = 'x'.repeat(20_000)

test('a cache flood evicts only the oldest cache keys, while durable writes go on [nightly]', async () => {
  const site = await startSite(1, [`--quota-backend-bytes=${QUOTA}`])
  onTestFinished(() => site.close())
  const cluster = connect({ endpoints: site.url })
  onTestFinished(() => cluster.close())
  const { kv } = cluster
  await kv.increment('counter', { disposable: 'counter' })
  await kv.put('message', 'm', { disposable: 'message', ttlSeconds: 600 })
  await kv.put('kept', 'first', { disposable: 'cache' })
  await kv.put('kept', 'second')
  for (let round = 0; round < 50; round++) {
    const names = Array.from({ length: 30 }, (_, i) => `cache/${round}/${i}`)
    await Promise.all([
      ...names.map((name) => kv.put(name, PAGE, { disposable: 'cache' })),
      kv.put(`session/${round}`, PAGE, { ttlSeconds: 600 }),
      cluster.lock('lock', (held) => held.kv.increment('rounds')),
    ])
  }
  const keys = (await Array.fromAsync(kv.list())).map(({ key }) => key)
  const countOf = (prefix: string) => keys.filter((key) => key.startsWith(prefix)).length
  const prefixes = ['counter', 'message', 'kept', 'session/', 'cache/49/', 'cache/45/']
  expect(prefixes.map(countOf)).toEqual([1, 1, 1, 50, 30, 0])
  await expect(kv.put('large', PAGE.repeat(30), { disposable: 'message' })).rejects.toMatchObject({
    code: 'NO_SPACE',
    message: expect.stringContaining('larger than the space of its whole class'),
    details: { reason: 'exceedsClass' },
  })
})
