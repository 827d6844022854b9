// Tests `applyCommand`, which calls a machine's `apply` without a cluster.

import { expect, test } from 'vitest'
import type { MachineDefinition } from '../../../../member/src/sdk/index.ts'
import { applyCommand } from '../../../../member/src/sdk/testing/testing.ts'
import { ALARMS, HOUR_MS } from './alarms.ts'

test('applyCommand shows the result, state and timers, and leaves the given state unchanged', () => {
  const state = [1]
  expect(applyCommand(ALARMS, 'ring', { state, now: 5 })).toEqual({
    result: 5,
    state: [1, 5],
    timers: [{ name: 'alarm', dueMs: 5 + HOUR_MS, command: 'ring' }],
    clearedTimers: [],
  })
  expect(state).toEqual([1])
  expect(applyCommand(ALARMS, 'stop')).toEqual({
    result: 0,
    state: [],
    timers: [],
    clearedTimers: ['alarm'],
  })
})

test('applyCommand passes the given version and random numbers', () => {
  const dice: MachineDefinition<object, null, readonly number[]> = {
    name: 'dice',
    version: 3,
    initial: () => ({}),
    apply: (_state, _command, version, { random }) => [version, random()],
  }
  expect(applyCommand(dice, null, { version: 2, random: () => 0.5 }).result).toEqual([2, 0.5])
  const { result } = applyCommand(dice, null)
  expect(result[0]).toBe(3)
  expect(applyCommand(dice, null).result).toEqual(result)
  expect(() => applyCommand(dice, null, { version: 4 })).toThrow('from 1 to 3')
})

test('applyCommand copies an instance of a class through snapshot and restore', () => {
  class Counter {
    count = 0
  }
  const counter: MachineDefinition<Counter, number, number> = {
    name: 'counter',
    version: 1,
    initial: () => new Counter(),
    apply: (state, by) => (state.count += by),
    snapshot: ({ count }) => count,
    restore: (count) => Object.assign(new Counter(), { count: Number(count) }),
  }
  const state = new Counter()
  expect([applyCommand(counter, 2, { state }).state.count, state.count]).toEqual([2, 0])
})

test('applyCommand throws what apply throws', () => {
  const soldOut = new RangeError('sold out')
  const apply = (): never => {
    throw soldOut
  }
  expect(() => applyCommand({ ...ALARMS, apply }, 'start')).toThrow(soldOut)
})
