// Tests the bundled plugin, called by a real kubectl, against a real API server, the real operator
// and real members. The cases are in cases/ and share one environment, because it is expensive to
// start.

import { afterAll, beforeAll, describe } from 'vitest'
import { hasMemberPort } from '../support/simulated-cluster.ts'
import { hasApiServer } from '../../support/api-server.ts'
import { backupCases } from './cases/backups.ts'
import { consoleCases } from './cases/console.ts'
import { conventionCases } from './cases/conventions.ts'
import { logCases } from './cases/logs.ts'
import { lossCases, recoverCases } from './cases/recover.ts'
import { reportCases } from './cases/report.ts'
import { migrateCases } from './cases/migrate.ts'
import { moveCases } from './cases/move.ts'
import { restartCases } from './cases/restart.ts'
import { brokenTunnelCases, shellCases } from './cases/shell.ts'
import { compactCases, leaderCases, statusCases } from './cases/status.ts'
import { Scene } from './support/scene.ts'

const WHAT = 'kubectl raftbase'
const CAN_RUN = hasApiServer(WHAT) && (await hasMemberPort(WHAT))

describe.runIf(CAN_RUN)('kubectl raftbase', { timeout: 300_000 }, () => {
  const scene = new Scene()
  beforeAll(() => scene.start(), 400_000)
  afterAll(() => scene.stop())

  describe('concurrently', { concurrent: true }, () => {
    describe('as a plugin', () => {
      conventionCases(scene)
    })
    describe('status', () => {
      statusCases(scene)
    })
    describe('shell', () => {
      shellCases(scene)
    })
    describe('console', () => {
      consoleCases(scene)
    })
    describe('backup and restore', () => {
      backupCases(scene)
    })
    describe('recover', () => {
      recoverCases(scene)
    })
    describe('restart', () => {
      restartCases(scene)
    })
    describe('move', () => {
      moveCases(scene)
    })
    describe('migrate', () => {
      migrateCases(scene)
    })
    describe('report', () => {
      reportCases(scene)
    })
  })
  // These break connections, or disturb the members.
  describe('logs', () => {
    logCases(scene)
  })
  describe('a tunnel that breaks', () => {
    brokenTunnelCases(scene)
  })
  describe('compact', () => {
    compactCases(scene)
  })
  describe('transfer-leader', () => {
    leaderCases(scene)
  })
  describe('after a loss of disks', () => {
    lossCases(scene)
  })
})
