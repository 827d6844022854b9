// A real member reports which limit a transaction exceeds, and the remedy.

import { expect, onTestFinished, test } from 'vitest'
import { EtcdClient, refusalOf } from '../../../system/etcd-api/support/etcd-client.ts'
import { guard, nested, put } from '../../../system/etcd-api/support/operations.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'

test('a transaction that is too deep or examines too many keys is refused with its remedy', async () => {
  const cluster = await ProcessCluster.create(1, ['-max-txn-keys=1000'])
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  await cluster.agreedLeader()
  const client = new EtcdClient(`http://127.0.0.1:${cluster.members[0]!.clientPort}`)
  onTestFinished(() => client.close())
  let success = Array.from({ length: 20 }, (_, i) => put({ key: `k${i}` }))
  for (let depth = 0; depth < 30; depth++) success = [nested({ success })]
  expect(await refusalOf(client.txn({ success }))).toBe('accepted')
  expect(await refusalOf(client.txn({ success: [nested({ success })] }))).toMatch(
    /^3 .* 30 nested transactions: flatten/,
  )
  const compare = Array.from({ length: 128 }, () => guard('k', 'version', '>', 0, 'l'))
  expect(await refusalOf(client.txn({ compare }))).toBe('accepted')
  expect(await refusalOf(client.txn({ compare, success: [put({ key: 'a' })] }))).toMatch(
    /^3 .* 1000 keys .* raise -max-txn-keys$/,
  )
})
