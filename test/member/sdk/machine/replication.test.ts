// Tests application state machines: every program reaches the same state, and each command has one
// result.

import { expect, onTestFinished, test } from 'vitest'
import { connect, type MachineDefinition, startMember } from '../../../../member/src/sdk/index.ts'
import { settingsOf, sharedMember, startEmbedded } from '../embed/support/embedded.ts'

const emptied = sharedMember()

interface Stock {
  left: number
  /** The buyers, in the order in which they ordered. */
  readonly buyers: string[]
}

interface Order {
  readonly [name: string]: string
  readonly buyer: string
}

type StockMachine = MachineDefinition<Stock, Order, number>

function stock(left: number, version = 1): StockMachine {
  return {
    name: 'stock',
    version,
    initial: () => ({ left, buyers: [] }),
    apply(state, { buyer }, rules) {
      if (state.left === 0) throw new Error('sold out')
      state.buyers.push(rules === 1 ? buyer : buyer.toUpperCase())
      state.left--
      return state.left
    },
  }
}

test('three programs apply the same commands in the same order, and each proposer gets its result', async () => {
  const members = await startEmbedded(3)
  const machines = await Promise.all(members.map((member) => member.machine(stock(20))))
  const orders = Array.from({ length: 30 }, (_, i) =>
    machines[i % 3]!.propose({ buyer: `b${i}` }).catch((error: unknown) => String(error)),
  )
  const results = await Promise.all(orders)
  const left = results.filter((result) => typeof result === 'number')
  expect(left.toSorted((a, b) => b - a)).toEqual(Array.from({ length: 20 }, (_, i) => 19 - i))
  expect(results.filter((result) => result === 'Error: sold out')).toHaveLength(10)
  const states = await Promise.all(
    machines.map((machine) => machine.read((state) => ({ ...state }))),
  )
  expect(states[0]!.buyers).toHaveLength(20)
  expect(states[1]).toEqual(states[0])
  expect(states[2]).toEqual(states[0])
  for (const machine of machines) machine.close()
})

test('a program that opens a machine later starts from a snapshot and the entries after it', async () => {
  const { member } = await emptied()
  const machine = await member.machine(stock(5000))
  for (let i = 0; i < 12; i++) {
    const orders = Array.from({ length: 100 }, (_, n) =>
      machine.propose({ buyer: `${i}/${n}`, note: 'x'.repeat(1000) }),
    )
    await Promise.all(orders)
  }
  await expect.poll(() => member.kv.get('machine/stock/v2/head')).toMatchObject({ version: 1 })
  const later = await member.machine(stock(0))
  expect(await later.read((state) => state.buyers)).toEqual(
    await machine.read((state) => state.buyers),
  )
  machine.close()
  later.close()
  await expect(machine.propose({ buyer: 'x' })).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
  await expect(later.closed).resolves.toBeUndefined()
})

test('a program that lacks the active rules stops before it diverges, and reports why', async () => {
  const { member } = await emptied()
  const old = await member.machine(stock(10))
  const recent = await member.machine(stock(10, 2))
  await recent.propose({ buyer: 'a' })
  expect(await old.read((state) => state.buyers)).toEqual(['a'])
  await recent.activate()
  await recent.propose({ buyer: 'b' })
  await expect(old.closed).rejects.toMatchObject({ code: 'LEVEL_UNSUPPORTED' })
  await expect(old.read((state) => state.left)).rejects.toThrow(/version 2 .* knows 1/)
  await expect(member.machine(stock(10))).rejects.toMatchObject({ code: 'LEVEL_UNSUPPORTED' })
  expect(await recent.read((state) => state.buyers)).toEqual(['a', 'B'])
  recent.close()
})

test('commands are applied once while members restart under their proposers', async () => {
  const settings = await settingsOf(3)
  const members = await Promise.all(settings.map((one) => startMember(one)))
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.close()))
  })
  const cluster = connect({ endpoints: settings.map(({ clientUrl }) => String(clientUrl)) })
  onTestFinished(() => cluster.close())
  const machine = await cluster.machine(stock(1000))
  const results: number[] = []
  const restarts = (async () => {
    for (const i of [0, 1]) {
      await members[i]!.close()
      members[i] = await startMember(settings[i])
    }
  })()
  for (let i = 0; i < 200; i++) results.push(await machine.propose({ buyer: 'x' }))
  await restarts
  expect(results).toEqual(results.map((_, i) => 999 - i))
  expect(await machine.read((state) => state.buyers.length)).toBe(results.length)
  machine.close()
})

test('a member reports a machine that its program lacks, and can open it later', async () => {
  const warned: unknown[] = []
  const warn = (fields: { machine?: string }): void => void warned.push(fields.machine)
  const logger = { debug() {}, info() {}, warn, error() {} }
  const [having, lacking] = await startEmbedded(3, { logger })
  const missing: string[] = []
  for (const member of [having, lacking!]) {
    member.events.on('machineMissing', (name) => missing.push(`${member.name} ${name}`))
  }
  await having.kv.put('machine/a-key-of-the-application', '')
  await having.kv.put('machine/another/key', '')
  for (const name of ['shelf', 'stock']) {
    const machine = await having.machine({ ...stock(3), name })
    await machine.propose({ buyer: 'first' })
    await machine.propose({ buyer: 'second' })
  }
  await expect.poll(() => missing).toEqual(['n2 shelf', 'n2 stock'])
  expect(warned).toContain('stock')
  const late = await lacking!.machine(stock(3))
  expect(await late.read(({ buyers }) => buyers.join(' '))).toBe('first second')
})
