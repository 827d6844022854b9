// Runs the command between clusters of three. It continues when the member that it uses dies, on
// either side.

import { expect, onTestFinished, test } from 'vitest'
import { EtcdClient } from '../../../system/etcd-api/support/etcd-client.ts'
import { EtcdCluster } from '../../../system/etcd-api/support/etcd-cluster.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import {
  expectSwitched,
  fill,
  keepWriting,
  OTHER,
  PATIENTLY,
  type Server,
  startMigrate,
  TEST_MS,
} from './support.ts'

/**
 * The result's `url` names all members. `restart` kills the first permanently, and `client` uses
 * the last.
 */
async function serve(cluster: EtcdCluster | ProcessCluster): Promise<Server> {
  onTestFinished(() => cluster.destroy())
  cluster.startAll()
  await cluster.agreedLeader(PATIENTLY)
  const urls = cluster.members.map(({ clientPort }) => `http://127.0.0.1:${clientPort}`)
  const client = new EtcdClient(urls.at(-1)!)
  onTestFinished(() => client.close())
  const restart = async (): Promise<void> => {
    await cluster.kill(cluster.members[0] as never)
    await cluster.agreedLeader(PATIENTLY)
  }
  return { url: urls.join(','), client, restart }
}

test(
  'a cluster of three migrates to another, although one member of each dies during the copy [nightly]',
  async () => {
    const source = await serve(await (OTHER === 'etcd' ? EtcdCluster : ProcessCluster).create(3))
    const target = await serve(await ProcessCluster.create(3))
    await fill(source, 1000)
    const stopWriting = keepWriting(source)
    const copy = startMigrate(source, target)
    await copy.says('ready for --switch')
    await source.restart()
    await target.restart()
    await stopWriting()
    const switched = await startMigrate(source, target, '--switch', '--quiet-period=100ms').ended
    expect([switched.code, switched.stdout]).toEqual([0, expect.stringMatching(/^switched: /)])
    expect((await copy.ended).code).toBe(0)
    await expectSwitched(source, target)
  },
  TEST_MS,
)
