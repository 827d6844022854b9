// The revisions of real members after rebuilds, recoveries and restores, also those of 0.7.0.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openCluster } from '../../../../member/src/sdk/index.ts'
import { TestArchive } from '../../../support/archive.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { runCommand } from '../../../support/command.ts'
import { DEADLINE_MS, eventually } from '../../../support/eventually.ts'
import { pollReady } from '../../../support/poll.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { checkOutRelease } from '../../../support/released.ts'
import { fileOf, stateOf } from '../../../support/snapshot-files.ts'
import { EtcdClient, refusalOf } from '../../../system/etcd-api/support/etcd-client.ts'
import { created, nextEvents } from '../../../system/etcd-api/support/watching.ts'
import { command } from '../../tools/cli/support.ts'
import { temporaryFolder } from '../backup/support.ts'

const DIGITS_15 = 1e14

/** Starts a cluster of one, empty or after running a restore command for it. */
async function start(restore: readonly string[] = [], program = BUNDLED_MEMBER) {
  const cluster = await ProcessCluster.create(1)
  onTestFinished(() => cluster.destroy())
  const member = cluster.members[0]!
  const peerUrl = `http://127.0.0.1:${member.peerPort}`
  if (restore.length > 0) {
    const target = [
      `--name=${member.name}`,
      `--data-dir=${member.dataDir}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      `--initial-cluster-token=${cluster.token}`,
    ]
    const argv = [program, ...restore, ...target]
    const { code, stderr } = await runCommand(process.execPath, argv, { timeoutMs: DEADLINE_MS })
    if (code !== 0) throw new Error(`the restore failed: ${stderr}`)
  }
  const run = async (flags?: readonly string[]) => {
    cluster.start(member, flags)
    await eventually('a ready member', () => pollReady(`http://127.0.0.1:${member.clientPort}`), {
      explain: () => cluster.outputs(),
    })
    const client = new EtcdClient(`http://127.0.0.1:${member.clientPort}`)
    onTestFinished(() => client.close())
    return client
  }
  const store = {
    cluster,
    client: await run(),
    put: async (key: string) => (await store.client.put({ key, value: 'v' })).header!.revision,
    async restart(flags?: readonly string[]) {
      await cluster.kill(member)
      store.client = await run(flags)
    },
    async recover() {
      const clientUrl = `http://127.0.0.1:${member.clientPort}`
      await store.restart([
        'etcd',
        '--force-new-cluster',
        `--name=${member.name}`,
        `--data-dir=${member.dataDir}`,
        `--listen-client-urls=${clientUrl}`,
        `--advertise-client-urls=${clientUrl}`,
        `--listen-peer-urls=${peerUrl}`,
        `--initial-advertise-peer-urls=${peerUrl}`,
      ])
      await store.restart()
    },
    async save() {
      const file = join(temporaryFolder(), 'snapshot')
      expect((await command('snapshot', 'save', file, `--endpoints=${member.api}`)).code).toBe(0)
      return file
    },
  }
  return store
}

test('clients that saw writes which a rebuild lost get "compacted", also after a restart', async () => {
  const old = await start()
  const archive = new TestArchive(temporaryFolder())
  const archiver = await archive.follow(old.cluster, ['--interval=50ms'])
  const kept = await old.put('a')
  await archiver.reaches(kept)
  await archiver.kill()
  const lost = await old.put('a')
  const quiet = old.client.watch()
  quiet.create({ key: 'quiet' })
  await created(quiet)
  await old.put('b')
  quiet.requestProgress()
  const notified = (await quiet.next()).header!.revision

  const rebuilt = await start(['archive', 'restore', archive.location, '--to=latest'])
  const first = await rebuilt.put('a')
  const expectGap = async ({ client }: typeof rebuilt): Promise<void> => {
    const resumeAfter = async (seen: number) => {
      const stream = client.watch()
      stream.create({ key: 'a', startRevision: BigInt(seen + 1) })
      await created(stream)
      return stream
    }
    for (const seen of [lost, notified]) {
      const answer = await (await resumeAfter(seen)).next()
      expect(answer).toMatchObject({ canceled: true, compactRevision: first - 1, events: [] })
      const page = client.range({ key: 'a', rangeEnd: 'z', limit: 1n, revision: BigInt(seen) })
      expect(await refusalOf(page)).toContain('required revision has been compacted')
    }
    for (const seen of [kept, first - 1]) {
      expect(await nextEvents(await resumeAfter(seen), 1)).toHaveLength(1)
      const { kvs } = await client.range({ key: 'a', revision: BigInt(seen) })
      expect(kvs).toMatchObject([{ modRevision: kept }])
    }
  }
  await expectGap(rebuilt)
  await rebuilt.restart()
  await expectGap(rebuilt)
})

test('tokens rise through restores and recoveries, with 14 digits until 0.7.0 restores', async () => {
  const original = await start()
  const tokens = [await original.put('lock')]
  const restoreFirst = ['snapshot', 'restore', await original.save()]
  const restoreAndRecover = async (...how: Parameters<typeof start>) => {
    const store = await start(...how)
    tokens.push(await store.put('lock'))
    await store.recover()
    tokens.push(await store.put('lock'))
    return store
  }
  await restoreAndRecover(restoreFirst)
  const short = await restoreAndRecover(restoreFirst)
  expect(tokens.at(-1)).toBeLessThan(DIGITS_15)
  // This version has a feature level that 0.7.0 cannot read, so 0.7.0 restores a file of its own.
  const released = await checkOutRelease('0.7.0')
  if (released !== undefined) {
    onTestFinished(() => released.remove())
    const file = join(temporaryFolder(), 'snapshot')
    writeFileSync(file, await fileOf(stateOf([['lock', 'v']])))
    const long = await restoreAndRecover(['snapshot', 'restore', file], released.program)
    await restoreAndRecover(['snapshot', 'restore', await long.save()])
    await restoreAndRecover([
      'snapshot',
      'restore',
      await short.save(),
      '--revision-clock=microseconds',
    ])
  }
  expect(tokens).toEqual([...new Set(tokens)].toSorted((a, b) => a - b))
})

test("a program's restore follows RAFTBASE_REVISION_CLOCK, and then the archive [nightly]", async () => {
  onTestFinished(() => void vi.unstubAllEnvs())
  const archive = temporaryFolder()
  const tokenWith = async (clock: string) => {
    vi.stubEnv('RAFTBASE_REVISION_CLOCK', clock)
    const cluster = await openCluster({ dataDir: temporaryFolder(), archive })
    try {
      return (await cluster.kv.put('lock', 'v')).revision
    } finally {
      await cluster.close()
    }
  }
  const digits = []
  for (const clock of ['', '', 'microseconds', ''])
    digits.push(String(await tokenWith(clock)).length)
  expect(digits.map((count) => count > 14)).toEqual([false, false, true, true])
  await expect(tokenWith('nanoseconds')).rejects.toThrow('RAFTBASE_REVISION_CLOCK')
})
