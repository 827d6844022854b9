// A build with switches runs the mutant that is switched on, and otherwise the original source.

import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { withSwitches } from './switches.ts'

const SOURCE = `const BASE = 100

function sum(
  a,
) {
  const b = 2
  return a + b
}

class Counter {
  start = 1

  count() {
    return [10].map((step) => {
      return BASE + sum(this.start) + step
    })[0]
  }
}
`
const file = 'counter.js'

test.for([
  [undefined, 113],
  ['function', 115],
  ['same function', 109],
  ['closure and function', 96],
] as const)('with the mutant %s the result is %i', ([simMutant, result]) => {
  const built = withSwitches(SOURCE, [
    { file, name: 'function', from: 'b = 2', to: 'b = 4' },
    { file, name: 'same function', from: '  return a + b\n', to: 'return a - b' },
    { file, name: 'closure and function', from: '+ step', to: '- step' },
    { file, name: 'closure and function', from: 'b = 2', to: 'b = 5' },
  ])
  expect(runInNewContext(`${built} new Counter().count()`, { simMutant })).toBe(result)
})

test.for([
  ['BASE = 100', 'outside the body of a function'],
  ['start = 1', 'outside the body of a function'],
  ['return', 'does not have once'],
] as const)('a patch of "%s" is refused: %s', ([from, why]) => {
  expect(() => withSwitches(SOURCE, [{ file, name: 'one', from, to: '' }])).toThrow(why)
})
