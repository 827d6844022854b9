// Every read that a request makes, including the read before a conditional write, is linearizable
// unless the request opts out (guarantee 2).

import { expect, test } from 'vitest'
import { testApp } from './support.ts'

test.each([
  ['GET', '/v1/kv/k', undefined],
  ['GET', '/v1/kv/k?revision=2', undefined],
  ['GET', '/v1/kv?prefix=k', undefined],
  ['GET', '/v1/kv/k', 'if-none-match'],
  ['PUT', '/v1/kv/k', 'if-match'],
  ['DELETE', '/v1/kv/k', 'if-match'],
] as const)('%s %s with the condition %s reads linearizably', async (method, url, condition) => {
  const { app, node } = testApp()
  await app.inject({ method: 'PUT', url: '/v1/kv/k', payload: 'v' })
  const etag = String((await app.inject({ url: '/v1/kv/k' })).headers['etag'])
  node.asked.length = 0
  const headers = condition === undefined ? {} : { [condition]: etag }
  const { statusCode } = await app.inject({ method, url, headers })
  expect(statusCode).toBe(condition === 'if-none-match' ? 304 : 200)
  expect(node.asked[0]).toBe('get linearizable')
})
