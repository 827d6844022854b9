// Tests schedules on a manual clock: failovers, lost responses, wrong clocks and time zones.

import { expect, test } from 'vitest'
import type { ScheduleOptions, Tick } from '../../../member/src/sdk/schedule.ts'
import { refusalStatus } from '../../../member/src/server/etcd-api/error-map.ts'
import { status } from '../../../member/src/net/grpc/status.ts'
import { LOST, outcomeOf, Program } from './program.ts'

const EVERY_SECOND = '* * * * * *'

type Setup = ScheduleOptions & { readonly cron?: string; readonly work?: (tick: Tick) => unknown }

async function scheduled(program: Program, { cron = EVERY_SECOND, work, ...options }: Setup = {}) {
  const ticks: Tick[] = []
  const record = (tick: Tick): unknown => {
    ticks.push(tick)
    return work?.(tick)
  }
  const outcome = outcomeOf(program.cluster.schedule('a', cron, record, options))
  await program.pass(0)
  const seconds = () => ticks.map(({ scheduledAt }) => scheduledAt.getTime() / 1000)
  return { ticks, outcome, seconds }
}

/** Like etcd, the program's server does not tell its time. */
function onOwnClock(program: Program, skewMs: number): Program {
  program.intercept = async (method, send) =>
    method === 'Deadlines' ? { status: status('unimplemented', 'unknown service') } : send()
  return Object.assign(program, { skewMs })
}

test.each([3e10, -3e10])('a leader whose clock is off by %i ms moves no tick', async (skewMs) => {
  const first = new Program()
  const [a, b] = [await scheduled(first), await scheduled(new Program(first.member))]
  first.skewMs = skewMs
  await first.pass(2000)
  await first.cluster.close()
  await first.pass(2000)
  expect([...a.seconds(), ...b.seconds()]).toEqual([1, 2, 3, 4])
})

test.each([
  [0, [4, 5, 6, 7]],
  [-2000, [4, 5]],
  [2000, [5, 6, 7, 8, 9]],
])('no tick starts twice when the next leader has a skew of %i ms', async (skewMs, expected) => {
  const first = new Program()
  const second = onOwnClock(new Program(first.member), skewMs)
  const [a, b] = [await scheduled(first), await scheduled(second)]
  await first.pass(3000)
  await first.cluster.close()
  await first.pass(4000)
  expect([a.seconds(), b.seconds()]).toEqual([[1, 2, 3], expected])
  expect(a.outcome).toStrictEqual({ value: undefined })
  const tokens = [...a.ticks, ...b.ticks].map(({ token }) => token)
  expect(tokens).toEqual([...new Set(tokens)].toSorted((x, y) => x - y))
  expect(await Array.fromAsync(second.cluster.kv.list())).toHaveLength(2)
})

test('a tick starts once if the request that records it, or its response, is lost', async () => {
  const program = new Program()
  const { seconds } = await scheduled(program)
  program.once('Txn', (send) => send().then(() => LOST))
  await program.pass(1500)
  program.once('Txn', async () => LOST)
  await program.pass(1500)
  expect(seconds()).toEqual([1, 2, 3])
})

test.each<[ScheduleOptions, number[]]>([
  [{}, [4, 5]],
  [{ missed: 'all' }, [1, 2, 3, 4, 5]],
  [{ missed: 'all', maxDelayMs: 1500 }, [3, 4, 5]],
  [{ maxDelayMs: 400 }, [5]],
])('after a time without any program, %j runs the ticks %j', async (options, expected) => {
  const program = new Program()
  const stopping = new AbortController()
  const { outcome } = await scheduled(program, { signal: stopping.signal })
  stopping.abort()
  await program.pass(4500)
  expect([outcome, program.member.timers.count]).toStrictEqual([{ value: undefined }, 0])
  const { seconds } = await scheduled(program, options)
  await program.pass(500)
  expect(seconds()).toEqual(expected)
})

test.each([
  ['skip', [2], [1]],
  ['retry', [1, 2], [2, 1]],
] as const)(
  'a frozen leader is fenced, and its tick follows the rule %s',
  async (interrupted, ...expected) => {
    const frozen = new Program()
    const { member } = frozen
    const thawed = Promise.withResolvers<void>()
    const work = ({ kv }: Tick) => thawed.promise.then(() => kv.put('late', ''))
    const a = await scheduled(frozen, { interrupted, work })
    const [id] = member.leases.list()
    const b = await scheduled(new Program(member), { interrupted })
    await frozen.pass(1000)
    frozen.messagesLeft = 0
    member.apply({ type: 'leaseRevoke', id: id! })
    await frozen.pass(500)
    thawed.resolve()
    await frozen.pass(500)
    expect([b.seconds(), b.ticks.map(({ attempt }) => attempt)]).toEqual(expected)
    expect([a.seconds(), a.outcome]).toStrictEqual([[1], {}])
    expect((await frozen.cluster.kv.get('late')).value).toBeUndefined()
  },
)

test('an error of the work goes to onError or ends the call, and the tick is not retried', async () => {
  const program = new Program()
  const bug = new Error('a bug')
  const errors: unknown[] = []
  const failing = { interrupted: 'retry', work: () => Promise.reject(bug) } as const
  const a = await scheduled(program, failing)
  const b = await scheduled(program, { ...failing, onError: (error) => errors.push(error) })
  await program.pass(3000)
  expect([a.outcome, b.seconds(), errors]).toEqual([{ error: bug }, [2, 3], [bug, bug]])
})

test('a full store and a clock that was far ahead are reported, and the schedule recovers', async () => {
  const program = onOwnClock(new Program(), 3_600_000)
  const errors: unknown[] = []
  program.once('Txn', async () => ({ status: refusalStatus('noSpace') }))
  const { seconds } = await scheduled(program, { onError: (error) => errors.push(error) })
  await program.pass(6000)
  program.skewMs = 0
  await program.pass(15_000)
  await program.cluster.kv.delete('schedule/a/tick')
  await program.pass(7000)
  expect(errors).toMatchObject([{ code: 'NO_SPACE' }, { details: { reason: 'clockSkew' } }])
  expect(seconds()).toEqual([3606, 28])
})

test.each([
  ['2026-03-29T00:00Z', '2026-03-29T01:00Z'],
  ['2026-10-25T00:00Z', '2026-10-25T00:30Z'],
])('02:30 in Berlin comes once in the night of %s', async (from, expected) => {
  const program = onOwnClock(new Program(), Date.parse(from))
  const { ticks } = await scheduled(program, { cron: '30 2 * * *', timeZone: 'Europe/Berlin' })
  for (let step = 0; step < 5; step++) {
    program.skewMs += 1_800_000
    await program.pass(10_000)
  }
  expect(ticks.map(({ scheduledAt }) => scheduledAt)).toEqual([new Date(expected)])
})

test.each([
  ['name', 'a/b', EVERY_SECOND, {}],
  ['name', 'overwritten', EVERY_SECOND, {}],
  ['cron', 'a', '61 * * * *', {}],
  ['cron', 'a', '0 0 30 2 *', {}],
  ['cron', 'a', '2030-01-01T00:00:00', {}],
  ['timeZone', 'a', '@daily', { timeZone: 'Berlin' }],
  ['missed', 'a', '@daily', { missed: 'none' as never }],
])('the error names the %s of schedule(%j, %j)', async (field, name, cron, options) => {
  const { cluster } = new Program()
  await cluster.kv.put('schedule/overwritten/tick', '{}')
  const refused = cluster.schedule(name, cron, () => undefined, options)
  await expect(refused).rejects.toMatchObject({ code: 'INVALID_ARGUMENT', details: { field } })
})

test.each([
  ['a running tick', { work: () => new Promise(() => {}) }, ['interruptedTick/a']],
  ['a tick that is retried', { work: () => new Promise(() => {}), interrupted: 'retry' }, []],
  ['a finished tick', {}, []],
] as const)('close() warns only if it loses work: %s', async (_, setup, expected) => {
  const program = new Program()
  const warnings: string[] = []
  program.rpc.warn = (key) => void warnings.push(key)
  const { seconds } = await scheduled(program, setup)
  await program.pass(1500)
  await program.cluster.close()
  expect([seconds(), warnings]).toEqual([[1], expected])
})
