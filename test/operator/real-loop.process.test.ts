// Tests the reconcile loop against a real API server. The cases are in real-loop/ and share one
// server, because it is expensive to start. Each test has its own namespace.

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

  // These run first, because they begin without the CRDs of cert-manager and the Prometheus
  // operator.
  describe('a new cluster', () => {
    reconcileCases(() => server)
  })
  describe('a random spec', () => {
    randomSpecCases(() => server)
  })
  // These run last, because their admission policies remain. Each test mostly waits for the API
  // server.
  describe('a cluster that has formed', { concurrent: true, timeout: 300_000 }, () => {
    driftCases(() => server)
  })
})
