// Runs the manual's samples of the rate limiters and the cache as they are written.

import { readFileSync } from 'node:fs'
import { compileFunction } from 'node:vm'
import { fastifyRateLimit } from '@fastify/rate-limit'
import { createCache } from 'cache-manager'
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { fastify } from 'fastify'
import { Keyv } from 'keyv'
import { expect, test } from 'vitest'
import * as keyv from '../../../../member/src/sdk/adapters/keyv/keyv.ts'
import * as limiters from '../../../../member/src/sdk/adapters/rate-limit/rate-limit.ts'
import { changedSamples } from '../../../support/documents.ts'
import { FailingProgram } from './support/failing-program.ts'

const MANUAL = readFileSync(new URL('../../../../docs/adapters.md', import.meta.url), 'utf8')

test.each([
  {
    heading: 'Rate limits',
    use: "await server.get('/', async () => '').inject('/'); await limiter.consume('a')",
    keys: ['rate-limit/fastify,60000,100/127.0.0.1', 'rate-limit/flexible,60,100,0/rlflx:a'],
  },
  { heading: 'Keyv', use: "await cache.set('a', 1)", keys: ['cache/products/products:a'] },
])('the sample under $heading stores its keys in the cluster', async ({ heading, use, keys }) => {
  const section = MANUAL.slice(MANUAL.indexOf(`\n## ${heading}\n`))
  const sample = changedSamples(section)[0]!
  const code = sample.replace(/^import (\{.*\}) from '(.*)'$/m, "const $1 = entries['$2']")
  const program = new FailingProgram()
  await using server = fastify()
  const entries = { 'raftbase/keyv': keyv, 'raftbase/rate-limit': limiters }
  const libraries = { rateLimit, fastifyRateLimit, Keyv, createCache }
  const scope = { entries, cluster: program.cluster, app: express(), server, ...libraries }
  const run = compileFunction(`return (async () => {\n${code}\n${use}\n})()`, Object.keys(scope))
  await run(...Object.values(scope))
  expect(await program.keys()).toEqual(keys)
})
