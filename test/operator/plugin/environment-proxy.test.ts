// The plugin reads the proxy variables as kubectl does. No test here opens a connection.

import { expect, test } from 'vitest'
import { proxyFor } from '../../../operator/plugin/kube/environment-proxy.ts'

test.each([
  ['a.example', '', true],
  ['a.example', '*', false],
  ['a.example', 'other, A.example', false],
  ['b.a.example', 'a.example', false],
  ['b.a.example', '*.a.example', false],
  ['ba.example', 'a.example', true],
  ['a.example', '.a.example', true],
  ['a.example', 'a.example:443', false],
  ['a.example:6443', 'a.example:443', true],
  ['192.0.2.7', '192.0.2.0/24', false],
  ['192.0.2.7', '192.0.2.0/30,192.0.2.0/99,192.0.2.0/,2.7', true],
  ['[2001:db8::1]', '2001:db8::/32', false],
  ['[2001:db8::1]', '[2001:db8::1]:443', false],
  ['localhost', '', false],
  ['127.0.0.2', '', false],
  ['[::1]', '', false],
])('%s with NO_PROXY=%s uses the proxy: %s', (host, NO_PROXY, isProxied) => {
  const proxy = proxyFor(new URL(`https://${host}`), { https_proxy: 'p:3128', NO_PROXY })
  expect(proxy).toBe(isProxied ? 'http://p:3128' : '')
})

test('the scheme of the server chooses the variable, and upper case wins', () => {
  const environment = { HTTP_PROXY: 'socks5://a', http_proxy: 'b' }
  expect(proxyFor(new URL('http://a.example'), environment)).toBe('socks5://a')
  expect(proxyFor(new URL('https://a.example'), environment)).toBe('')
})
