// DNS lookups use threads that the disk also needs. These tests cover their limit and sharing.

import { expect, test } from 'vitest'
import { type Lookup, sharedLookup } from '../../../../lib/net/shared-lookup.ts'

function harness() {
  const asked: { readonly name: string; readonly answer: (address: string) => void }[] = []
  const lookupOne: Lookup = (name, _options, callback) => {
    asked.push({ name, answer: (address) => callback(null, address, 4) })
  }
  const lookup = sharedLookup(lookupOne, 2)
  const answers: string[] = []
  const ask = (name: string): void =>
    lookup(name, {}, (_error, address) => {
      answers.push(`${name} ${typeof address === 'string' ? address : address.length}`)
    })
  return { asked, answers, ask }
}

test('two names are resolved at a time, and the others wait in order', () => {
  const { asked, answers, ask } = harness()
  for (const name of ['a', 'b', 'c', 'd']) ask(name)
  expect(asked.map(({ name }) => name)).toEqual(['a', 'b'])
  asked[1]!.answer('10.0.0.2')
  expect(asked.map(({ name }) => name)).toEqual(['a', 'b', 'c'])
  asked[0]!.answer('10.0.0.1')
  asked[2]!.answer('10.0.0.3')
  asked[3]!.answer('10.0.0.4')
  expect(answers).toEqual(['b 10.0.0.2', 'a 10.0.0.1', 'c 10.0.0.3', 'd 10.0.0.4'])
})

test('concurrent lookups of a name are shared, and a later one is new', () => {
  const { asked, answers, ask } = harness()
  for (let i = 0; i < 3; i++) ask('a')
  expect(asked).toHaveLength(1)
  asked[0]!.answer('10.0.0.1')
  expect(answers).toEqual(['a 10.0.0.1', 'a 10.0.0.1', 'a 10.0.0.1'])
  ask('a')
  expect(asked).toHaveLength(2)
})

test('the oldest waiters for an unresolved name are dropped', () => {
  const { asked, answers, ask } = harness()
  for (let i = 0; i < 400; i++) ask('a')
  asked[0]!.answer('10.0.0.1')
  expect(answers).toHaveLength(256)
})
