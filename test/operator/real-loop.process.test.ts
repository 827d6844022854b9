// The operator's loop against a real API server. The cases lie in real-loop/ and share one server, because it is dear to start.
// Each test has a namespace of its own.

import { afterAll, beforeAll, describe } from 'vitest'
import { ApiServer, hasApiServer, NO_WATCH_CACHE } from '../support/api-server.ts'
import { driftCases } from './real-loop/drift.ts'
import { randomSpecCases } from './real-loop/random-specs.ts'
import { reconcileCases } from './real-loop/reconcile.ts'

const CAN_RUN = hasApiServer('the loop on a real API server')

describe.runIf(CAN_RUN)('on a real API server', () => {
  let server: ApiServer

  beforeAll(async () => {
    server = await ApiServer.start(NO_WATCH_CACHE)
  })

  afterAll(() => server?.stop())

  // First: these begin without the kinds of cert-manager and of the Prometheus operator.
  describe('a new cluster', () => {
    reconcileCases(() => server)
  })
  describe('a spec made at random', () => {
    randomSpecCases(() => server)
  })
  // Last: admission policies stay. Each test waits for the API server most of the time.
  describe('a cluster that has formed', { concurrent: true, timeout: 300_000 }, () => {
    driftCases(() => server)
  })
})
