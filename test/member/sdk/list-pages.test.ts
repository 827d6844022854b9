// Tests lists of more keys than one response holds.

import { expect, test } from 'vitest'
import type { Keys, ListOptions } from '../../../member/src/sdk/keys.ts'
import { sharedMember } from './embed/support/embedded.ts'
import { Program } from './program.ts'

const emptied = sharedMember()

/** Two pages and a part of a third. */
const NAMES = Array.from({ length: 2100 }, (_, i) => `k/${String(i).padStart(4, '0')}`)
const BATCH_KEYS = 100

async function filled(): Promise<Keys> {
  const { kv } = (await emptied()).member
  for (let from = 0; from < NAMES.length; from += BATCH_KEYS) {
    await Promise.all(NAMES.slice(from, from + BATCH_KEYS).map((name) => kv.put(name, 'x')))
  }
  return kv
}

test('a limit gives that many keys, on whichever page it ends', async () => {
  const kv = await filled()
  for (const limit of [0, 1000, 1001, 2050, 2101]) {
    const listed = await Array.fromAsync(kv.list({ limit }), ({ key }) => key)
    expect(listed, `limit ${limit}`).toEqual(NAMES.slice(0, limit))
  }
})

test('revision 0 means the latest, and is the same revision for every page', async () => {
  const kv = await filled()
  const listed: string[] = []
  for await (const { key } of kv.list({ revision: 0 })) {
    if (listed.push(key) === 1) await kv.delete(NAMES.at(-1)!)
  }
  expect(listed).toEqual(NAMES)
})

type Change = (member: Program['member']) => unknown

/** Makes the change during the first page, and compacts during every page. */
async function listBesideCompactions(change: Change, options?: ListOptions): Promise<string[]> {
  const { member, cluster } = new Program()
  for (const name of NAMES) member.put(name)
  const listed: string[] = []
  for await (const { key } of cluster.kv.list({ prefix: 'k/', ...options })) {
    if (listed.push(key) === 1) change(member)
    if (listed.length % 1000 !== 1) continue
    member.put('other')
    member.compact()
  }
  return listed
}

test('a list outlasts compactions while its unread keys stay the same', async () => {
  expect(await listBesideCompactions((member) => member.delete(NAMES[0]!))).toEqual(NAMES)
})

test.each<[string, Change, string[]]>([
  ['rewritten', (member) => member.put(NAMES.at(-1)!), NAMES],
  ['deleted', (member) => member.delete(NAMES.at(-1)!), NAMES.slice(0, -1)],
  [
    'replaced by another',
    (member) => [member.delete(NAMES[1500]!), member.put('k/z')],
    [...NAMES.toSpliced(1500, 1), 'k/z'],
  ],
])('a compacted list whose unread key was %s continues only if asked', async (_, change, keys) => {
  const error = { code: 'REVISION_COMPACTED', details: { reason: 'listChanged' } }
  await expect(listBesideCompactions(change)).rejects.toMatchObject(error)
  expect(await listBesideCompactions(change, { compacted: 'continue' })).toEqual(keys)
})

test('a list continues after a key in either direction, and stays within its prefix', async () => {
  const kv = await filled()
  await Promise.all(['j', 'l'].map((key) => kv.put(key, 'x')))
  for (const after of [undefined, '\0', 'a', 'k/0005', 'k/2000x', 'z']) {
    const list = (reverse: boolean) =>
      Array.fromAsync(kv.list({ prefix: 'k/', after, reverse }), ({ key }) => key)
    expect(await list(false), `after ${after}`).toEqual(NAMES.filter((key) => key > (after ?? '')))
    expect(await list(true), `before ${after}`).toEqual(
      NAMES.filter((key) => key < (after ?? 'z')).toReversed(),
    )
  }
})
