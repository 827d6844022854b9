// Tests the arithmetic of the comparison with etcd: medians, percentiles, and the order of runs.

import { describe, expect, test } from 'vitest'
import { SpoiledRun, WrongResult } from '../compare/errors.ts'
import { Histogram, spread } from '../compare/statistics.ts'
import { Turns } from '../compare/turns.ts'

const SIDES = ['A', 'B'].map((name) => ({ system: { name } }))

test('the median is the middle value, or lies between the two in the middle', () => {
  expect(spread([100, 9, 20])).toEqual({ median: 20, min: 9, max: 100 })
  expect(spread([4, 1, 2, 30]).median).toBe(3)
})

test('percentiles are accurate to half a percent, from microseconds to minutes', () => {
  const histogram = new Histogram()
  const values = Array.from({ length: 10_000 }, (_, i) => 0.005 * 1.0017 ** i)
  for (const value of values.toReversed()) histogram.add(value)
  const { p50, p90, p99, p999, max } = histogram.percentiles()
  const exact = [4999, 8999, 9899, 9989].map((i) => values[i]!)
  const errors = [p50, p90, p99, p999].map((value, i) => Math.abs(value / exact[i]! - 1))
  expect(Math.max(...errors)).toBeLessThan(0.005)
  expect(max).toBe(values.at(-1))
})

describe('alternating runs', () => {
  test('go in the order A B B A, and an invalid run is repeated and recorded', async () => {
    const order: string[] = []
    const turns = new Turns()
    const results = await turns.alternate(SIDES, 3, async ({ system }) => {
      if (order.push(system.name) === 3) throw new SpoiledRun('an election')
      return order.length
    })
    expect(order.join('')).toBe('ABBBAAB')
    expect(turns.spoiled).toEqual(['B: an election'])
    expect(results).toEqual([
      [1, 5, 6],
      [2, 4, 7],
    ])
  })

  test.each([
    [new SpoiledRun('an election'), 4, 'too many runs were spoiled'],
    [new WrongResult('a write is lost'), 1, 'a write is lost'],
  ])('end without a result on %s', async (error, runs, message) => {
    let count = 0
    const turns = new Turns().alternate(SIDES, 5, () => {
      count++
      return Promise.reject(error)
    })
    await expect(turns).rejects.toThrow(message)
    expect(count).toBe(runs)
  })
})
