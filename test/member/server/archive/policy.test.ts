// Tests when the archiver takes bases and which files retention keeps, also with wrong clocks and
// damaged files.

import { expect, test } from 'vitest'
import { ArchiveRig, atRevision, atTime } from './archive-rig.ts'

const POLICY = { retentionMs: 10_000, baseIntervalMs: 4000 }
const YEAR_MS = 365 * 86_400_000

test('the oldest retained moment can always be restored, and older files are removed', async () => {
  const rig = await ArchiveRig.started(POLICY)
  await rig.write(10)
  for (let revision = 2; revision < 14; revision++) {
    const oldest = atTime(rig.cluster.timeMs - POLICY.retentionMs)
    expect(await rig.hashAt(oldest)).toBe(rig.hashes.get(revision))
    await rig.write(1)
  }
  await expect(rig.load(atRevision(2))).rejects.toThrow('begins at revision')
  await rig.pass(30_000)
  expect(rig.bases.length).toBeLessThan(6)
  expect(await rig.hashAt(atTime(rig.cluster.timeMs - 10_000))).toBe(rig.hashes.get(23))
})

test.for([
  ['cluster', 1],
  ['cluster', -1],
  ['archiver', 1],
  ['archiver', -1],
] as const)(
  "the %s's clock, off by %i year, expires nothing early or late",
  async ([whose, years]) => {
    const rig = await ArchiveRig.started(POLICY)
    await rig.write(5)
    for (const byMs of [years * YEAR_MS, -years * YEAR_MS]) {
      if (whose === 'cluster') rig.cluster.clockOffsetMs += byMs
      else rig.process.jumpWallClock(byMs)
      await rig.write(2)
      expect(await rig.hashAt(atRevision(2))).toBe(rig.hashes.get(2))
    }
    await rig.write(18)
    expect(rig.bases[0]!.revision).toBeGreaterThan(8)
  },
)

test('the files before a damaged base stay until a later base replaces it', async () => {
  const rig = await ArchiveRig.started(POLICY)
  await rig.write(6)
  const { name, revision } = rig.bases[1]!
  rig.damage(name)
  await rig.write(10)
  expect(rig.archiver.report().failures).toMatchObject([{ code: 'BACKUP_DAMAGED' }])
  expect(await rig.hashAt(atRevision(revision + 1))).toBe(rig.hashes.get(revision + 1))
  await rig.write(10)
  expect(rig.archiver.report().failures).toEqual([])
  await rig.verify()
})

test('a wrong time in one file of an idle cluster does not make bases due forever', async () => {
  const rig = await ArchiveRig.started({ idleMs: 1500 })
  rig.cluster.clockOffsetMs = YEAR_MS
  await rig.world.run(10_000, () => rig.timeline.files.at(-1)!.timeMs >= rig.cluster.timeMs - 1)
  rig.cluster.clockOffsetMs = 0
  await rig.pass(10_000)
  expect(rig.bases.length).toBeLessThan(3)
})

test('a long log makes a base due before its time', async () => {
  const rig = await ArchiveRig.started({ baseLogBytes: 4096 })
  await rig.write(20)
  expect(rig.bases).toHaveLength(2)
})
