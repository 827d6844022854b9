// The choice between the A and AAAA records of one name. `a4` and `a6` are the addresses of `a`.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { DualStack } from '../../../../member/src/server/discovery/dual-stack.ts'

const BOTH = { 4: ['a4', 'b4', 'c4'], 6: ['a6', 'b6', 'c6'] }

function reaching(addresses: readonly string[]): DualStack {
  return new DualStack(async (address) =>
    addresses.includes(address) ? { id: address[0]! } : { kind: 'silent', detail: 'TIMEOUT' },
  )
}

test.each([
  ['both reach the same instances', 4, BOTH, ['a4', 'b4', 'a6', 'b6']],
  ['it reaches more instances', 6, BOTH, ['a4', 'a6', 'b6']],
  ['IPv6 leaves out an instance', 4, { ...BOTH, 6: ['a6', 'b6'] }, ['a4', 'a6', 'b6']],
  ['the name has nothing else', 6, { ...BOTH, 4: [] }, []],
] as const)('if %s, IPv%i is chosen', async (_why, family, listing, reachable) => {
  expect(await reaching(reachable).choose(listing)).toEqual(listing[family])
})

test('the first instance changes to IPv6 when the others start, and stays when they stop', async () => {
  const reachable = ['a4', 'a6']
  const stack = reaching(reachable)
  const afterSilence = async (address: string): Promise<readonly string[]> => {
    stack.onSilence(address)
    await stack.choose(BOTH)
    await nextTurn()
    return stack.choose(BOTH)
  }
  expect(await stack.choose(BOTH)).toEqual(BOTH[4])
  reachable.push('b6')
  expect(await afterSilence('b4')).toEqual(BOTH[6])
  expect(stack.twinOf('a4')).toBe('a6')
  reachable.pop()
  expect(await afterSilence('b6')).toEqual(BOTH[6])
})
