// `raftbase recover` compares a survivor that has missed writes with the archive, on real processes.

import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { callGateway, hashOf, TestArchive } from '../../../support/archive.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { type CommandOptions, runCommand } from '../../../support/command.ts'
import { eventually } from '../../../support/eventually.ts'
import { ProcessCluster } from '../../../support/process-cluster.ts'
import { Platform } from '../../server/discovery/platform.ts'

/** Resolves with the output, once the survivor has read its data. */
function recover(flags: readonly string[], options: Partial<CommandOptions> = {}): Promise<string> {
  let output = ''
  const attempt = async (): Promise<string | false> => {
    const args = [BUNDLED_MEMBER, 'recover', ...flags]
    const ended = await runCommand(process.execPath, args, { timeoutMs: 60_000, ...options })
    output = ended.stdout + ended.stderr
    return ended.code === 0 && output
  }
  return eventually('the command', attempt, { explain: () => output })
}

test('with discovery, a recovery takes the archive unless it is unreadable or a survivor is named', async () => {
  const platform = new Platform()
  const archive = join(platform.folder, 'archive')
  const environment = { RAFTBASE_ARCHIVE: archive, RAFTBASE_DISK: 'kept' }
  await platform.start([{ environment }, { environment }, { environment }])
  const [stale, ...others] = await platform.voters()
  await platform.kill([stale!])
  const { acknowledged } = others[0]!
  await platform.until('more writes', () => others[0]!.acknowledged > acknowledged + 20)
  await platform.stop(others)
  platform.launch([{ host: stale!.host, dataDir: stale!.dataDir, environment }])
  const instance = { env: platform.environment as Record<string, string> }

  const plan = await recover([], instance)
  expect(plan).toMatch(/has entries that \S+ lacks.*new cluster from the archive.*Nothing was/s)
  const [, name] = /(\S+) has the newest log/.exec(plan)!
  expect(await recover([`--survivor=${name}`], instance)).toMatch(
    /has entries that \S+ lacks.*from the data of .*are lost/s,
  )
  renameSync(archive, `${archive}.away`)
  writeFileSync(archive, '')
  expect(await recover([], instance)).toMatch(/was not compared \(.+\).*from the data of/s)
  rmSync(archive)
  renameSync(`${archive}.away`, archive)

  expect(await recover(['--yes'], instance)).toMatch(
    /from the archive.*The new cluster \w+ serves/s,
  )
  await platform.progress()
  await platform.expectNothingLost()
})

test('for members without discovery, it names the restore that keeps every archived write [nightly]', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-recover-'))
  const cluster = await ProcessCluster.create(3)
  onTestFinished(() => cluster.destroy().then(() => rmSync(directory, { recursive: true })))
  cluster.startAll()
  const leader = await cluster.agreedLeader()
  const stale = cluster.members.find((member) => member !== leader)!
  const archive = new TestArchive(directory)
  const archiver = await archive.follow(cluster, ['--interval=50ms'])
  await archiver.reaches((await hashOf(stale)).revision)
  await cluster.kill(stale)
  await callGateway(leader, 'kv/put', { body: { key: btoa('order'), value: btoa('paid') } })
  const state = await hashOf(leader)
  await archiver.reaches(state.revision)
  await archiver.kill()
  await cluster.stopProcesses()

  const compare = async (member: typeof stale): Promise<string> => {
    cluster.start(member)
    const output = await recover([`--endpoints=${member.api}`, `--archive=${directory}`])
    await cluster.kill(member)
    return output
  }
  expect(await compare(leader)).toMatch(`has nothing that ${leader.name} lacks.\nRecover from`)
  const [, flags] = /Restore the archive with (.+?): /.exec(await compare(stale))!
  const restored = await archive.restore(1, flags!.split(' '))
  expect(await hashOf(restored.members[0]!)).toEqual(state)
})
