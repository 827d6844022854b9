// Tests the names of settings, and the parsing of lists of origins and hosts.

import { expect, test } from 'vitest'
import { parseHosts, parseOrigins } from '../../../member/src/config/setting-values.ts'
import { MEMBER_SETTINGS, UNSUPPORTED_ETCD_SETTINGS } from '../../../member/src/config/settings.ts'

test('origins are normalized as browsers send them, and hosts to lower case', () => {
  expect(parseOrigins('HTTP://Page.example:80/, https://b.example:8443')).toEqual({
    ok: true,
    value: ['http://page.example', 'https://b.example:8443'],
  })
  expect(parseHosts('Db.example,[::1],10.0.0.1')).toEqual({
    ok: true,
    value: ['db.example', '::1', '10.0.0.1'],
  })
  for (const parse of [parseOrigins, parseHosts])
    expect(parse('*')).toEqual({ ok: true, value: ['*'] })
})

test.each([
  [parseOrigins, 'page.example'],
  [parseOrigins, 'http://a.example/path'],
  [parseOrigins, 'file:///a'],
  [parseHosts, 'http://a.example'],
  [parseHosts, 'a b'],
])('an invalid list item is refused by name: %s %s', (parse, part) => {
  const reason = `has a part that is none of these: "${part}"`
  expect(parse(`${parse === parseHosts ? 'a' : 'http://a'},${part}`)).toEqual({ ok: false, reason })
})

test('no two settings share a spelling, and none is an unsupported one', () => {
  const spellings = MEMBER_SETTINGS.flatMap((setting) => [setting.name, ...setting.aliases])
  expect(new Set(spellings).size).toBe(spellings.length)
  expect(spellings.filter((name) => UNSUPPORTED_ETCD_SETTINGS.has(name))).toEqual([])
})
