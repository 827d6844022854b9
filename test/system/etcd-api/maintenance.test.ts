// Tests the calls that backup jobs and upgrade tools make: Snapshot and Downgrade.

import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import {
  DowngradeRequestDowngradeAction as Action,
  decodeDowngradeResponse,
  decodeSnapshotResponse,
  encodeDowngradeRequest,
} from '../../../member/src/wire/maintenance.gen.ts'
import { ETCDCTL } from '../clients/support/etcdctl.ts'
import { runCommand } from '../../support/command.ts'
import { DEADLINE_MS, eventually } from '../../support/eventually.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'
import { hasPrograms } from '../../support/tools.ts'
import { EtcdClient, refusalOf } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { onServer } from './support/servers.ts'

/** Verifies a snapshot as etcdctl does. */
function isWhole(blobs: readonly Uint8Array[]): boolean {
  const data = Buffer.concat(blobs.slice(0, -1))
  return data.length % 512 === 0 && createHash('sha256').update(data).digest().equals(blobs.at(-1)!)
}

async function mustRun(program: string, args: readonly string[]): Promise<void> {
  expect(await runCommand(program, args, { timeoutMs: DEADLINE_MS })).toMatchObject({ code: 0 })
}

onServer((served) => {
  const downgrade = async (action: number, version: string): Promise<string> => {
    const request = encodeDowngradeRequest({ action, version })
    const answer = await served.client.ask('etcdserverpb.Maintenance/Downgrade', request)
    return decodeDowngradeResponse(answer).version
  }

  test('only the previous minor version is a valid downgrade target, and a cancel needs no target', async () => {
    // etcd learns its version a moment after its start.
    await eventually('a valid target', async () => {
      return (await refusalOf(downgrade(Action.VALIDATE, '3.6'))) === 'accepted' || undefined
    })
    expect(await downgrade(Action.VALIDATE, '3.6.4')).toBe('3.7')
    expect(await downgrade(Action.CANCEL, '')).toBe('3.7')
    for (const version of ['3.7', '3.5', '2.6']) {
      const refusal = await refusalOf(downgrade(Action.VALIDATE, version))
      expect(refusal).toBe('3 etcdserver: invalid downgrade target version')
    }
    for (const version of ['', '3', 'v3.6']) {
      const refusal = await refusalOf(downgrade(Action.VALIDATE, version))
      expect(refusal).toBe('3 etcdserver: wrong downgrade target version format')
    }
    expect(await refusalOf(downgrade(7, '3.6'))).toBe('2 etcdserver: unknown method')
  })

  test.skipIf(served.isEtcd)(
    'enabling a downgrade is refused with a pointer to the rollback procedure',
    async () => {
      expect(await refusalOf(downgrade(Action.ENABLE, '3.6'))).toMatch(/^9 .*"raftbase finalize"/)
    },
  )

  test('a snapshot arrives in chunks that state the remaining bytes, followed by its digest', async () => {
    await served.client.put({ key: served.prefix(), value: new Uint8Array(300_000) })
    const call = served.client.grpc.open('/etcdserverpb.Maintenance/Snapshot')
    call.send(new Uint8Array(0))
    call.halfClose()
    expect((await call.ended()).code).toBe(0)
    const pieces = call.received.map((bytes) => decodeSnapshotResponse(bytes))
    expect(isWhole(pieces.map(({ blob }) => blob))).toBe(true)
    expect(pieces.pop()!.remainingBytes).toBe(0)
    let following = 0
    for (const { blob, remainingBytes } of pieces.toReversed()) {
      expect(remainingBytes).toBe(following)
      expect(blob.length).toBeLessThanOrEqual(32 * 1024)
      following += blob.length
    }
    expect(following).toBeGreaterThan(300_000)
  })

  test('as JSON, each chunk of a snapshot is one line', async () => {
    const url = `${served.urls[0]}/v3/maintenance/snapshot`
    const lines = (await ask(url, { method: 'POST', body: '{}' })).body.trim().split('\n')
    const pieces = lines.map((line) => JSON.parse(line) as { result: { blob: string } })
    expect(isWhole(pieces.map(({ result }) => Buffer.from(result.blob, 'base64')))).toBe(true)
  })

  test.skipIf(served.isEtcd || !hasPrograms("etcdctl's maintenance commands", 'etcdctl'))(
    'a snapshot that etcdctl saves restores to a cluster with the same keys, revisions and leases',
    async () => {
      const key = served.prefix()
      const { ID: lease } = await served.client.grant({ TTL: 600n })
      await served.client.put({ key, value: 'saved', lease })
      const cluster = await ProcessCluster.create(1)
      onTestFinished(() => cluster.destroy())
      const { name, dataDir, peerPort, clientPort } = cluster.members[0]!
      const file = join(cluster.directory, 'backup.db')
      await mustRun(ETCDCTL!, [`--endpoints=${served.urls[0]}`, 'snapshot', 'save', file])
      const flags = [
        `-name=${name}`,
        `-data-dir=${dataDir}`,
        `-initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
        `-initial-cluster=${cluster.initialCluster}`,
        `-initial-cluster-token=${cluster.token}`,
      ]
      await mustRun(process.execPath, [cluster.program, 'snapshot', 'restore', file, ...flags])
      cluster.startAll()
      await cluster.agreedLeader()
      const restored = new EtcdClient(`http://127.0.0.1:${clientPort}`)
      onTestFinished(() => restored.close())
      expect((await restored.range({ key })).kvs).toEqual((await served.client.range({ key })).kvs)
      await restored.revoke(lease)
      expect((await restored.range({ key })).count).toBe(0)
    },
  )
})
