// SerialTable against a Map.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../lib/prng.ts'
import { SerialTable } from '../../lib/serial-table.ts'

test.each([0, 2 ** 31 - 500, 2 ** 32 - 500, 2 ** 53 - 100_000])(
  'it holds what a Map holds, in the same order, from number %i on',
  (first) => {
    const prng = new SeededPrng(7)
    const table = new SerialTable<{ number: number }>()
    const model = new Map<number, { number: number }>()
    let next = first
    let differences = 0
    for (let step = 0; step < 30_000; step++) {
      const recent = Math.max(0, next - prng.next(prng.next(2) === 0 ? 20 : 10_000))
      if (table.get(recent) !== model.get(recent)) differences++
      // Few at first, so that early ones are displaced; later more than there are slots.
      if (prng.next(10) < (step < 10_000 ? 1 : 7)) {
        const value = { number: next }
        table.add(next, value)
        model.set(next, value)
        next += 1 + prng.next(3)
      } else {
        table.delete(recent)
        model.delete(recent)
      }
      if (table.size !== model.size) differences++
    }
    expect(differences).toBe(0)
    expect(model.size).toBeGreaterThan(4096)
    expect([...table.values()]).toEqual([...model.values()])
  },
)

test('a walk leaves out what is added or deleted on its way', () => {
  const table = new SerialTable<{ number: number }>()
  for (const number of [1, 2, 3]) table.add(number, { number })
  const seen: number[] = []
  for (const { number } of table.values()) {
    seen.push(number)
    table.delete(2)
    table.add(10 + number, { number: 10 + number })
  }
  expect(seen).toEqual([1, 3])
})
