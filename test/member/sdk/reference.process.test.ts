// Checks that the package's API reference matches its types.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { makeReference, REFERENCE_PATH } from '../../../member/package/reference.ts'

test('docs/embedding-reference.md is what `make generate` writes', () => {
  expect(readFileSync(REFERENCE_PATH, 'utf8')).toBe(makeReference())
})
