// What a member tells V8 by itself, and what it leaves to its command line.

import { expect, test } from 'vitest'
import { flagsToSet } from '../../lib/exit-collection.ts'

test.each([
  [[], ['--no-allocation-site-pretenuring', '--heap-growing-percent=100']],
  [['--heap-growing-percent=300'], ['--no-allocation-site-pretenuring']],
  [['--allocation_site_pretenuring'], ['--heap-growing-percent=100']],
])('with %j on its command line a member sets %j', (given, expected) => {
  expect(flagsToSet(given)).toEqual(expected)
})
