// State machines of applications under simulated faults, and that a machine with a mistake is found out.

import { expect, test } from 'vitest'
import type { MachineDefinition } from '../../member/src/client/machine-definition.ts'
import { simulateMachine } from '../../member/src/simulator/simulate-machine.ts'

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

test.each(Array.from({ length: 4 }, (_, i) => i + 1))(
  'every program comes to the same account, seed %i',
  async (seed) => {
    const report = await simulateMachine(ACCOUNT, { seed, command, check })
    expect(report.acknowledged).toBeGreaterThan(20)
  },
)

test('a machine that depends on more than its state and commands is found out', async () => {
  let calls = 0
  const apply: typeof ACCOUNT.apply = (state, amount) =>
    (state.balance += amount + (++calls % 7 === 0 ? 1 : 0))
  await expect(simulateMachine({ ...ACCOUNT, apply }, { seed: 1, command })).rejects.toThrow(
    /^seed 1: (?:command \d+ has another result|programs have come to other states)$/,
  )
})

test.each([
  ['is async', async () => 1, /apply of machine takes a function that returns its result/],
  ['returns a promise', () => Promise.resolve(1), /apply has returned a promise/],
])('an apply that %s is refused', async (_, apply, message) => {
  const definition = { ...ACCOUNT, apply: apply as never }
  await expect(simulateMachine(definition, { seed: 1, command })).rejects.toThrow(message)
})
