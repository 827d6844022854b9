// Members of all releases must agree on what a counter is: a safe integer, as `String` writes it.

import { expect, test } from 'vitest'
import { addToCounter, counterBytes } from '../../../member/src/wire/counter.ts'

const PIECES = ['', ...'-+ .ex/:01239\0é'.split(''), '900719925474099']

test('exactly the canonical texts of safe integers are counters', () => {
  const texts = PIECES.flatMap((a) => PIECES.flatMap((b) => PIECES.map((c) => a + b + c)))
  const counters = texts.filter((text) => Number.isSafeInteger(+text) && String(+text) === text)
  const read = texts.map((text) => addToCounter(Buffer.from(text, 'latin1'), 0))
  expect(read).toEqual(texts.map((text) => (counters.includes(text) ? +text : 'notCounter')))
  expect(counters.map((text) => Buffer.from(counterBytes(+text)).toString())).toEqual(counters)
})
