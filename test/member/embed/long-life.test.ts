// Bounds of the client that a program meets only after a long time or under much load, each passed several times.

import { expect, onTestFinished, test } from 'vitest'
import { systemClock, systemTimers } from '../../../lib/clock.ts'
import { Caller, SYSTEM_WORLD } from '../../../member/src/client/caller.ts'
import { Http2Channel } from '../../../member/src/client/http2-channel.ts'
import { Keys } from '../../../member/src/client/keys.ts'
import { MachineLog } from '../../../member/src/client/machine-log.ts'
import { Machine } from '../../../member/src/client/machine.ts'
import { sharedMember } from './support/embedded.ts'

const SUM = {
  name: 'sum',
  version: 1,
  initial: () => ({ sum: 0 }),
  apply: (state: { sum: number }, add: number) => (state.sum += add),
}

const emptied = sharedMember()

/** A client of a member without keys, whose time of day the test sets. */
async function connected() {
  const endpoints = [(await emptied()).clientUrl]
  const channel = new Http2Channel({ endpoints, credentials: {}, timers: systemTimers, first: 0 })
  onTestFinished(() => channel.close())
  const time = { wallMs: 0 }
  const clock = { monotonicMs: () => systemClock.monotonicMs(), wallMs: () => time.wallMs }
  const caller = new Caller(channel, { ...SYSTEM_WORLD, clock })
  return { caller, keys: new Keys(caller), time }
}

test('commands go five minutes after their snapshot, however many, and its head does not grow', async () => {
  const { caller, keys, time } = await connected()
  const log = new MachineLog(caller, keys, 'sum')
  await Promise.all(Array.from({ length: 350 }, (_, i) => keys.put(`${log.prefix}early-${i}`, '')))
  for (let minute = 1; minute <= 30; minute++) {
    time.wallMs += 60_000
    const { revision } = await keys.put(`${log.prefix}${minute}`, '')
    await log.save({ revision, version: 1, state: minute })
    let count = 0
    for await (const { kvs } of keys.pages({ prefix: log.prefix })) count += kvs.length
    expect(count).toBe(minute <= 5 ? 350 + minute : 5)
  }
  const { value } = await keys.get('machine/sum/snapshot')
  expect(JSON.parse(value!)).toHaveProperty('reached.length', 10)
})

test('only so many commands wait, and those that fail make room', async () => {
  const { caller, keys } = await connected()
  using machine = await Machine.open(caller, keys, SUM, 1000)
  // They count until the next turn, and cost the member nothing.
  const signal = AbortSignal.abort('given up')
  for (let round = 1; round <= 3; round++) {
    const proposed = Array.from({ length: 10_001 }, () => machine.propose(1, { signal }))
    expect((await Promise.allSettled(proposed)).slice(-2)).toMatchObject([
      { reason: 'given up' },
      { reason: { code: 'OVERLOADED' } },
    ])
    expect(await machine.propose(1)).toBe(round)
  }
})

test('a transaction that is always overtaken is given up after a hundred attempts', async () => {
  const { keys } = await connected()
  let attempts = 0
  const overtaken = keys.transaction(async (transaction) => {
    await transaction.get('a')
    await keys.put('a', String(++attempts))
    transaction.put('a', 'mine')
  })
  await expect(overtaken).rejects.toMatchObject({ code: 'CONDITION_FAILED' })
  expect((await keys.get('a')).value).toBe('100')
})

test('a snapshot that throws ends its machine, and not the program', async () => {
  const { caller, keys } = await connected()
  const cause = new Error('no snapshot today')
  const definition = {
    name: 'sum',
    version: 1,
    initial: () => 0,
    apply: () => 0,
    snapshot: (): number => {
      throw cause
    },
    restore: Number,
  }
  const machine = await Machine.open(caller, keys, definition, 1)
  await Promise.allSettled([machine.propose(undefined)])
  await expect(machine.closed).rejects.toMatchObject({ details: { field: 'snapshot' }, cause })
})
