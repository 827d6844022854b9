// Archiver behavior that the simulator's random runs do not reach: other histories behind the same
// endpoints, damage in the storage, and keys.

import { expect, test } from 'vitest'
import { archiveKey } from '../../../../member/src/server/archive/keys.ts'
import { ArchiveRig, atRevision, LATEST, LogOnlyCluster } from './archive-rig.ts'

const CHANGES = {
  'is created again with the same id': (rig: ArchiveRig): void => {
    rig.cluster = new LogOnlyCluster(rig.world)
  },
  'is rolled back': (rig: ArchiveRig): void => rig.cluster.rollBack(3),
  'is rolled back and writes as far again': ({ cluster }: ArchiveRig): void => {
    cluster.rollBack(3)
    for (let i = 0; i < 3; i++) cluster.put()
  },
}

test.for(Object.entries(CHANGES))('a cluster that %s gets its own timeline', async ([, change]) => {
  for (const restarts of [false, true]) {
    const rig = await ArchiveRig.started()
    await rig.write(4)
    const [old, oldHash] = [rig.timeline, rig.hashes.get(5)]
    change(rig)
    if (restarts) rig.process.kill()
    await (restarts ? rig.start() : rig.pass(1000))
    await rig.write(5)
    const { timeline } = rig.archiver.report()
    expect(rig.store.timelines.map(({ name }) => name)).toEqual([old.name, timeline])
    await expect(rig.load(atRevision(5))).rejects.toMatchObject({ code: 'POINT_AMBIGUOUS' })
    expect(await rig.hashAt(LATEST, { timeline: old.name })).toBe(oldHash)
    expect(await rig.hashAt(atRevision(6), { timeline })).toBe(rig.hashes.get(6))
  }
})

test('a gap is logged and reported, and both of its sides can be restored', async () => {
  const rig = await ArchiveRig.started()
  await rig.write(2)
  rig.process.kill()
  await rig.write(3)
  rig.cluster.dropped = rig.cluster.state.appliedIndex
  await rig.start()
  const lastGap = { from: { revision: 3 }, to: { revision: 6 } }
  expect(rig.archiver.report()).toMatchObject({ gapCount: 1, lastGap, needsBase: false })
  expect(rig.complaints).toEqual([expect.stringContaining('gap in the archive')])
  await expect(rig.load(atRevision(4))).rejects.toThrow(/is revision 3 .* gap is revision 6 /)
  for (const one of [3, 6]) expect(await rig.hashAt(atRevision(one))).toBe(rig.hashes.get(one))
  await rig.verify()
})

test('a new base follows a file that the storage has lost, and a damaged last file', async () => {
  const rig = await ArchiveRig.started()
  await rig.write(3)
  await rig.store.remove([rig.logOf(3)])
  await rig.write(7)
  expect(rig.archiver.report()).toMatchObject({ gapCount: 1, needsBase: false })
  rig.process.kill()
  rig.damage(rig.logOf(11))
  await rig.start()
  await rig.write(1)
  expect(await rig.hashAt(LATEST)).toBe(rig.hashes.get(12))
})

test('an archiver that is stopped stores the rest of the log', async () => {
  const rig = await ArchiveRig.started({ intervalMs: 60_000 })
  await rig.write(2)
  rig.archiver.stop()
  await rig.pass(1)
  expect(await rig.hashAt(LATEST)).toBe(rig.hashes.get(3))
})

test.for([0, 500])('a stop stores what was read from a cluster silent for %i ms', async (ms) => {
  const rig = await ArchiveRig.started({ intervalMs: 60_000 })
  await rig.write(2)
  rig.cluster.readLog = () => new Promise(() => undefined)
  await rig.pass(ms)
  expect(await rig.hashAt(LATEST)).not.toBe(rig.hashes.get(3))
  rig.archiver.stop()
  await rig.pass(1)
  expect(await rig.hashAt(LATEST)).toBe(rig.hashes.get(3))
})

test('nothing is stored without the key, and a rotated key leaves everything readable', async () => {
  const [old, next] = [archiveKey(Buffer.alloc(32, 1)), archiveKey(Buffer.alloc(32, 2))]
  const rig = await ArchiveRig.started({}, [old])
  await rig.write(2)
  const { files } = rig.timeline
  rig.process.kill()
  await rig.start([])
  await rig.write(1)
  expect(rig.archiver.report().failures).toMatchObject([{ task: 'log', code: 'KEY_MISSING' }])
  expect(rig.timeline.files).toEqual(files)
  rig.process.kill()
  await rig.start([next, old])
  expect(await rig.hashAt(LATEST, { keys: [next, old] })).toBe(rig.hashes.get(4))
  await expect(rig.load(LATEST, { keys: [old] })).rejects.toThrow(/reached is revision 3 /)
  await expect(rig.load(LATEST, { keys: [next] })).rejects.toThrow(old.id)
  await expect(rig.load(LATEST)).rejects.toMatchObject({ code: 'KEY_MISSING' })
})
