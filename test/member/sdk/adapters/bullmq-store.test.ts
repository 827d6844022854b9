// Tests the store below BullMQ's backend with several programs, whose writes are lost, late or left
// without a response. Its rules here hand out tickets, so a repeated or lost command leaves a trace.

import { expect, onTestFinished, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { SeededPrng } from '../../../../lib/prng.ts'
import type { Rules } from '../../../../member/src/sdk/adapters/bullmq/store/batch.ts'
import { Host, pause } from '../../../../member/src/sdk/adapters/bullmq/store/host.ts'
import { GROWTH } from '../../../../member/src/sdk/adapters/bullmq/store/space.ts'
import { Store } from '../../../../member/src/sdk/adapters/bullmq/store/store.ts'
import { numberKey } from '../../../../member/src/sdk/adapters/bullmq/store/table.ts'
import { Turns } from '../../../../member/src/sdk/adapters/bullmq/store/turns.ts'
import { ClusterHandle } from '../../../../member/src/sdk/adapters/cluster-handle.ts'
import type { Cluster, Keys, Written } from '../../../../member/src/sdk/index.ts'
import { startTestCluster } from '../../../../member/src/sdk/testing/testing.ts'
import { sharedMember } from '../embed/support/embedded.ts'

const emptied = sharedMember()
const KEPT_TICKETS = 20

type Network = (send: () => Promise<Written>, keys: readonly unknown[]) => Promise<Written>

function rulesOf(version: number): Rules {
  return {
    version,
    growthOf: () => GROWTH.adds,
    run(draft, { args }) {
      if (args !== version) throw new Error('a command was run by the rules of another version')
      const ticket = Number(draft.get('counter', 'next') ?? 0)
      draft.set('counter', 'next', ticket + 1)
      draft.insert('ticket', numberKey(ticket), ticket)
      for (const [key] of draft.scan('ticket', { limit: Number(ticket >= KEPT_TICKETS) }))
        draft.delete('ticket', key)
      return ticket
    },
  }
}

function program(member: Cluster, network: Network = (send) => send(), version = 1) {
  const real = member.kv
  const kv: Partial<Keys> = {
    get: real.get.bind(real),
    delete: real.delete.bind(real),
    list: real.list.bind(real),
    trimHistory: real.trimHistory.bind(real),
    put: (key, value, options) => network(() => real.put(key, value, options), [key]),
    write: (writes) =>
      network(
        () => real.write(writes),
        writes.map(({ key }) => key),
      ),
  }
  const handle = new ClusterHandle('test', { kv, watch: member.watch.bind(member) } as Cluster)
  const store = new Store(
    new Host(handle, { name: 't', timeoutMs: 60_000, logger: undefined }),
    rulesOf(version),
  )
  store.retain()
  onTestFinished(() => store.release())
  return {
    kv,
    store,
    take: async () => (await store.execute({ name: 'take', queue: '', args: version })).value,
    checkpoint: () => store.freeSpace(),
    tickets: () =>
      store.query((draft) => draft.scan('ticket', { limit: Infinity }).map(([, n]) => n)),
  }
}

const upTo = (length: number) => Array.from({ length }, (_, i) => i)

test('each command takes effect once, although writes are lost, late, repeated or unanswered', async () => {
  const { member } = await emptied()
  const prng = new SeededPrng(1)
  const late: (() => Promise<unknown>)[] = []
  const deliver = () => Promise.allSettled(late.splice(0).map((send) => send()))
  const network: Network = async (send) => {
    const fate = prng.next(16)
    if (fate > 12) await deliver()
    if (fate === 4) await send()
    if (fate > 3) return send()
    if (fate > 1) await send()
    else if (fate === 1) late.push(send)
    throw new RaftbaseError('OUTCOME_UNKNOWN', 'no response')
  }
  const programs = [1, 1, 1, 2].map((version) => program(member, network, version))
  const taken: unknown[] = []
  await Promise.all(
    [...programs, ...programs].map(async ({ take, checkpoint }) => {
      for (let i = 0; i < 40; i++) if (taken.push(await take()) % 50 === 0) await checkpoint()
    }),
  )
  await deliver()
  expect(new Set(taken)).toEqual(new Set(upTo(320)))
  for (const { tickets } of [...programs, program(member)])
    expect(await tickets()).toEqual(upTo(320).slice(-KEPT_TICKETS))
})

test('a slow program of another version gets its turn beside a busy one', async () => {
  const { member } = await emptied()
  // A write is always on its way, so the slow program also loses the first race after its claim.
  const busy = program(member, (send) => pause(50).then(send))
  const slow = program(member, (send) => pause(200).then(send), 2)
  const tickets: unknown[] = []
  await busy.take()
  const taking = slow.take().then((ticket) => tickets.push(ticket))
  while (tickets.length === 0) await busy.take()
  await taking
  expect(tickets[0]).toBeGreaterThan(0)
})

test('a program that missed the end of its own turn still waits for the next claim', async () => {
  const { member } = await emptied()
  const options = { name: 't', timeoutMs: 60_000, logger: undefined }
  const turns = new Turns(new Host(new ClusterHandle('test', member), options), 'self')
  turns.note('self', '5000')
  turns.note('other', '5000')
  const waiting = turns.wait()
  expect(await Promise.race([waiting, pause(1).then(() => 'waits')])).toBe('waits')
  turns.note('other', undefined)
  await waiting
})

test.for(['during an attempt', 'between two attempts'])(
  'a program whose call times out %s gives up its turn',
  async (moment) => {
    const { member } = await emptied()
    const rival = program(member, undefined, 2)
    let claim: unknown
    const timeOut = async () => {
      Object.assign(store.host, { timeoutMs: 0 })
      await Promise.allSettled([taking])
    }
    const { kv, store, take } = program(member, async (send, [key]) => {
      const { turns, entries } = store.host.layout
      if (String(key).startsWith(turns)) claim = key
      if (!String(key).startsWith(entries)) return send()
      // Every append loses, until the first one after the claim.
      if (claim === undefined) await rival.take()
      else if (moment === 'during an attempt') await timeOut().then(rival.take)
      else {
        // The store reads before it tries again.
        kv.get = (name) => timeOut().then(() => member.kv.get(name))
        throw new RaftbaseError('NO_LEADER', 'the cluster has no leader')
      }
      return send()
    })
    // The claim would also expire, so its absence would prove nothing.
    const deleted: unknown[] = []
    kv.delete = (key: string) => member.kv.delete(key).finally(() => deleted.push(key))
    const taking: Promise<unknown> = take()
    // The code is TIMEOUT, or OUTCOME_UNKNOWN if the program had asked its rival to run the call.
    await expect(taking).rejects.toThrow('the queue did not respond')
    await expect.poll(() => deleted).toContain(claim)
  },
)

test('a checkpoint that was overtaken writes no old rows', async () => {
  const { member } = await emptied()
  const [frozen, thawed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const slow = program(member, async (send, keys) => {
    if (keys.includes('machine/t/row/counter/next')) {
      frozen.resolve()
      await thawed.promise
    }
    return send()
  })
  await slow.take()
  const overtaken = slow.checkpoint()
  await frozen.promise
  const fast = program(member)
  await fast.take()
  await fast.checkpoint()
  thawed.resolve()
  await overtaken
  expect(await program(member).take()).toBe(2)
})

test('a query does not combine its cached rows with those of a newer checkpoint', async () => {
  const { member } = await emptied()
  const writer = program(member)
  await writer.take()
  await writer.checkpoint()
  // The reader's watch delivers nothing, as if it lagged.
  const watch: Cluster['watch'] = (options) => member.watch({ ...options, prefix: 'other/' })
  const { kv, store } = program({ kv: member.kv, watch } as Cluster)
  expect(await store.query((draft) => draft.get('counter', 'next'))).toBe(1)
  let overtaking: Promise<void> | undefined
  kv.get = async (key: string) => {
    if (key === `machine/t/row/ticket/${numberKey(1)}`)
      await (overtaking ??= writer.take().then(writer.checkpoint))
    return member.kv.get(key)
  }
  const rows = await store.query((draft) => ({
    next: draft.get('counter', 'next'),
    ticket: draft.get('ticket', numberKey(1)),
  }))
  expect(rows).toEqual({ next: 2, ticket: 1 })
})

test('a journal with a missing entry or of a newer format is refused', async () => {
  const { member } = await emptied()
  // This program stops before its checkpoint, so that the entries stay.
  const { take } = program(member, async (send, keys) => {
    if (keys.includes('machine/t/journal/checkpoint')) throw new RaftbaseError('TIMEOUT', 'lost')
    return send()
  })
  for (let i = 0; i < 3; i++) await take()
  await member.kv.delete('machine/t/journal/entry/a2')
  await expect(program(member).take()).rejects.toMatchObject({ code: 'MACHINE_DAMAGED' })
  await member.kv.put('machine/t/journal/head', { format: 2 })
  await expect(program(member).take()).rejects.toMatchObject({ code: 'LEVEL_UNSUPPORTED' })
})

test('a store that results have filled can still complete its checkpoint', async () => {
  await using cluster = await startTestCluster({ settings: { quotaBackendBytes: 4 * 1024 * 1024 } })
  const host = new Host(new ClusterHandle('test', cluster), {
    name: 't',
    timeoutMs: 60_000,
    logger: undefined,
  })
  // These rows take little space in the journal, which is compressed, and much in a checkpoint.
  const store = new Store(host, {
    version: 1,
    growthOf: () => GROWTH.works,
    run: (draft, { name }) => draft.set('result', name, 'x'.repeat(600_000)),
  })
  let count = 0
  while ((await store.execute({ name: `${count}`, queue: '', args: 0 })).isFull !== true) count++
  await store.freeSpace()
  expect(count).toBeGreaterThan(2)
  const stored = await Array.fromAsync(
    cluster.kv.list({ prefix: 'machine/t/row/result/' }),
    ({ key }) => key,
  )
  expect(stored).toHaveLength(count)
})
