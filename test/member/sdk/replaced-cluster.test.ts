// Tests a client that stays up while its cluster is recreated or restored.

import { once } from 'node:events'
import { expect, test } from 'vitest'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { outcomeOf, Program } from './program.ts'

const REPLACED = { code: 'REVISION_COMPACTED', details: { reason: 'clusterReplaced' } }

/** Each key is one revision. */
function memberWith(...keys: readonly string[]): ApplyingMember {
  const member = new ApplyingMember({ level: 3 })
  for (const key of keys) member.put(key)
  return member
}

function collect<T>(items: AsyncIterable<T>) {
  const seen: T[] = []
  const read = async (): Promise<void> => {
    for await (const item of items) seen.push(item)
  }
  const ended = read().catch((error: unknown) => error)
  return { seen, outcome: outcomeOf(ended) }
}

test.each([
  ['a lower revision', memberWith('a'), /revision went back from 3 to 2/],
  ['another ID', Object.assign(memberWith('a', 'b', 'c'), { clusterId: 'c2' }), /another ID/],
])('watches and subscriptions fail on a cluster with %s', async (_, next, message) => {
  const program = new Program(memberWith('a', 'b'))
  const readers = [collect(program.cluster.watch()), collect(program.cluster.subscribe('t'))]
  await program.pass(0)
  program.moveTo(next)
  await program.pass(500)
  const value = { ...REPLACED, message: expect.stringMatching(message) }
  expect(readers).toMatchObject(readers.map(() => ({ seen: [], outcome: { value } })))
})

test('a reload also delivers a key that has the same revision in the new cluster', async () => {
  const program = new Program(memberWith('a', 'b'))
  const { seen } = collect(program.cluster.watch({ currentValuesFirst: true, missed: 'reload' }))
  await program.pass(0)
  const next = memberWith('a')
  program.moveTo(next)
  await program.pass(500)
  await program.cluster.kv.put('c', '')
  await program.pass(0)
  const changes = seen.map(({ type, key }) => `${type} ${key}`)
  expect(changes).toEqual(['put a', 'put b', 'put a', 'delete b', 'put c'])
})

test('a member that lags and a start revision in the future are no replacement', async () => {
  const program = new Program(memberWith('a', 'b'))
  const readers = [undefined, 4].map((since) => collect(program.cluster.watch({ since })))
  await program.pass(0)
  const lagging = memberWith('a')
  program.once('Range', (send) => (lagging.put('b'), send()))
  program.moveTo(lagging)
  await program.pass(500)
  for (const key of ['c', 'd']) await program.cluster.kv.put(key, '')
  await program.pass(0)
  expect(readers.map(({ seen }) => seen.map(({ key }) => key))).toEqual([['c', 'd'], ['d']])
  expect(readers.map(({ outcome }) => outcome)).toEqual([{}, {}])
})

test('instances and partitions recover on a recreated cluster', async () => {
  const program = new Program(memberWith(...Array.from({ length: 26 }, (_, i) => `key${i}`)))
  const { cluster } = program
  const signals: AbortSignal[] = []
  await cluster.partitions('jobs', 2, ({ signal }) => (signals.push(signal), once(signal, 'abort')))
  const { seen } = collect(cluster.watchInstances())
  await program.pass(500)
  const next = memberWith()
  program.moveTo(next)
  await new Program(next).cluster.register({ name: 'new' })
  await program.pass(15_000)
  expect(seen.at(-1)).toMatchObject([{ name: 'new' }, { isSelf: true }])
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, true, false, false])
})
