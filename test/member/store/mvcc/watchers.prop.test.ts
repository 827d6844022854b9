// Runs random changes and watchers, which watched-store.ts checks.

import { describe, expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../../support/nightly.ts'
import { WatchedStore } from './watched-store.ts'
import { seeds } from '../../../support/seeds.ts'

const STEPS = 1500

describe('watchers', () => {
  for (const seed of seeds(IS_NIGHTLY ? 12 : 4)) {
    test(`receive every change once, in order and in whole revisions (seed ${seed})`, () => {
      const watched = new WatchedStore(seed)
      for (let i = 0; i < STEPS; i++) watched.step()
      expect(watched.finish()).toBeGreaterThan(200)
    })
  }
})
