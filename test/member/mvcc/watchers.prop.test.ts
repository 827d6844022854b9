// Runs random changes and watchers, which watched-store.ts checks. For more seeds, set
// MVCC_SEEDS=500 MVCC_FIRST_SEED=1000.

import { describe, expect, test } from 'vitest'
import { WatchedStore } from './watched-store.ts'

const SEEDS = Number(process.env['MVCC_SEEDS'] ?? 12)
const FIRST_SEED = Number(process.env['MVCC_FIRST_SEED'] ?? 1)
const STEPS = 1500

describe('watchers', () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    test(`receive every change once, in order and in whole revisions (seed ${seed})`, () => {
      const watched = new WatchedStore(seed)
      for (let i = 0; i < STEPS; i++) watched.step()
      expect(watched.finish()).toBeGreaterThan(200)
    })
  }
})
