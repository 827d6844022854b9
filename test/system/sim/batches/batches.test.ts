// Tests how members apply batches and what they remember of their clients.

import { expect, test } from 'vitest'
import { RULES } from './rules.ts'

test.for(Object.entries(RULES))('%s', async ([, check]) => {
  expect(await check()).toBeUndefined()
})
