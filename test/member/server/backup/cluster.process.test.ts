// Backups of real members, and real members that start from them.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Session } from '../../../system/clients/support/etcdctl.ts'
import { eventually } from '../../../support/eventually.ts'
import { type NodeView, ProcessCluster } from '../../../support/process-cluster.ts'
import { certificateFlags, client, startMember } from '../../../support/secure-member.ts'
import { hasPrograms } from '../../../support/tools.ts'
import { basic, ROOT_LOGIN, UserAdmin } from '../../../support/user-admin.ts'
import { command } from '../../tools/cli/support.ts'
import { backup, ID, refused, temporaryFolder } from './support.ts'

const PATIENCE = { timeoutMs: 60_000, everyMs: 20 }
const TAKE = [`--id=${ID}`, '--timeout=60s']

async function clusterOf(count: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create(count, ['-bcrypt-cost=4'])
  onTestFinished(() => cluster.destroy())
  return cluster
}

async function put(api: string, key: string): Promise<void> {
  const isPut = async () => (await fetch(`${api}/v1/kv/${key}`, { method: 'PUT', body: key })).ok
  await eventually('a put', async () => (await isPut()) || undefined, PATIENCE)
}

test('a backup from a follower has every acknowledged write, and a new cluster starts with its data and users', async () => {
  const old = await clusterOf(2)
  old.startAll()
  const leader = await old.agreedLeader(PATIENCE)
  const follower = old.members.find((one) => one !== leader)!
  const admin = new UserAdmin(`http://127.0.0.1:${leader.clientPort}`)
  await admin.addRoot()
  await put(leader.api, 'last')
  await admin.turn('on')
  const folder = temporaryFolder()
  const file = join(folder, 'b.snap')
  const take = (...flags: readonly string[]) =>
    backup('take', file, ...TAKE, `--endpoints=${leader.api},${follower.api}`, ...flags)
  expect(await take('--user=root:wrong')).toMatchObject(refused('CLUSTER_DENIED', 'password'))
  // On a busy machine the follower may respond too late once, or the leader may change.
  const taken = await vi.waitFor(async () => {
    await backup('delete', file, `--id=${ID}`)
    const outcome = await take(`--user=root:${ROOT_LOGIN.password}`, `--verify-dir=${folder}`)
    const status = await fetch(`${leader.api}/cluster/nodes`, { headers: basic(ROOT_LOGIN) })
    const { nodes } = (await status.json()) as { readonly nodes: readonly NodeView[] }
    expect(nodes.find(({ name }) => name === outcome['member'])?.status).toBe('follower')
    return outcome
  }, 90_000)
  expect(taken).toMatchObject({ result: 'taken', verified: true, keyCount: 1 })
  await old.stopProcesses()

  const next = await clusterOf(1)
  const [member] = next.members
  const restored = await backup(
    'restore',
    file,
    `--data-dir=${member!.dataDir}`,
    `--initial-cluster-token=${next.token}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${member!.peerPort}`,
  )
  expect(restored).toMatchObject({ source: { authEnabled: true, clusterId: taken['clusterId'] } })
  expect(restored['clusterId']).not.toBe(taken['clusterId'])
  next.startAll()
  const ask = (path: string) => fetch(`${member!.api}${path}`, { headers: basic(ROOT_LOGIN) })
  await vi.waitFor(async () => expect(await (await ask('/v1/kv/last')).text()).toBe('last'), 60_000)
  expect(await (await ask('/v1/status')).json()).toMatchObject({ clusterId: restored['clusterId'] })
})

test('a member with TLS serves a backup to a client whose certificate it trusts', async () => {
  const { cluster, api } = await startMember(certificateFlags)
  const at = (name: string): string => join(cluster.directory, name)
  writeFileSync(at('client.crt'), client.certificate)
  writeFileSync(at('client.key'), client.key)
  const take = (...flags: readonly string[]) =>
    backup(
      'take',
      at('b.snap'),
      ...TAKE,
      `--endpoints=${api}`,
      `--cacert=${at('ca.crt')}`,
      ...flags,
    )
  expect(await take()).toMatchObject(refused('CLUSTER_DENIED', 'certificate'))
  expect(await take(`--cert=${at('client.crt')}`, `--key=${at('client.key')}`)).toMatchObject({
    result: 'taken',
  })
})

test('files of raftbase snapshot save and of etcdctl snapshot save are restored', async () => {
  const cluster = await clusterOf(1)
  cluster.startAll()
  const { api, clientPort } = await cluster.agreedLeader(PATIENCE)
  await put(api, 'kept')
  const files = [join(cluster.directory, 'raftbase.snap')]
  expect(
    await command('snapshot', 'save', files[0]!, `--endpoints=${api}`, '--timeout=60s'),
  ).toMatchObject({ code: 0 })
  if (hasPrograms("the restore of etcdctl's snapshot", 'etcdctl')) {
    files.push(join(cluster.directory, 'etcdctl.snap'))
    const saving = new Session(`http://127.0.0.1:${clientPort}`, ['snapshot', 'save', files[1]!])
    await saving.prints('Snapshot saved')
    await saving.ended()
  }
  for (const file of files) {
    const restored = await backup('restore', file, `--data-dir=${file}.data`)
    expect(restored).toMatchObject({ result: 'restored', source: { keyCount: 1 } })
  }
})
