// V8 must not collect garbage nonstop when the store is larger than twice the heap limit.

import { expect, onTestFinished, test } from 'vitest'
import { EtcdClient } from '../../../system/etcd-api/support/etcd-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'

const WARNING = 'heap limit is low for the state'

test('a store that outgrows the heap limit causes one warning and few full collections [nightly]', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  cluster.nodeFlags = [...cluster.nodeFlags, '--max-old-space-size=96', '--trace-gc']
  cluster.startAll()
  const member = await cluster.agreedLeader()
  const client = new EtcdClient(`http://127.0.0.1:${member.clientPort}`)
  onTestFinished(() => client.close())
  const countInOutput = (text: string): number => member.output.split(text).length - 1
  async function write(count: number, valueBytes: number): Promise<void> {
    const value = Buffer.alloc(valueBytes, 1)
    for (let i = 0; i < count; i++) await client.put({ key: `${valueBytes}/${i}`, value })
  }

  await write(220, 2 ** 20)
  await eventually('the warning', () => member.output.includes(WARNING))
  const before = countInOutput('Mark-Compact')
  expect(before).toBeGreaterThan(0)
  await write(2000, 16_384)

  expect(countInOutput('Mark-Compact') - before).toBeLessThan(40)
  expect(countInOutput(WARNING)).toBe(1)
})
