// Tests the defaults that depend on the memory limit.

import { expect, test } from 'vitest'
import { memoryCheck } from '../../../member/src/server/boot/memory-log.ts'
import { loadMemberConfig, type MemberConfig } from '../../../member/src/config/config.ts'
import { cgroupLimitBytes } from '../../../member/src/config/memory-limit.ts'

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

test('a small machine sizes only the default quota, and a state that outgrows it warns once', () => {
  const given = { memoryLimitBytes: Infinity, machineBytes: 512 * 2 ** 20 }
  const sizes = { quotaBackendBytes: 2 ** 31, machineQuotaBytes: 88 * 2 ** 20 }
  expect(accept([], given)).toMatchObject(sizes)
  expect(accept(['-quota-backend-bytes=2Gi'], given).machineQuotaBytes).toBe(Infinity)
  const warnings: unknown[] = []
  const check = memoryCheck(given, { warn: (fields: unknown) => void warnings.push(fields) })
  for (const quotaUsedBytes of [2e8, 3e8, 2e8, 4e8]) {
    check({ isLogRead: true, quotaBytes: 2 ** 31, quotaUsedBytes })
  }
  expect(warnings).toMatchObject([{ quotaUsedBytes: 3e8 }])
})

test.each<[string, Record<string, string>, number]>([
  ['', {}, Infinity],
  ['0::/', { 'memory.max': '500\n' }, 500],
  ['0::/a/b', { 'a/b/memory.max': 'max\n' }, Infinity],
  ['0::/a/b', { 'a/b/memory.max': '900\n', 'a/memory.max': '500\n' }, 500],
  ['0::/a/b', { 'a/b/memory.max': 'max\n', 'a/memory.high': '500\n' }, 500],
  ['4:memory:/a\n0::/', { 'memory/a/memory.stat': 'hierarchical_memory_limit 500\n' }, 500],
  ['4:memory:/docker/a', { 'memory/memory.stat': 'hierarchical_memory_limit 500\n' }, 500],
  ['4:memory:/a', { 'memory/a/memory.stat': `hierarchical_memory_limit ${2 ** 63}\n` }, Infinity],
])('the cgroup %j with %j has the limit %d', (groups, files, limit) => {
  const read = (path: string): string =>
    path === '/proc/self/cgroup' ? groups : (files[path.replace('/sys/fs/cgroup/', '')] ?? '')
  expect(cgroupLimitBytes(read)).toBe(limit)
})
