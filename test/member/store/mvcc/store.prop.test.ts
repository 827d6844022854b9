// Runs random operations, which comparison.ts checks.

import { describe, expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { Comparison } from './comparison.ts'
import { seeds } from '../../../support/seeds.ts'

const OPERATIONS = 700

describe('store', () => {
  for (const seed of seeds(IS_NIGHTLY ? 12 : 4)) {
    test(`responds to random operations as the naive model does, compacted and restored or not (seed ${seed})`, () => {
      const comparison = new Comparison(seed)
      for (let i = 0; i < OPERATIONS; i++) {
        comparison.step()
        if (i % 350 === 349) comparison.checkAll()
      }
      while (comparison.eager.compactStep(1000));
      comparison.checkAll()
      expect(comparison.eager.hash(0)).toEqual(comparison.lazy.hash(0))
    })
  }
})
