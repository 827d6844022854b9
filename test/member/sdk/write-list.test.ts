// Tests `kv.write` on an embedded member.

import { expect, test } from 'vitest'
import { sharedMember } from './embed/support/embedded.ts'

const emptied = sharedMember()

test('a list of writes is applied whole, or not at all if a key is at another revision', async () => {
  const { kv } = (await emptied()).member
  const { revision } = await kv.put('old', 'x')
  const write = (old: number, other: number) =>
    kv.write([
      { type: 'put', key: 'new', value: 'y', ttlSeconds: 600 },
      { type: 'delete', key: 'old', ifRevision: old },
      { type: 'check', key: 'other', ifRevision: other },
    ])
  await expect(write(0, 0)).rejects.toMatchObject({ code: 'CONDITION_FAILED' })
  await expect(write(revision, revision)).rejects.toMatchObject({ code: 'CONDITION_FAILED' })
  expect(await write(revision, 0)).toEqual({ revision: revision + 1 })
  expect(await Array.fromAsync(kv.list(), ({ key }) => key)).toEqual(['new'])
  expect(await kv.expiry('new')).toBeDefined()
})

test.each([
  ['writes', { key: 'k' }],
  ['ifRevision', { type: 'check', key: 'k' }],
  ['value', { type: 'put', key: 'k' }],
  ['revision', { type: 'delete', key: 'k', revision: 1 }],
])('a mistake in %s is refused by that name', async (field, write) => {
  const { kv } = (await emptied()).member
  await expect(kv.write([write as never])).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    details: { field },
  })
})
