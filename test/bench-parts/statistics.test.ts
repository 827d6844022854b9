// The arithmetic of the comparison with etcd: medians, percentiles, turns, and which target a result reaches.

import { describe, expect, test } from 'vitest'
import { SpoiledRun, WrongResult } from '../bench/compare/errors.ts'
import { MEASURES, selectKeys } from '../bench/compare/measures.ts'
import { summarize } from '../bench/compare/results.ts'
import { Histogram, spread } from '../bench/compare/statistics.ts'
import { pairsOf, takeTurns } from '../bench/compare/turns.ts'
import { resultOf } from './results.ts'

const measure = (key: string) => MEASURES.find((each) => each.key === key)!

test('the median is the middle value, or lies between the two in the middle', () => {
  expect(spread([100, 9, 20])).toEqual({ median: 20, min: 9, max: 100 })
  expect(spread([4, 1, 2, 30]).median).toBe(3)
})

test('percentiles are right to half a percent, from microseconds to minutes', () => {
  const histogram = new Histogram()
  const values = Array.from({ length: 10_000 }, (_, i) => 0.005 * 1.0017 ** i)
  for (const value of values.toReversed()) histogram.add(value)
  const { p50, p90, p99, p999, max } = histogram.percentiles()
  const exact = [4999, 8999, 9899, 9989].map((i) => values[i]!)
  const errors = [p50, p90, p99, p999].map((value, i) => Math.abs(value / exact[i]! - 1))
  expect(Math.max(...errors)).toBeLessThan(0.005)
  expect(max).toBe(values.at(-1))
})

describe('turns', () => {
  test('go A B B A; a pair with a spoiled run is made again, and each sample stays with its side', async () => {
    const order: string[] = []
    const outcome = await takeTurns(['A', 'B'], 3, async (side) => {
      const value = order.push(side)
      if (value === 4) throw new SpoiledRun('an election')
      return { P1: { value } }
    })
    expect(order.join('')).toBe('ABBABAAB')
    expect(outcome.thrownAway).toEqual([{ reason: 'an election' }])
    const values = pairsOf(outcome, 'P1').map(({ raftbase, other }) => [
      raftbase.value,
      other?.value,
    ])
    expect(values.flat()).toEqual([1, 2, 6, 5, 7, 8])
  })

  test.each([
    [new SpoiledRun('an election'), 4, 'too many runs were spoiled'],
    [new WrongResult('a write is lost'), 1, 'a write is lost'],
  ])('end without a figure at %s', async (error, runs, message) => {
    let count = 0
    const turns = takeTurns(['A'], 5, () => {
      count++
      return Promise.reject(error)
    })
    await expect(turns).rejects.toThrow(message)
    expect(count).toBe(runs)
  })

  test('a run without a finite figure is no result', async () => {
    const outcome = await takeTurns(['A'], 1, async () => ({ P12: { value: Infinity } }))
    expect(() => pairsOf(outcome, 'P12')).toThrow('a run gave Infinity for P12')
  })
})

describe('a verdict', () => {
  test.each([
    ['P1', 99, undefined, 'ship'],
    ['P1', 100, 'ship', 'goal'],
    ['P1', 300, 'goal', 'moonshot'],
    ['P1', 400, 'moonshot', undefined],
    ['P3', 101, undefined, 'ship'],
    ['P3', 70, 'goal', 'moonshot'],
    ['P20-etcd', 150, 'ship', undefined],
    ['P20-own', 84, undefined, 'goal'],
    ['generator', 16, undefined, 'ship'],
  ])('on %s with %d against 100 is: reached %s, missed %s', (key, ours, reached, missed) => {
    expect(summarize(measure(key), resultOf([ours], [100]))).toMatchObject({ reached, missed })
  })

  test('goes by the ratios of the pairs, not by the ratio of the medians', () => {
    const { measured } = summarize(measure('P1'), resultOf([1, 20, 30], [2, 40, 10]))
    expect(measured).toEqual({ median: 0.5, min: 0.5, max: 3 })
  })

  test('on bytes written counts the one run with a snapshot, which the median leaves out', () => {
    const summary = summarize(measure('P18'), resultOf([40, 40, 250], [100, 100, 100]))
    expect(summary).toMatchObject({ measured: { median: 0.4 }, pooled: 1.1, missed: 'ship' })
  })

  test('is not given without an etcd', () => {
    const none = { measured: undefined, reached: undefined, missed: undefined }
    expect(summarize(measure('P1'), resultOf([5]))).toMatchObject(none)
  })
})

test('ONLY chooses whole names, in its order', () => {
  expect(selectKeys('p12, P1,P17,P1')).toEqual(['P12', 'P1', 'P17-1m', 'P17-100k'])
  expect(selectKeys('keys-1000')).toEqual(['keys-1000'])
  expect(selectKeys('')).toHaveLength(MEASURES.length)
  expect(() => selectKeys('P1,P21')).toThrow("ONLY names 'P21', which is no measure: use P1 to P20")
})
