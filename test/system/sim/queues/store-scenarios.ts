// Scenarios of the store alone. Its rules here hand out tickets, so a repeated or lost command leaves a
// trace.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { Rules } from '../../../../member/src/sdk/adapters/bullmq/store/batch.ts'
import { Calls } from '../../../../member/src/sdk/adapters/bullmq/store/calls.ts'
import { codeOf } from '../../../../member/src/sdk/adapters/bullmq/store/host.ts'
import { Journal } from '../../../../member/src/sdk/adapters/bullmq/store/journal.ts'
import type { Head } from '../../../../member/src/sdk/adapters/bullmq/store/layout.ts'
import { GROWTH } from '../../../../member/src/sdk/adapters/bullmq/store/space.ts'
import { numberKey } from '../../../../member/src/sdk/adapters/bullmq/store/table.ts'
import { Turns } from '../../../../member/src/sdk/adapters/bullmq/store/turns.ts'
import {
  check,
  checkEqual,
  LAYOUT,
  MIB,
  type Network,
  type ProgramOptions,
  QueueWorld,
  type Scenario,
  scripted,
  upTo,
} from './world.ts'

const KEPT_TICKETS = 20
/** Other programs leave an entry unread from the second length on, and the third ends a batch. */
const PADDINGS = [0, 5000, 600_000] as const

function rulesOf(version: number): Rules {
  return {
    version,
    // The reserve would only slow the runs down.
    growthOf: () => GROWTH.removes,
    weightOf: () => 1,
    run(draft, { name, queue, args }) {
      if (queue !== `${version}`)
        throw new Error('a command was run by the rules of another version')
      const ticket = Number(draft.get('counter', 'next') ?? 0)
      draft.set('counter', 'next', ticket + 1)
      draft.insert('owner', numberKey(ticket), name)
      draft.insert('ticket', numberKey(ticket), ticket)
      for (const [key] of draft.scan('ticket', { limit: Number(ticket >= KEPT_TICKETS) }))
        draft.delete('ticket', key)
      draft.set('padding', 'text', 'x'.repeat(Number(args)))
      draft.set('padding', 'text', `${ticket}`.padEnd(Math.min(Number(args), PADDINGS[1])))
      return ticket
    },
  }
}

function program(
  world: QueueWorld,
  { version = 1, ...options }: ProgramOptions & { version?: number } = {},
) {
  const { kv, store } = world.start(rulesOf(version), options)
  return {
    kv,
    store,
    take: async (name = '', padding = 0) =>
      (await store.execute({ name, queue: `${version}`, args: padding })).value as number,
    checkpoint: () => store.freeSpace(),
    counter: () => store.query((draft) => Number(draft.get('counter', 'next') ?? 0)),
    values: (table: string) =>
      store.query((draft) => draft.scan(table, { limit: Infinity }).map(([, value]) => value)),
  }
}

async function takeMany({ take }: ReturnType<typeof program>, rounds: number, count: number) {
  const tickets: number[] = []
  for (let i = 0; i < rounds; i++)
    tickets.push(...(await Promise.all(upTo(count).map(() => take()))))
  return tickets
}

/** As behind a proxy, the fates 0 to 3 make a write lost, late, unanswered or repeated. */
async function mistreat(world: QueueWorld, send: Parameters<Network>[0], fate: number) {
  if (fate === 3) await send()
  if (fate > 2) return send()
  if (fate === 2) await send()
  else if (fate === 1) void Promise.allSettled([world.sleep(world.prng.next(300)).then(send)])
  throw new RaftbaseError('OUTCOME_UNKNOWN', 'no response')
}

async function takeTickets(world: QueueWorld): Promise<void> {
  const { prng, programs } = world
  const network: Network = (send) => mistreat(world, send, prng.next(24))
  const takers = [1, 1, 1, 2].map((version) =>
    program(world, { network, version, timeoutMs: 3000 }),
  )
  const results = new Map<string, unknown>()
  let highest = -1
  const lanes = upTo(12).map((lane) => async () => {
    const { take, counter, checkpoint } = takers[lane % takers.length]!
    for (let i = 0; i < 25 || !programs.isOver; i++) {
      const name = `${lane}-${i}`
      const result = await take(name, PADDINGS[prng.next(3)]).catch(codeOf)
      results.set(name, result)
      if (typeof result === 'number') highest = Math.max(highest, result)
      if (prng.next(30) === 0) await checkpoint()
      if (prng.next(4) > 0) continue
      if (!programs.isOver) await world.sleep(prng.next(4000))
      const [known, read] = [highest, await counter().catch(codeOf)]
      check('current reads', read === 'TIMEOUT' || Number(read) > known, { known, read })
    }
  })
  await programs.run(lanes)
  const audit = async () => {
    await world.sleep(5000)
    const owners = await program(world).values('owner')
    check('at most once', new Set(owners).size === owners.length, owners)
    check('progress', owners.length > 100, owners.length)
    for (const [name, result] of results) {
      if (result === 'OUTCOME_UNKNOWN') continue
      checkEqual('true outcomes', result === 'TIMEOUT' ? -1 : result, owners.indexOf(name))
    }
    for (const { values } of takers)
      checkEqual('equal views', await values('ticket'), upTo(owners.length).slice(-KEPT_TICKETS))
  }
  await programs.settle(audit(), 'the tickets cannot be read')
}

const givesUpTurn = (isDuringAttempt: boolean) =>
  scripted(async (world) => {
    const rival = program(world, { version: 2 })
    let claim: string | undefined
    const network: Network = async (send, [key = '']) => {
      if (key.startsWith(LAYOUT.turns)) claim = key
      if (!key.startsWith(LAYOUT.entries)) return send()
      // Every append loses, until the first one after the claim.
      if (claim === undefined) await rival.take()
      else if (isDuringAttempt) await taking.then(() => rival.take())
      else {
        // The store reads before it tries again.
        kv.get = (name) => taking.then(() => world.kv.get(name))
        throw new RaftbaseError('NO_LEADER', 'the cluster has no leader')
      }
      return send()
    }
    const { kv, take } = program(world, { network, timeoutMs: 2000 })
    const taking: Promise<unknown> = take().catch(codeOf)
    // The program has asked its rival to run the call.
    checkEqual('true outcomes', await taking, 'OUTCOME_UNKNOWN')
    await world.sleep(500)
    checkEqual('turns', (await world.kv.get(claim!)).value, undefined)
  })

export const STORE_SCENARIOS = {
  'each command takes effect once behind a faulty proxy': (seed) =>
    takeTickets(new QueueWorld(seed)),
  'each command takes effect once while members fail too': (seed) =>
    takeTickets(new QueueWorld(seed, { hasFaults: true })),

  'a slow program of another version gets its turn beside a busy one': scripted(async (world) => {
    // A write is always on its way, so the slow program also loses the first race after its claim.
    const busy = program(world, { network: (send) => world.sleep(50).then(send) })
    const slow = program(world, { network: (send) => world.sleep(200).then(send), version: 2 })
    const tickets: number[] = []
    await busy.take()
    world.background(slow.take().then((ticket) => tickets.push(ticket)))
    while (tickets.length === 0) check('turns', (await busy.take()) < 120)
  }),

  'the busiest program becomes the writer, and may then stop': scripted(async (world) => {
    let requestCount = 0
    const light = program(world, { network: (send) => world.sleep(5).then(send) })
    // This program is too slow to win a race for the head.
    const busy = program(world, {
      network(send, [key]) {
        if (key!.startsWith(LAYOUT.inboxes)) requestCount++
        return world.sleep(15).then(send)
      },
    })
    const tickets = (await Promise.all([takeMany(light, 250, 1), takeMany(busy, 40, 20)])).flat()
    check('few round trips', requestCount > 0 && requestCount < 20, requestCount)
    checkEqual('at most once', new Set(tickets), new Set(upTo(1050)))
  }),

  'a handover that is lost, late, repeated or unanswered doubles no command': scripted(
    async (world) => {
      const tickets: number[] = []
      for (const fate of [0, 1, 2, 3]) {
        let handoverCount = 0
        const light = program(world, { network: (send) => world.sleep(5).then(send) })
        const busy = program(world, { network: (send) => world.sleep(15).then(send) })
        const { write } = light.kv
        let self: string | undefined
        light.kv.write = (writes, options) => {
          const send = () => write(writes, options)
          const head = writes.find(({ key }) => key === LAYOUT.head)
          const writer = (head as { value: Head } | undefined)?.value.writer
          self ??= writer
          if (writer === undefined || writer === self) return send()
          handoverCount++
          return mistreat(world, send, fate)
        }
        tickets.push(await light.take())
        const taken = await Promise.all([takeMany(light, 80, 1), takeMany(busy, 20, 20)])
        tickets.push(...taken.flat())
        check('few round trips', handoverCount > 0, fate)
      }
      checkEqual('at most once', new Set(tickets), new Set(upTo(tickets.length)))
      checkEqual('at most once', await program(world).counter(), tickets.length)
    },
  ),

  'a program waits for a renewed turn, even if it missed the end of its own': scripted(
    async (world) => {
      const turns = new Turns(program(world).store.host, 'self')
      const startMs = world.nowMs
      turns.note('self', '5000')
      turns.note('other', '1000')
      world.background(world.sleep(900).then(() => turns.note('other', '1000')))
      await turns.wait()
      check('turns', Math.abs(world.nowMs - startMs - 1900) < 5, world.nowMs - startMs)
    },
  ),

  'a call that times out during an attempt gives up its turn': givesUpTurn(true),
  'a call that times out between two attempts gives up its turn': givesUpTurn(false),

  'a checkpoint that was overtaken writes no old rows': scripted(async (world) => {
    const fast = program(world)
    const network: Network = async (send, keys) => {
      if (keys.includes(`${LAYOUT.rows}counter/next`)) await fast.take().then(fast.checkpoint)
      return send()
    }
    const slow = program(world, { network })
    await slow.take().then(slow.checkpoint)
    checkEqual('current reads', await program(world).counter(), 2)
  }),

  'a later step of an overtaken checkpoint writes no old rows': scripted(async (world) => {
    const fast = program(world)
    const network: Network = async (send, keys) => {
      if (keys.includes(`${LAYOUT.rows}padding/text`)) await fast.take().then(fast.checkpoint)
      return send()
    }
    const slow = program(world, { network })
    await Promise.all(upTo(150).map(() => slow.take())).then(slow.checkpoint)
    checkEqual('current reads', await program(world).values('padding'), ['150'])
  }),

  'a cache does not outlast the writes that it has left unread': scripted(async (world) => {
    const [writer, reader] = [program(world), program(world)]
    await reader.counter()
    await writer.take('', PADDINGS[1]).then(writer.checkpoint)
    await world.sleep(100)
    checkEqual('current reads', await reader.counter(), 1)
  }),

  'a query does not combine its cached rows with those of a newer checkpoint': scripted(
    async (world) => {
      const writer = program(world)
      await writer.take().then(writer.checkpoint)
      const { kv, store, counter } = program(world, { isDeaf: true })
      await counter()
      let overtaking: Promise<void> | undefined
      kv.get = async (key) => {
        if (key === `${LAYOUT.rows}ticket/${numberKey(1)}`)
          await (overtaking ??= writer.take().then(writer.checkpoint))
        return world.kv.get(key)
      }
      const rows = await store.query((draft) => [
        draft.get('counter', 'next'),
        draft.get('ticket', numberKey(1)),
      ])
      checkEqual('current reads', rows, [2, 1])
    },
  ),

  'a late load does not set the view back': scripted(async (world) => {
    const { kv, store } = program(world, { isDeaf: true })
    kv.list = async function* (options) {
      const entries = await Array.fromAsync(world.kv.list(options))
      if (options?.prefix === LAYOUT.journal) await world.sleep(1000)
      yield* entries
    }
    const journal = new Journal(store.host, () => {})
    const opening = journal.open()
    await world.sleep(100)
    await program(world).take()
    await Promise.all([journal.sync(), opening])
    checkEqual('current reads', journal.head.position, 1)
  }),

  'a slow query delays neither commands nor other queries': scripted(async (world) => {
    const { kv, take, counter, values } = program(world)
    await take()
    kv.list = async function* (options) {
      await world.sleep(5000)
      yield* world.kv.list(options)
    }
    const slow = values('owner')
    await world.sleep(100)
    checkEqual('nobody is held up', await Promise.race([slow, take().then(counter)]), 2)
    checkEqual('current reads', await slow, ['', ''])
  }),

  'a query that outgrows the cache loads its rows once': scripted(async (world) => {
    const [writer, { kv, values }] = [program(world), program(world)]
    let loadCount = 0
    const value = JSON.stringify('x'.repeat(17 * MIB))
    await writer.take().then(writer.checkpoint)
    kv.list = async function* (options) {
      if (options?.prefix !== `${LAYOUT.rows}counter/`) {
        yield* world.kv.list(options)
        return
      }
      loadCount++
      const entries = await Array.fromAsync(world.kv.list(options))
      yield* entries.map((entry) => ({ key: entry.key, value }) as typeof entry)
      // The head moves after each run of the query.
      kv.get = (key) => writer.take().then(() => world.kv.get(key))
    }
    await values('counter')
    checkEqual('cheap pages', loadCount, 1)
  }),

  'a blocked event loop does not fail a call while its receipt lasts': scripted(async (world) => {
    const { host } = program(world, { timeoutMs: 10_000 }).store
    for (const [blockedMs, expected] of [
      [11_000, 'response'],
      [600_000, 'TIMEOUT'],
    ] as const) {
      const calls = new Calls(host, 1)
      const result = calls.add('call').catch(codeOf)
      calls.admit()
      host.clock.monotonicMs = () => world.nowMs + blockedMs
      await world.sleep(100)
      calls.resolve(1, 'response')
      checkEqual('true outcomes', await result, expected)
    }
  }),

  'a journal with a missing entry or of a newer format is refused': scripted(async (world) => {
    const { take } = program(world)
    for (let i = 0; i < 3; i++) await take()
    await world.kv.delete(`${LAYOUT.entries}a2`)
    checkEqual('refusals', await program(world).take().catch(codeOf), 'MACHINE_DAMAGED')
    await world.kv.put(LAYOUT.head, { format: 2 })
    checkEqual('refusals', await program(world).take().catch(codeOf), 'LEVEL_UNSUPPORTED')
  }),

  'a store that results have filled can still complete its checkpoint': scripted(async (world) => {
    // These rows take little space in the journal, which is compressed, and much in a checkpoint.
    const { store } = world.start({
      ...rulesOf(1),
      growthOf: () => GROWTH.works,
      run: (draft, { name }) => draft.set('result', name, 'x'.repeat(600_000)),
    })
    let count = 0
    while ((await store.execute({ name: `${count}`, queue: '', args: 0 })).isFull !== true) count++
    await store.freeSpace()
    const { length } = await Array.fromAsync(world.kv.list({ prefix: `${LAYOUT.rows}result/` }))
    check('space', count > 2 && length === count, { count, length })
  }, 4 * MIB),
} satisfies Record<string, Scenario>
