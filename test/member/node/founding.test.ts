// Founders with blank disks: a new cluster is made at once, and one that has lost its disk never votes for a member that is
// behind, whoever of the others is away meanwhile (promises 1 and 6).

import { rm } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { decideBootstrap, type PeerKnowledge } from '../../../member/src/node/start/founding.ts'
import { eventually } from '../../support/eventually.ts'
import { idOf, MemberGroup, type Running } from './member-group.ts'

const KEY = new TextEncoder().encode('greeting')
const VALUE = new TextEncoder().encode('acknowledged')

/** `blank`: with an empty log; `used`: with a log, and without a word of the one that asks; `knows`: it has heard of that one. */
type Said = 'blank' | 'used' | 'knows'

function answers(said: readonly Said[]): readonly PeerKnowledge[] {
  return said.map((what, i) => ({
    clusterId: 'c',
    memberId: idOf(`n${i}`),
    name: `n${i}`,
    takenPart: what === 'knows',
    isBlank: what === 'blank',
  }))
}

test.each<[number, readonly Said[], string]>([
  // A new cluster: a majority makes it.
  [2, [], 'waits'],
  [2, ['blank'], 'takesPart'],
  [3, [], 'waits'],
  [3, ['blank'], 'takesPart'],
  [5, ['blank'], 'waits'],
  [5, ['blank', 'blank'], 'takesPart'],
  // One that may exist: one of those asked was in each majority that this member can have been in.
  [2, ['used'], 'takesPart'],
  [3, ['used'], 'waits'],
  [3, ['used', 'blank'], 'waits'],
  [3, ['used', 'used'], 'takesPart'],
  [4, ['used', 'used'], 'takesPart'],
  [5, ['used', 'blank'], 'waits'],
  [5, ['used', 'used', 'blank'], 'waits'],
  [5, ['used', 'used', 'used'], 'takesPart'],
  // One that knows it is enough.
  [3, ['knows'], 'forgot'],
  [5, ['blank', 'blank', 'used', 'knows'], 'forgot'],
])('of %i founders, told %j, a blank one %s', (count, said, expected) => {
  expect(decideBootstrap(count, answers(said)).type).toBe(expected)
})

async function everyone(group: MemberGroup): Promise<void> {
  for (const { name, host } of group.running.values()) {
    await eventually(`the readiness of ${name}`, () => host.isReady() || undefined)
  }
}

/** Resolves once the blank one has been answered, and has made of it what it makes. */
async function isAnswered(group: MemberGroup, { host }: Running): Promise<void> {
  const before = group.answeredCount
  const isParked = (): boolean => host.status().state === 'parked'
  await eventually('answers', () => group.answeredCount > before + 1 || isParked() || undefined)
}

test('a lost disk does not make a majority with a member that is behind (F60)', async () => {
  const group = await MemberGroup.create(['a', 'b', 'c'])
  for (const name of ['a', 'b', 'c']) await group.start(name)
  await everyone(group)
  await group.stop('c')
  const { host } = await group.leader()
  await host.mustServe().put({ key: KEY, value: VALUE }, { timeoutMs: 5000 })
  await group.stop('a')
  await group.stop('b')
  await rm(group.dataDir('b'), { recursive: true })

  // The blank one is there first: nobody can tell it anything.
  const blank = await group.start('b')
  expect(blank.host.status().state).toBe('running')
  const behind = await group.start('c')
  await isAnswered(group, blank)
  expect(blank.host.status().term).toBe(0)
  expect(behind.host.status().leader).toBeUndefined()

  await group.start('a')
  await eventually('that it is parked', () => blank.host.status().state === 'parked' || undefined)
  expect(blank.host.status().dataDirectory).toMatchObject({
    state: 'AwaitingReplacement',
    detail: expect.stringContaining('knows b as a member') as string,
  })
  await group.leader()
  const read = await behind.host
    .mustServe()
    .get({ key: KEY, consistency: 'linearizable' }, { timeoutMs: 5000 })
  expect(read.kv?.value).toEqual(VALUE)
})

test('a founder that nobody has heard of waits for one that may have', async () => {
  const group = await MemberGroup.create(['a', 'b', 'c'])
  await group.start('a')
  await group.start('b')
  await everyone(group)
  await group.stop('b')
  // With `a` alone `c` could make a majority: it cannot know what it once made with `b`.
  const late = await group.start('c')
  await isAnswered(group, late)
  expect(late.host.status()).toMatchObject({ term: 0, role: 'follower' })
  await group.start('b')
  await everyone(group)
  expect(late.host.status().dataDirectory.state).toBe('Valid')
})
