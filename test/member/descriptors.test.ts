// The limit on descriptors, and what it leaves for the connections of clients (docs/testing.md, F45).

import { expect, test } from 'vitest'
import { descriptorsMax, parseDescriptorsMax } from '../../member/src/metrics/descriptors.ts'
import { planConnections } from '../../member/src/boot/connection-plan.ts'
import { configOf } from './listener/support.ts'

const LIMITS = `Limit                     Soft Limit           Hard Limit           Units
Max processes             95977                95977                processes
Max open files            1024                 524288               files
Max locked memory         8388608              8388608              bytes
`

test('the limit in force is the soft one', () => {
  expect(parseDescriptorsMax(LIMITS)).toBe(1024)
  expect(parseDescriptorsMax(LIMITS.replace('1024  ', 'unlimited'))).toBe(undefined)
  expect(parseDescriptorsMax('')).toBe(undefined)
})

test.runIf(process.platform === 'linux')('this process knows its own', () => {
  expect(descriptorsMax()).toBeGreaterThan(16)
})

test.each([
  [65_536, 4096, [], 65_168, 256, 'ulimit'],
  [1024, 4096, [], 784, 128, 'ulimit'],
  [1024, 4096, ['-listen-metrics-urls=http://127.0.0.1:1'], 768, 128, 'ulimit'],
  [1024, 4096, ['-max-client-connections=5000'], 784, 128, 'ulimit'],
  [64, 4096, [], 16, 32, 'ulimit'],
  [65_536, 48, [], 6144, 256, 'memory'],
  [65_536, 48, ['-auto-tls', '-client-url=https://127.0.0.1:1'], 682, 256, 'memory'],
  [65_536, 48, ['-max-client-connections=5000'], 5000, 256, 'raise --max-client-connections'],
])(
  '%i descriptors and %i MiB with %j allow %i clients and %i peers',
  (descriptors, mebibytes, flags, clientsMax, peersMax, cure) => {
    const resources = { descriptors, memoryBytes: mebibytes * 2 ** 20 }
    const plan = planConnections(configOf(...flags), resources)
    expect(plan).toMatchObject({ clientsMax, peersMax, cure: expect.stringContaining(cure) })
  },
)
