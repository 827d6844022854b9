// The simulator's mutants run only nightly. This test fails at once when an edit breaks one.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { MUTANTS } from './sim/mutants.ts'
import { withSwitches } from './sim/switches.ts'

test('every mutant quotes code that still exists', () => {
  for (const { name, also = [], ...first } of MUTANTS) {
    for (const patch of [first, ...also]) {
      const source = readFileSync(new URL(`../${patch.file}`, import.meta.url), 'utf8')
      expect(() => withSwitches(source, [{ ...patch, name }]), `mutant ${name}`).not.toThrow()
    }
  }
})
