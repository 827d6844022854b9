// The defaults that follow the memory limit.

import { expect, test } from 'vitest'
import { loadMemberConfig, type MemberConfig } from '../../member/src/config/config.ts'

function accept(argv: readonly string[], given: { memoryLimitBytes: number }): MemberConfig {
  const sources = { argv, environment: {}, readFile: () => '', workingDirectory: '/srv/none' }
  const loaded = loadMemberConfig({ ...sources, ...given })
  if (loaded.kind !== 'config') throw new Error(JSON.stringify(loaded))
  return loaded.config
}

test.each([
  [128, 8, 16],
  [256, 24, 16],
  [1024, 216, 64],
  [16_384, 2048, 256],
])('a memory limit of %d MiB gives a quota of %d and clients %d', (limit, quota, clients) => {
  const given = { memoryLimitBytes: limit * 2 ** 20 }
  const expected = { quotaBackendBytes: quota * 2 ** 20, clientMemoryBytes: clients * 2 ** 20 }
  expect(accept([], given)).toMatchObject(expected)
  expect(accept(['-quota-backend-bytes=0'], given)).toMatchObject(expected)
  expect(accept(['-quota-backend-bytes=4Gi'], given).quotaBackendBytes).toBe(2 ** 32)
})
