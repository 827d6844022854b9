// Tests what keeps the replicas of a machine equal, and the features that `apply` and a program can
// use: isolation, digests, damage through kv, time, random numbers, timers and subscriptions.

import { expect, onTestFinished, test, vi } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { Subscription } from '../../../../member/src/sdk/machine/subscriptions.ts'
import { TimerQueue } from '../../../../member/src/sdk/machine/timer-queue.ts'
import { Machine } from '../../../../member/src/sdk/machine/machine.ts'
import type {
  MachineContext,
  MachineDefinition,
} from '../../../../member/src/sdk/machine/definition.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'
import { outcomeOf, Program } from '../program.ts'

const QUIET_MS = 5100
const SUM = {
  initial: () => ({ sum: 0 }),
  apply: (state: { sum: number }, n: number) => (state.sum += n),
}

function scene<State, Command, Result>(
  rules: Pick<MachineDefinition<State, Command, Result>, 'initial' | 'apply'>,
  level = 2,
) {
  const program = new Program(new ApplyingMember({ level }))
  const open = (snapshotEvery?: number) =>
    Machine.open(
      program.rpc,
      program.cluster.kv,
      { name: 'm', version: 1, ...rules },
      { snapshotEvery },
    )
  return { program, open }
}

function richState() {
  const job = { runs: 1n, due: new Date(5), body: Uint8Array.of(1) }
  return {
    jobs: new Map([['a', job]]),
    open: new Set([job]),
    list: [2, 1],
    fixed: Object.freeze([job]),
  }
}
type Rich = ReturnType<typeof richState>

test('format 1 stops at a state that JSON would change, and after an upgrade it is kept exactly', async () => {
  let applied = 0
  const apply = (state: { rich?: Rich }): number => {
    state.rich = richState()
    return ++applied
  }
  const { open } = scene({ initial: (): { rich?: Rich } => ({}), apply }, 1)
  const old = await open(1)
  await old.propose(0)
  await expect(old.closed).rejects.toMatchObject({ details: { path: 'state.rich.jobs' } })
  await (await open()).upgrade()
  const rich = await (await open()).read((state) => state.rich!)
  expect([rich, rich.open.has(rich.jobs.get('a')!), applied]).toEqual([richState(), true, 2])
})

test('a state that no snapshot can keep stops the machine, which names the path', async () => {
  const { open } = scene({
    initial: (): unknown[] => [],
    apply: (state) => state.push({ run() {} }),
  })
  const machine = await open(1)
  await machine.propose(0)
  await expect(machine.closed).rejects.toMatchObject({ details: { path: 'state[0].run' } })
})

test('no object that a program holds is shared with the state', async () => {
  const shared: number[][] = [[0]]
  const { open } = scene({
    initial: () => shared,
    apply(state, command: number[]) {
      if (command.length === 0) throw new RangeError('empty', { cause: state[0] })
      state.push(command)
      return command
    },
  })
  const machine = await open()
  const applied = machine.subscribe()
  const command = [1]
  const proposed = machine.propose(command)
  command.push(9)
  const error = (await machine.propose([]).catch((thrown: unknown) => thrown)) as Error
  const [first, second] = [(await applied.next()).value, (await applied.next()).value]
  const read = await machine.read((state) => ({ part: state[0] }))
  const late = await machine.read(async (state) => state[0])
  const held = [
    shared[0],
    await proposed,
    error.cause,
    first.command,
    first.result,
    second.error.cause,
    read.part,
    late,
  ]
  for (const list of held) list.push(9)
  expect([error instanceof RangeError, await machine.read((state) => state)]).toEqual([
    true,
    [[0], [1]],
  ])
})

test('a read sees the state as it is, and cannot change it', async () => {
  const machine = await scene({ initial: richState, apply: () => 0 }).open()
  const changes: ((state: Rich) => unknown)[] = [
    ({ list }) => list.pop(),
    ({ jobs }) => jobs.clear(),
    ({ jobs }) => jobs.get('a')!.runs++,
    ({ jobs }) => [...jobs][0]![1].runs++,
    ({ open }) => open.forEach((job) => job.runs++),
    ({ fixed }) => Object.values(fixed)[0]!.runs++,
  ]
  for (const change of changes)
    await expect(machine.read(change)).rejects.toThrow(/must not change/)
  await machine.read(({ fixed: [job] }) => [job!.due.setTime(0), job!.body.fill(0)])
  const looks: ((state: Rich) => unknown)[] = [
    (state) => state,
    (state) => structuredClone(state),
    ({ jobs, open, fixed }) => [open.has(fixed[0]!), fixed.includes(jobs.get('a')!), new Map(jobs)],
    ({ list, jobs }) => [JSON.stringify(list), jobs instanceof Map, [...jobs.keys()], jobs.size],
  ]
  for (const look of looks) expect(await machine.read(look)).toEqual(look(richState()))
})

test('an apply that is not deterministic is reported, with the commands between which it happened', async () => {
  let outside = 0
  const { program, open } = scene({
    ...SUM,
    apply: (state, n: number) => (state.sum += n || ++outside),
  })
  const [writer, other] = [await open(), await open()]
  for (const commands of [
    [1, 1],
    [1, 0, 1],
  ]) {
    for (const n of commands) await writer.propose(n)
    await program.pass(QUIET_MS)
  }
  await expect(other.closed).rejects.toMatchObject({
    code: 'MACHINE_DIVERGED',
    details: { afterCommand: 2, untilCommand: 5 },
  })
})

test('a constant that one replica shares and another has from a snapshot is no divergence', async () => {
  const constant = { rich: richState(), self: {} }
  constant.self = constant
  const { program, open } = scene({
    initial: (): object[] => [],
    apply: (state) => state.push(constant),
  })
  const writer = await open(1)
  await writer.propose(0)
  await program.pass(0)
  const later = await open()
  await writer.propose(0)
  await program.pass(0)
  expect(await later.read(({ length }) => length)).toBe(2)
})

const DAMAGES = {
  put: (member: ApplyingMember, key: string) => member.put(key, '{"command":5}'),
  delete: (member: ApplyingMember, key: string) => member.delete(key),
  lease: (member: ApplyingMember, key: string) =>
    member.apply({
      type: 'put',
      key: Buffer.from(key),
      value: Buffer.of(),
      ignoreValue: true,
      lease: member.grant(1),
    }),
}

test.each(Object.entries(DAMAGES))(
  'a %s of any key is noticed, by open and by later programs',
  async (_name, damage) => {
    // These are the marker, the counter, the head, two entries and a piece.
    for (let i = 0; i < 6; i++) {
      const { program, open } = scene(SUM)
      const machine = await open(2)
      for (const n of [1, 2, 3]) await machine.propose(n)
      await program.pass(0)
      const keys = await Array.fromAsync(program.cluster.kv.list(), ({ key }) => key)
      expect(keys).toHaveLength(6)
      damage(program.member, keys[i]!)
      const outcomes = [machine.closed, open()].map(outcomeOf)
      await program.pass(0)
      expect([keys[i], ...outcomes.map(({ error }) => error)]).toEqual([
        keys[i],
        'MACHINE_DAMAGED',
        'MACHINE_DAMAGED',
      ])
    }
  },
)

test.each([1, 2])(
  'a program that has missed the deletion of its machine notices it (format %i)',
  async (level) => {
    const { program, open } = scene(SUM, level)
    const machine = await open()
    await machine.propose(1)
    program.messagesLeft = 0
    await program.cluster.kv.delete({ prefix: 'machine/' })
    program.member.put('other')
    program.member.compact()
    program.disconnect()
    await program.pass(500)
    await expect(machine.closed).rejects.toMatchObject({ code: 'MACHINE_DAMAGED' })
  },
)

test('timers fire once and in order, also from a snapshot, with the same time and numbers everywhere', async () => {
  let leaked: MachineContext<string> | undefined
  const { program, open } = scene({
    initial: (): [string, number, number][] => [],
    apply(state, command: string, _version, context) {
      leaked = context
      state.push([command, context.now, context.random()])
      if (command !== 'start') return
      for (const name of ['late', 'cleared', 'early']) context.setTimer(name, 1000, name)
      context.setTimer('late', 2000, 'late')
      context.clearTimer('cleared')
    },
  })
  const first = await open(1)
  await first.propose('start')
  await program.pass(0)
  first.close()
  const [machine, other] = [await open(), await open()]
  const applied = machine.subscribe()
  await program.pass(3000)
  const state = await machine.read((all) => all)
  expect(await other.read((all) => all)).toEqual(state)
  expect(state.map(([name, now]) => `${name} ${now - state[0]![1]}`)).toEqual([
    'start 0',
    'early 1000',
    'late 2000',
  ])
  expect(new Set(state.map((one) => one[2])).size).toBe(3)
  expect(() => leaked!.random()).toThrow(/after apply had returned/)
  machine.close()
  expect(await Array.fromAsync(applied)).toMatchObject([
    { timer: 'early', number: 2 },
    { timer: 'late', number: 3 },
  ])
})

test('time goes on, and timers fire, after the wall clock was set back', async () => {
  const { program, open } = scene({
    initial: (): number[] => [],
    apply(state, _command: null, _version, { now, setTimer }) {
      if (state.push(now) === 1) setTimer('again', 1000, null)
    },
  })
  const machine = await open()
  program.member.timers.wallMs = () => 5_000_000
  await machine.propose(null)
  program.member.timers.wallMs = () => 0
  await program.pass(1000)
  expect(await machine.read((times) => times)).toEqual([5_000_000, 5_001_000])
})

test('the first timer is always the earliest', () => {
  const [queue, model, prng] = [new TimerQueue(), new Map<string, number>(), new SeededPrng(1)]
  for (let order = 0; order < 1000; order++) {
    const [name, dueMs] = [String(prng.next(50)), prng.next(1000)]
    queue.set({ name, dueMs, order, line: '' })
    model.set(name, dueMs)
    const gone = order % 4 === 0 ? queue.first!.name : String(prng.next(200))
    queue.delete(gone)
    model.delete(gone)
    expect(queue.first?.dueMs ?? Infinity).toBe(Math.min(...model.values()))
  }
})

test('an unread subscription yields its buffered commands and then an error', async () => {
  let isOver = false
  const call = { name: 'machine.subscribe', options: {} }
  const subscription = new Subscription<number>(call, () => (isOver = true))
  for (const n of [1, 2, 3]) subscription.push(n, 32 * 2 ** 20)
  const read = [await subscription.next(), await subscription.next()]
  expect([isOver, ...read.map(({ value }) => value)]).toEqual([true, 1, 2])
  await expect(subscription.next()).rejects.toMatchObject({ code: 'OVERLOADED' })
})

test('stored entries give the same random numbers and digest in every release', async () => {
  const { program, open } = scene({
    initial: (): number[] => [],
    apply: (state, n: number, _version, { random, setTimer }) =>
      setTimer('t', state.push(random()), n),
  })
  program.rpc.newId = () => 'id'
  program.member.timers.wallMs = () => 1000
  await (await open(1)).propose(7)
  await program.pass(0)
  const stored = await Array.fromAsync(
    program.cluster.kv.list({ limit: 4 }),
    ({ key, value }) => `${key} ${value}`,
  )
  expect(stored).toEqual([
    'machine/m/log/~format-2 {"format":2,"version":"[storage format 2, which needs a newer raftbase]"}',
    'machine/m/v2/counter entries since 0',
    'machine/m/v2/head 40b9e667{"digest":"7f25d5041def33c1987859ee310e02db167290ee77ebd473c13bba120ea25c53","bytes":146,"stateBytes":17,"index":1,"lastKey":"machine/m/v2/log/id","pieces":1}',
    'machine/m/v2/log/id 24829fe2{"now":1000,"checkpointAfter":0}\n{"command":7}',
  ])
})

test('an error in the command of a timer becomes one process warning, unlike that of a proposal', async () => {
  const program = new Program(new ApplyingMember({ level: 2 }))
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => warn.mockRestore())
  using machine = await program.cluster.machine({
    name: 'seats',
    version: 1,
    initial: () => ({}),
    apply(_state, command: string, _version, { setTimer }) {
      if (command !== 'hold') throw new TypeError(`cannot ${command}`)
      for (const seat of ['A1', 'A2']) setTimer(seat, 200, 'release')
    },
  })
  await expect(machine.propose('fly')).rejects.toThrow('cannot fly')
  await machine.propose('hold')
  await program.pass(500)
  expect(warn.mock.calls).toEqual([
    [
      'command of a timer failed (machine seats, timer A1)',
      {
        type: 'RaftbaseWarning',
        code: 'RAFTBASE_MACHINE_ERROR',
        detail: expect.stringContaining('TypeError: cannot release'),
      },
    ],
  ])
})

test('a read of a lagging machine obeys its timeout and signal, and a local one returns the old state', async () => {
  const { program, open } = scene(SUM)
  const machine = await open()
  await machine.propose(1)
  program.messagesLeft = 0
  const other = new Program(program.member)
  await (await other.cluster.machine({ name: 'm', version: 1, ...SUM })).propose(2)
  const aborter = new AbortController()
  const outcomes = [{ timeoutMs: 300 }, { signal: aborter.signal }, { isLocal: true }].map(
    (options) => outcomeOf(machine.read(({ sum }) => sum, options)),
  )
  await program.pass(400)
  aborter.abort('given up')
  await program.pass(0)
  expect(outcomes).toEqual([{ error: 'TIMEOUT' }, { error: 'given up' }, { value: 1 }])
  machine.close()
  await expect(machine.read(() => 0, { isLocal: true })).rejects.toMatchObject({
    code: 'SHUTTING_DOWN',
  })
})
