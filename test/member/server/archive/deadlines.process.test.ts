// Key deadlines keep their instants through an archive, an undo from it, and a snapshot.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../../member/src/sdk/index.ts'
import { TestArchive } from '../../../support/archive.ts'
import { runCommand } from '../../../support/command.ts'
import { DEADLINE_MS } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { checkOutRelease } from '../../../support/released.ts'
import { command } from '../../tools/cli/support.ts'
import { startSite } from '../../tools/undo/support.ts'

const KEYS = ['k/base', 'k/touched', 'k/counter', 'k/permanent', 'k/expired', 'k/short']
const PATIENTLY = { timeout: DEADLINE_MS }

function kvOf({ members }: ProcessCluster) {
  const client = connect({ endpoints: `http://127.0.0.1:${members[0]!.clientPort}` })
  onTestFinished(() => client.close())
  return client.kv
}

function stateOf(kv: ReturnType<typeof kvOf>) {
  const describe = async (key: string) => [
    (await kv.get(key)).value,
    (await kv.expiry(key))?.expiresAt,
  ]
  return Promise.all(KEYS.map(describe))
}

async function restoreSnapshot(file: string): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const { name, dataDir, peerPort } = cluster.members[0]!
  const restored = await command(
    'snapshot',
    'restore',
    file,
    '--bump-revision=1000',
    '--mark-compacted',
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${peerPort}`,
    `--initial-cluster=${cluster.initialCluster}`,
    `--initial-cluster-token=${cluster.token}`,
  )
  expect(restored).toMatchObject({ code: 0 })
  cluster.startAll()
  await cluster.agreedLeader()
  return cluster
}

test('deadlines do not begin again with a restore or an undo, and 0.3.0 refuses them [nightly]', async () => {
  const site = await startSite(1)
  onTestFinished(() => site.close())
  const { directory } = site.cluster
  const kv = kvOf(site.cluster)
  const archive = new TestArchive(join(directory, 'archive'))
  await kv.put('k/base', 'v', { ttlSeconds: 600 })
  const inBase = await kv.put('k/touched', 'v', { ttlSeconds: 600 })
  const archiver = await archive.follow(site.cluster, ['--interval=50ms'])
  await archiver.reaches(inBase.revision)
  await kv.put('k/expired', 'v', { ttlSeconds: 1 })
  await kv.touch('k/touched', { ttlSeconds: 3600 })
  for (const ttlSeconds of [700, 800]) await kv.increment('k/counter', { ttlSeconds })
  await kv.put('k/permanent', 'v')
  await expect.poll(() => kv.get('k/expired'), PATIENTLY).toMatchObject({ revision: 0 })
  const { revision } = await kv.put('k/short', 'v', { ttlSeconds: 3 })
  const file = join(directory, 'snapshot')
  expect(await command('snapshot', 'save', file, `--endpoints=${site.api}`)).toMatchObject({
    code: 0,
  })
  await expect.poll(() => kv.get('k/short'), PATIENTLY).toMatchObject({ revision: 0 })
  const good = await stateOf(kv)

  for (const key of KEYS) await kv.delete(key)
  const last = await kv.put('last', '')
  await archiver.reaches(last.revision)
  await site.client.compact(last.revision)
  const undone = await site.command('k/', revision, '--yes', `--archive=${archive.location}`)
  expect(undone.stdout).toMatch(
    /of the archive[^]*1 key left alone, whose TTL has run out\n {2}k\/short\n/,
  )
  expect(await stateOf(kv)).toEqual(good)
  expect(await archive.timelines('verify')).toMatchObject([{ gaps: [] }])

  for (const cluster of [
    await archive.restore(1, [`--to=${revision}`]),
    await restoreSnapshot(file),
  ]) {
    const restored = kvOf(cluster)
    // A TTL that had begun again would keep "k/short" for longer.
    await expect.poll(() => stateOf(restored), { timeout: 2000 }).toEqual(good)
  }

  const old = await checkOutRelease('0.3.0')
  if (old === undefined) return
  onTestFinished(() => old.remove())
  const dataDir = join(directory, 'refused')
  for (const source of [
    ['archive', 'restore', archive.location, `--to=${revision}`],
    ['snapshot', 'restore', file],
  ]) {
    const argv = [old.program, ...source, `--data-dir=${dataDir}`]
    const refused = await runCommand(process.execPath, argv, { timeoutMs: DEADLINE_MS })
    expect(refused.stderr).toMatch(/newer (cluster|version)/)
    expect([refused.code === 0, existsSync(dataDir)]).toEqual([false, false])
  }
})
