// Repeats the comparison with Redis under the oldest and the newest BullMQ of the supported range,
// which it installs with npm.

import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe } from 'vitest'
import { VERSIONS } from '../../../member/src/sdk/adapters/versions.ts'
import { ROOT } from '../../support/documents.ts'
import { hasPrograms } from '../../support/tools.ts'
import { compareWithRedis } from './support/suite.ts'

const { oldest, newestMajor } = VERSIONS.bullmq

describe
  .runIf(hasPrograms('the versions of BullMQ', 'redis-server'))
  .each([oldest, `${newestMajor}.x`])('BullMQ %s', (bullmq) => {
  const folder = join(tmpdir(), `raftbase-bullmq-${randomUUID()}`)
  beforeAll(() => {
    mkdirSync(folder)
    writeFileSync(
      join(folder, 'package.json'),
      JSON.stringify({ dependencies: { bullmq, ioredis: '6' } }),
    )
    execFileSync('npm', ['install', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd: folder })
  })
  afterAll(() => rmSync(folder, { recursive: true, force: true }))
  // raftbase has today's rules under every version, so the oldest classes get today's Redis backend.
  compareWithRedis({ classes: folder, control: bullmq === oldest ? ROOT : folder, seedCount: 20 })
})
