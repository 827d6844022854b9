// A program keeps one token, whatever the answers, while its cluster is upgraded from 0.7.0,
// finalized, restarted as a whole and rebuilt from its archive (X11).

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { callGateway, TestArchive } from '../../support/archive.ts'
import { eventually } from '../../support/eventually.ts'
import { pollReady } from '../../support/poll.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'
import { ROOT_LOGIN, UserAdmin } from '../../support/user-admin.ts'

vi.setConfig({ testTimeout: 240_000 })

test('a login to 0.7.0 outlasts the upgrade, a crash of all members and a rebuild', async ({
  skip,
}) => {
  const released = (await checkOutRelease('0.7.0')) ?? skip('the release is not in this clone')
  onTestFinished(() => released.remove())
  const directory = await mkdtemp(join(tmpdir(), 'raftbase-logins-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const cluster = await ProcessCluster.create(3, ['-bcrypt-cost=4'])
  onTestFinished(() => cluster.destroy())
  // The release's bundle lacks the thread that hashes passwords, so its sources run instead.
  const program = join(released.program, '../../member/raftbase.js')
  for (const member of cluster.members) member.program = program
  cluster.startAll()
  const leader = await cluster.agreedLeader()
  const admin = new UserAdmin(`http://127.0.0.1:${leader.clientPort}`)
  await admin.addRoot()
  const app = await admin.addUser('app', [{ may: 'READWRITE', key: 'a' }])
  await admin.turn('on')
  const headers = { authorization: await admin.tokenOf(app) }
  const asRoot = { authorization: `Bearer ${await admin.tokenOf(ROOT_LOGIN)}` }

  /** Writes through each member, and returns the last revision. A refused token throws. */
  const writeAt = async (members: readonly MemberProcess[]): Promise<number> => {
    let revision = 0
    for (const member of members) {
      await eventually(`${member.name} to be ready`, () => pollReady(member.api))
      const request = { body: { key: btoa('a') }, headers }
      const answer = await callGateway<{ header: { revision: string } }>(member, 'kv/put', request)
      revision = Number(answer.header.revision)
    }
    return revision
  }

  for (const member of cluster.members) {
    await cluster.kill(member, 'SIGTERM')
    member.program = undefined
    cluster.start(member)
    await writeAt(cluster.members)
  }
  const finalize = () =>
    fetch(`${leader.api}/cluster/finalize`, { method: 'POST', headers: asRoot })
  await expect.poll(async () => (await finalize()).json()).toMatchObject({ featureLevel: 5 })
  await writeAt(cluster.members)

  await Promise.all(cluster.members.map((member) => cluster.kill(member, 'SIGKILL')))
  cluster.startAll()
  await writeAt(cluster.members)

  const archive = new TestArchive(join(directory, 'archive'))
  const login = `--user=${ROOT_LOGIN.user}:${ROOT_LOGIN.password}`
  const archiver = await archive.follow(cluster, ['--interval=50ms', login])
  await archiver.reaches(1)
  await archiver.reaches(await writeAt(cluster.members))
  await archiver.kill('SIGTERM')
  await archive.timelines('verify')
  await writeAt((await archive.restore(1, ['--to=latest'])).members)
})
