// State machines of programs when answers are lost, history is compacted, and snapshots are made, fail or overtake each other.

import { expect, test } from 'vitest'
import type { MachineDefinition } from '../../../member/src/client/machine-definition.ts'
import { MachineLog } from '../../../member/src/client/machine-log.ts'
import { Machine } from '../../../member/src/client/machine.ts'
import { MissingMachines } from '../../../member/src/embed/missing-machines.ts'
import { FAILURE } from '../../../member/src/grpc/status.ts'
import { LOST, outcomeOf, Program } from './program.ts'

/** Keeps each command with the version of the rules that it met. */
function list(version = 1): MachineDefinition<Set<string>, string, number> {
  return {
    name: 'list',
    version,
    initial: () => new Set(),
    apply: (state, command, rules) => state.add(`${state.size}${command}${rules}`).size,
    snapshot: (state) => [...state],
    restore: (snapshot) => new Set(snapshot as string[]),
  }
}

function open({ caller, cluster }: Program, snapshotEvery = 1000, version = 1) {
  return Machine.open(caller, cluster.kv, list(version), snapshotEvery)
}

function shown(state: ReadonlySet<string>): string {
  return [...state].join(' ')
}

function logOf({ caller, cluster }: Program): MachineLog {
  return new MachineLog(caller, cluster.kv, 'list')
}

test('a command whose answer is lost is applied once, and its result waited for', async () => {
  const program = new Program()
  const machine = await open(program)
  program.messagesLeft = 0
  program.once('Txn', (send) => send().then(() => LOST))
  const outcome = outcomeOf(machine.propose('a'))
  await program.pass(500)
  expect(outcome).toEqual({})
  program.disconnect()
  await program.pass(500)
  expect([outcome, await machine.read(shown)]).toEqual([{ value: 1 }, '0a1'])
  expect(program.member.timers.count).toBe(0)
})

test('a read waits for the commands of others, is refused when they are late, and works afterwards', async () => {
  const program = new Program()
  const [machine, other] = [await open(program), await open(new Program(program.member))]
  await other.propose('a')
  await program.pass(0)
  program.messagesLeft = 0
  await other.propose('b')
  const late = outcomeOf(machine.read(shown))
  await program.pass(10_000)
  const second = outcomeOf(machine.read(shown))
  program.disconnect()
  await program.pass(500)
  expect([late, second]).toEqual([{ error: 'OUTCOME_UNKNOWN' }, { value: '0a1 1b1' }])
})

test.each([1000, 3])(
  'a program that misses compacted history again and again applies each command once (a snapshot every %d)',
  async (snapshotEvery) => {
    const program = new Program()
    const machine = await open(program)
    const other = await open(new Program(program.member), snapshotEvery)
    for (let round = 0; round < 3; round++) {
      await machine.propose('a')
      program.messagesLeft = 0
      for (const command of ['b', 'c', 'd']) await other.propose(command)
      await program.pass(0)
      program.member.compact()
      program.disconnect()
      await program.pass(500)
      expect(await machine.read(shown)).toBe(await other.read(shown))
    }
    expect(await machine.read(({ size }) => size)).toBe(12)
  },
)

test('the rules in force are in the snapshot, and never go back', async () => {
  const program = new Program()
  const machine = await open(program, 3, 3)
  await machine.propose('a')
  await machine.activate()
  await logOf(program).append('late', { version: 2 }, {})
  for (const command of ['b', 'c', 'd']) await machine.propose(command)
  await program.pass(0)
  expect((await logOf(program).load()).entries).toEqual([])
  const later = await open(program, 1000, 3)
  await later.propose('e')
  expect(await later.read(shown)).toBe('0a1 1b3 2c3 3d3 4e3')
  await expect(open(program, 1000, 2)).rejects.toMatchObject({ code: 'LEVEL_UNSUPPORTED' })
})

test('a snapshot has the state of its own revision, however long it takes to store', async () => {
  const program = new Program()
  const { caller, cluster } = program
  const definition = {
    name: 'list',
    version: 1,
    initial: (): string[] => [],
    apply: (state: string[], command: string) => state.push(command),
  }
  const machine = await Machine.open(caller, cluster.kv, definition, 2)
  program.once('Range', (send) => caller.pause(500).then(send))
  for (const command of ['a', 'b', 'c']) await machine.propose(command)
  await program.pass(500)
  expect((await logOf(program).load()).snapshot?.state).toEqual(['a', 'b'])
  expect(await (await cluster.machine(definition)).read(String)).toBe('a,b,c')
})

test('after a snapshot that could not be stored the machine goes on, and makes the next', async () => {
  const program = new Program()
  const machine = await open(program, 1)
  program.once('Put', async () => ({ status: FAILURE }))
  for (const command of ['a', 'b']) {
    await machine.propose(command)
    await program.pass(0)
  }
  expect((await logOf(program).load()).snapshot?.state).toEqual(['0a1', '1b1'])
})

test('a snapshot in pieces is read as it was at one moment, and replaced with all of them', async () => {
  const program = new Program()
  const log = logOf(program)
  const state = 'aä€'.repeat(200_000)
  await log.save({ revision: 1, version: 1, state })
  const replace = (): Promise<void> => log.save({ revision: 10, version: 1, state: 'small' })
  program.once('Range', (send) => send().then((reply) => replace().then(() => reply)))
  expect((await log.load()).snapshot?.state === state).toBe(true)
  const keys = await Array.fromAsync(program.cluster.kv.list(), ({ key }) => key)
  expect(keys).toEqual(['machine/list/snapshot', 'machine/list/snapshot/10/000000'])
})

test('an older snapshot never replaces a newer one, which counts for reads without its commands', async () => {
  const program = new Program()
  const log = logOf(program)
  const save = (revision: number): Promise<void> =>
    log.save({ revision, version: 1, state: revision })
  program.once('Put', (send) => save(9).then(send))
  await expect(save(8)).rejects.toMatchObject({ code: 'CONDITION_FAILED' })
  for (const revision of [7, 9]) await save(revision)
  expect([(await log.load()).snapshot?.state, await log.lastRevision({})]).toEqual([9, 9])
})

test('a close ends the commands and reads that wait, and the watch', async () => {
  const program = new Program()
  const machine = await open(program)
  program.messagesLeft = 0
  const outcomes = [machine.propose('a'), machine.read(shown)].map(outcomeOf)
  await program.pass(0)
  machine.close()
  await program.pass(0)
  const { watching, timers } = program.member
  const closed = { error: 'SHUTTING_DOWN' }
  expect([outcomes, watching.count, timers.count]).toEqual([[closed, closed], 0, 0])
})

test('missing machines are told once each, also after a look that failed or that nobody wanted', async () => {
  const program = new Program()
  const told: string[] = []
  let isInterested = false
  const machines = new MissingMachines(program.caller, {
    isInterested: () => isInterested,
    missing: (name) => told.push(name),
    lookFailed: () => told.push('failed'),
  })
  const outcome = outcomeOf(machines.run())
  machines.opened('b')
  for (const key of ['a/log/1', 'a/log/2', 'a0/snapshot', 'b/log/1'])
    program.member.put(`machine/${key}`)
  await program.pass(5000)
  isInterested = true
  program.once('Range', async () => ({ status: FAILURE }))
  await program.pass(10_000)
  program.member.put('machine/c/log/1')
  await program.pass(5000)
  machines.stop()
  await program.pass(0)
  expect([told, 'value' in outcome]).toEqual([['failed', 'a', 'a0', 'c'], true])
})
