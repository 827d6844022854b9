// A client saves a snapshot through a proxy that cuts the first transfer.

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { openCluster } from '../../../../member/src/sdk/index.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'

const VALUE_BYTES = 900_000

test('a snapshot starts again when its connection is lost', async () => {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  cluster.start(cluster.member('n1'))
  const { clientPort } = await cluster.agreedLeader()
  let hasCut = false
  const proxy = createServer((near) => {
    const far = connect(clientPort, '127.0.0.1')
    const cut = () => {
      near.destroy()
      far.destroy()
    }
    near.on('error', cut).pipe(far).on('error', cut).pipe(near)
    far.on('data', () => {
      if (hasCut || far.bytesRead < VALUE_BYTES / 3) return
      hasCut = true
      cut()
    })
  })
  onTestFinished(() => void proxy.close())
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const { port } = proxy.address() as AddressInfo
  await using client = await openCluster({ endpoints: [`http://127.0.0.1:${port}`] })
  const options = { timeoutMs: DEADLINE_MS }
  await client.kv.put('large', 'x'.repeat(VALUE_BYTES), options)

  const { path } = await client.saveSnapshot(join(cluster.directory, 'saved'), options)
  expect(hasCut).toBe(true)
  expect(readFileSync(path).length).toBeGreaterThan(VALUE_BYTES)
})
