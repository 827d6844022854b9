// Restores and rewinds begin above every timeline of their archive.

import { mkdirSync, utimesSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { command } from '../../tools/cli/support.ts'
import { temporaryFolder } from '../backup/support.ts'
import { ArchiveRig, LogOnlyCluster } from './archive-rig.ts'

const SEVERAL = ['--name=a', '--initial-cluster=a=http://127.0.0.1:2380,b=http://127.0.0.1:2']
const HOUR_MS = 3_600_000

const ago = (hours: number) => `--now=${new Date(Date.now() - hours * HOUR_MS).toISOString()}`

/** Makes an archive with a small timeline, and a later one that has reached `revision`. */
async function archiveWith(revision: number) {
  const rig = new ArchiveRig({})
  const startCluster = async (agoMs: number) => {
    rig.cluster = new LogOnlyCluster(rig.world, Date.now() - agoMs)
    await rig.start()
  }
  await startCluster(3 * HOUR_MS)
  await rig.write(2)
  rig.archiver.stop()
  const small = rig.timeline.name
  await startCluster(2 * HOUR_MS)
  rig.cluster.commit({ type: 'raiseRevision', revision })
  await rig.write(1)
  rig.archiver.stop()
  const folder = temporaryFolder()
  for (const [name, bytes] of rig.store.files) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), bytes)
    // A rewind would wait for an archive with new files to fall silent.
    utimesSync(join(folder, name), new Date(Date.now() - HOUR_MS), new Date(Date.now() - HOUR_MS))
  }
  const run = async (name: string, ...flags: string[]) => {
    const all = ['--to=3', `--timeline=${small}`, '--output=json', ...flags]
    return JSON.parse((await command('archive', name, folder, ...all)).stdout)
  }
  const restore = (...flags: string[]) =>
    run('restore', `--data-dir=${temporaryFolder()}`, ...flags)
  return {
    restore,
    async rewound(...flags: string[]): Promise<number> {
      const { timeline } = await run('rewind', ...flags)
      return (await restore('--to=latest', `--timeline=${timeline}`, '--exact-revision')).revision
    },
  }
}

test.each([
  ['is ahead of the clock', 9.9e13, 1e14],
  ['counts microseconds', 2e14, 1e16],
])('a restore and a rewind exceed another timeline that %s', async (_, revision, limit) => {
  const archive = await archiveWith(revision)
  for (const raised of [(await archive.restore()).revision, await archive.rewound()]) {
    expect(raised).toBeGreaterThan(revision + 39 * HOUR_MS)
    expect(raised).toBeLessThan(limit)
  }
})

test('a rewind counts microseconds if it is told to', async () => {
  const archive = await archiveWith(10)
  expect(await archive.rewound('--revision-clock=microseconds')).toBeGreaterThan(1e14)
})

test('several members refuse only a store that is ahead of the clock and wrote after -now', async () => {
  const [ahead, behind] = [await archiveWith(9.9e13), await archiveWith(10)]
  expect(await ahead.restore(...SEVERAL, ago(2.5))).toMatchObject({ code: 'ARCHIVE_IN_USE' })
  expect(await ahead.restore(...SEVERAL, ago(0))).toMatchObject({ result: 'restored' })
  expect(await behind.restore(...SEVERAL, ago(2.5))).toMatchObject({ result: 'restored' })
})
