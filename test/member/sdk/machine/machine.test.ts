// Tests programs' state machines when responses are lost, history is compacted, and snapshots are
// made, fail or overtake each other.

import { describe, expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import type { MachineDefinition } from '../../../../member/src/sdk/machine/definition.ts'
import { Machine } from '../../../../member/src/sdk/machine/machine.ts'
import { MissingMachines } from '../../../../member/src/sdk/embed/missing-machines.ts'
import { FAILURE } from '../../../../member/src/net/grpc/status.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, pass, Program } from '../program.ts'

/** This machine records each command with the version of the rules that applied it. */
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

function open({ rpc, cluster }: Program, snapshotEvery = 1000, version = 1) {
  return Machine.open(rpc, cluster.kv, list(version), { snapshotEvery })
}

function joined(state: ReadonlySet<string>): string {
  return [...state].join(' ')
}

describe.each([1, 2])('in format %i', (level) => {
  const newProgram = (): Program => new Program(new ApplyingMember({ level }))

  test('a command whose response is lost is applied once, and its proposer waits for the result', async () => {
    const program = newProgram()
    const machine = await open(program)
    await machine.propose('a')
    expect(machine.format).toBe(level)
    program.messagesLeft = 0
    program.once('Txn', (send) => send().then(() => LOST))
    const outcome = outcomeOf(machine.propose('b'))
    await program.pass(500)
    expect(outcome).toEqual({})
    program.disconnect()
    await program.pass(500)
    expect([outcome, await machine.read(joined)]).toEqual([{ value: 2 }, '0a1 1b1'])
    await program.pass(5000)
    expect(program.member.timers.count).toBe(0)
  })

  test.each([true, false])(
    'a retry after the log was truncated is applied once (written before: %s)',
    async (isWritten) => {
      const program = newProgram()
      const [machine, other] = [await open(program), await open(new Program(program.member), 1)]
      await machine.propose('a')
      program.messagesLeft = 0
      program.once('Txn', async (send) => {
        if (isWritten) await send()
        for (const command of 'cdef') {
          await other.propose(command)
          await pass(program.member.timers, 400_000, 400_000)
        }
        void program.rpc.pause(200).then(() => program.disconnect())
        void program.pass(1000)
        return LOST
      })
      expect(await machine.propose('b', { timeoutMs: Infinity })).toBe(isWritten ? 2 : 6)
      await program.pass(0)
      expect(await other.read(({ size }) => size)).toBe(6)
    },
  )

  test("a read waits for other programs' commands, fails when they are late, and succeeds afterwards", async () => {
    const program = newProgram()
    const [machine, other] = [await open(program), await open(new Program(program.member))]
    await other.propose('a')
    await program.pass(0)
    program.messagesLeft = 0
    await other.propose('b')
    const late = outcomeOf(machine.read(joined))
    await program.pass(10_000)
    const second = outcomeOf(machine.read(joined))
    program.disconnect()
    await program.pass(500)
    expect([late, second]).toEqual([{ error: 'TIMEOUT' }, { value: '0a1 1b1' }])
  })

  test.each([1000, 3])(
    'a program that repeatedly misses compacted history applies each command once (a snapshot every %d)',
    async (snapshotEvery) => {
      const program = newProgram()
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
        expect(await machine.read(joined)).toBe(await other.read(joined))
      }
      expect(await machine.read(({ size }) => size)).toBe(12)
    },
  )

  test('the active version of the rules is in the snapshot, and never decreases', async () => {
    const program = newProgram()
    const [machine, lagging] = [await open(program, 3, 3), await open(program, 3, 2)]
    await machine.propose('a')
    await Promise.allSettled([machine.activate(), lagging.activate()])
    for (const command of ['b', 'c', 'd']) await machine.propose(command)
    await program.pass(0)
    const later = await open(program, 1000, 3)
    await later.propose('e')
    expect(await later.read(joined)).toBe('0a1 1b3 2c3 3d3 4e3')
    await expect(open(program, 1000, 2)).rejects.toMatchObject({ code: 'LEVEL_UNSUPPORTED' })
  })

  test.each([1, 2, 3])(
    'snapshots in pieces fail, come late and overtake each other without harm (seed %i)',
    async (seed) => {
      const program = newProgram()
      const prng = new SeededPrng(seed)
      const definition = { ...list(), initial: () => new Set(['aä€'.repeat(100_000)]) }
      const start = () =>
        Machine.open(program.rpc, program.cluster.kv, definition, { snapshotEvery: 2 })
      const machines = [await start(), await start()]
      program.intercept = async (_method, send) => {
        const fate = prng.next(12)
        if (fate === 0) return LOST
        if (fate === 1) await program.rpc.pause(3000)
        const reply = await send()
        return fate === 2 ? LOST : reply
      }
      const outcomes = []
      for (let i = 0; i < 16; i++) {
        outcomes.push(outcomeOf(machines[i % 2]!.propose('x', { timeoutMs: 60_000 })))
        await program.pass(700)
      }
      program.intercept = (_method, send) => send()
      await program.pass(5000)
      expect(outcomes.filter((outcome) => !('value' in outcome))).toEqual([])
      // Only a snapshot can give this machine the first element.
      machines.push(await open(program))
      const states = await Promise.all(machines.map((machine) => machine.read(joined)))
      expect([new Set(states).size, states[0]!.split(' ').length]).toEqual([1, 17])
    },
  )

  test('covered commands are deleted, and the head does not grow', async () => {
    const program = newProgram()
    const machine = await open(program, 1)
    await Promise.all(Array.from({ length: 150 }, () => machine.propose('a')))
    for (let minute = 0; minute < 30; minute++) {
      await pass(program.member.timers, 60_000, 60_000)
      await machine.propose('b')
    }
    await program.pass(0)
    const stored = await Array.fromAsync(program.cluster.kv.list())
    // Format 1 keeps five minutes. Format 2 keeps its marker and the last covered entry.
    expect(stored.filter(({ key }) => key.includes('/log/'))).toHaveLength(level === 1 ? 5 : 2)
    expect(stored.find(({ key }) => /(snapshot|head)$/.test(key))!.value.length).toBeLessThan(500)
  })

  test('close ends the waiting commands and reads, and the watch', async () => {
    const program = newProgram()
    const machine = await open(program)
    await machine.propose('a')
    program.messagesLeft = 0
    const outcomes = [outcomeOf(machine.propose('b'))]
    await program.pass(0)
    outcomes.push(outcomeOf(machine.read(joined)))
    await program.pass(0)
    machine.close()
    await program.pass(0)
    const { watching, timers } = program.member
    const closed = { error: 'SHUTTING_DOWN' }
    expect([outcomes, watching.count, timers.count]).toEqual([[closed, closed], 0, 0])
  })
})

test('each missing machine is reported once, even after a scan that failed or was skipped', async () => {
  const program = new Program()
  const reported: string[] = []
  let isInterested = false
  const machines = new MissingMachines(program.rpc, {
    isInterested: () => isInterested,
    missing: (name) => reported.push(name),
    scanFailed: () => reported.push('failed'),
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
  expect([reported, 'value' in outcome]).toEqual([['failed', 'a', 'a0', 'c'], true])
})
