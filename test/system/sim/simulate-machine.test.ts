// Runs applications' state machines under simulated faults, and checks that faulty ones are
// detected.

import { expect, test } from 'vitest'
import type { MachineDefinition } from '../../../member/src/sdk/machine/definition.ts'
import { simulateMachine } from '../../../member/src/simulator/simulate-machine.ts'
import { IS_NIGHTLY, SEED } from '../../support/nightly.ts'
import { seeds } from '../../support/seeds.ts'

interface Account {
  balance: number
}

const ACCOUNT: MachineDefinition<Account, number, number> = {
  name: 'account',
  version: 1,
  initial: () => ({ balance: 0 }),
  apply(state, amount) {
    if (state.balance + amount < 0) throw new Error('not enough')
    state.balance += amount
    return state.balance
  },
}

const command = (draw: (bound: number) => number): number => draw(20) - 8

function check({ balance }: Account): void {
  if (balance < 0) throw new Error('more was taken than there is')
}

test.each(seeds(IS_NIGHTLY ? 4 : 1))(
  'every program reaches the same account balance, seed %i',
  async (seed) => {
    const report = await simulateMachine(ACCOUNT, { seed, command, check })
    expect(report.acknowledged).toBeGreaterThan(20)
  },
)

test('a machine that depends on more than its state and commands is detected', async () => {
  let calls = 0
  const apply: typeof ACCOUNT.apply = (state, amount) =>
    (state.balance += amount + (++calls % 7 === 0 ? 1 : 0))
  await expect(simulateMachine({ ...ACCOUNT, apply }, { seed: 1, command })).rejects.toThrow(
    /^seed 1: command \d+ \(-?\d+, version 1\) has another result/,
  )
})

test.each([
  ['is async', async () => 1, /apply of machine takes a synchronous function/],
  ['returns a promise', () => Promise.resolve(1), /apply returned a promise/],
])('an apply that %s is refused', async (_, apply, message) => {
  const definition = { ...ACCOUNT, apply: apply as never }
  await expect(simulateMachine(definition, { seed: 1, command })).rejects.toThrow(message)
})

interface Alarms {
  readonly pending: Map<number, { readonly setAt: Date; readonly lot: number }>
  rings: bigint
}

/** Every alarm rings again and again, so timers are still pending at the end. */
const ALARMS: MachineDefinition<Alarms, { id: number; isRing?: true }, unknown> = {
  name: 'alarms',
  version: 3,
  initial: () => ({ pending: new Map(), rings: 0n }),
  apply(state, { id, isRing }, version, { now, random, setTimer, clearTimer }) {
    if (isRing) state.rings += BigInt(version)
    else if (state.pending.delete(id)) return clearTimer(`alarm ${id}`)
    setTimer(`alarm ${id}`, 2000 * random(), { id, isRing: true })
    return state.pending.set(id, { setAt: new Date(now), lot: random() })
  },
}

test.each(Array.from({ length: IS_NIGHTLY ? 30 : 1 }, (_, i) => SEED + i))(
  'every version runs, with time, randomness, timers and a state that is not JSON, seed %i',
  async (seed) => {
    const report = await simulateMachine(ALARMS, { seed, command: (draw) => ({ id: draw(5) }) })
    expect(Object.keys(report.appliedByVersion)).toEqual(['1', '2', '3'])
    expect(report.timersFired).toBeGreaterThan(0)
  },
)

const outside = { calls: 0 }

test.each<[string, Partial<typeof ACCOUNT>, RegExp]>([
  [
    'a middle version that is not deterministic',
    {
      version: 3,
      apply(state, _, version) {
        if (version === 2) state.balance = ++outside.calls
        return 0
      },
    },
    /diverged after command \d+ \(-?\d+, version 2\)/,
  ],
  [
    'a restore that loses data',
    { snapshot: () => null, restore: ACCOUNT.initial },
    /restore must bring back/,
  ],
  [
    'a state that cannot be kept',
    { apply: (state) => Object.assign(state, { pattern: /x/ }).balance },
    /: state\.pattern is an instance of RegExp/,
  ],
])('%s is detected', async (_, mistake, message) => {
  await expect(simulateMachine({ ...ACCOUNT, ...mistake }, { seed: 1, command })).rejects.toThrow(
    message,
  )
})
