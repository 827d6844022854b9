// Tests the types of the settings that a program passes to its member.

import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { makeSettings, SETTINGS_PATH } from '../../../../member/package/settings.ts'
import { isOfType } from '../../../../member/src/sdk/embed/setting-types.ts'

test('settings.gen.ts is what `make generate` writes', () => {
  expect(readFileSync(SETTINGS_PATH, 'utf8')).toBe(makeSettings())
})

test.each([
  ['data-dir', ['./data'], [0, 5, true, ['./data']]],
  ['client-url', ['http://a:1', ['http://a:1', 'http://b:1']], [5, [5]]],
  ['election-timeout', [1000, '1s'], [true, [1000]]],
  ['corrupt-check-time', ['1h', '0', 0], [5]],
  ['api-addr', [8080, ':8080'], [null]],
  ['auto-tls', [true, false], ['true', 1]],
  ['log-level', ['warn'], ['trace', 30]],
  ['initial-cluster', [{ n1: 'http://a:1' }, { n1: ['http://a:1'] }, 'n1=http://a:1'], [{ n1: 5 }]],
] as const)('%s accepts %j and refuses %j', (name, good, bad) => {
  expect(good.filter((value) => !isOfType(name, value))).toEqual([])
  expect(bad.filter((value) => isOfType(name, value))).toEqual([])
})
