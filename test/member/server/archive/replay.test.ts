// Restores from archives whose files are damaged, missing, newer or being merged. The simulator
// covers restores from intact ones.

import { crc32 } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { decodeWrite, FEATURE_LEVEL } from '../../../../member/src/store/apply/request.ts'
import { seal } from '../../../../member/src/server/archive/sealed-file.ts'
import { connectionFailure } from '../../../../member/src/server/backup/failure.ts'
import { increment } from '../../../system/sim/batches/rig.ts'
import { joined } from '../../../support/memory-archive.ts'
import { fileOf } from '../../../support/snapshot-files.ts'
import { ArchiveRig, atRevision, atTime, LATEST } from './archive-rig.ts'

type Harm = (rig: ArchiveRig, name: string) => unknown

const raiseFormat: Harm = ({ store }, name) => {
  const bytes = Buffer.from(store.files.get(name)!)
  bytes.writeUInt16LE(2, 8)
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 52)), 52)
  store.files.set(name, bytes)
}

const sealNonsense: Harm = async ({ store }, name) =>
  store.files.set(name, await joined(seal([Buffer.alloc(99, 120)], { name, keys: [] })))

const HARMS: readonly { what: string; code: string; harm: Harm }[] = [
  { what: 'a flipped bit', code: 'BACKUP_DAMAGED', harm: (rig, name) => rig.damage(name) },
  { what: 'nonsense under a right checksum', code: 'BACKUP_DAMAGED', harm: sealNonsense },
  { what: 'a newer format', code: 'BACKUP_TOO_NEW', harm: raiseFormat },
]

/** Returns the revision that the refusal names, after restoring it by revision and by time. */
async function lastReachable(rig: ArchiveRig, code: string): Promise<number> {
  const error = await rig.load(LATEST).catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code, message: expect.stringContaining('last point') })
  const [, named, time] = /can be reached.*? is revision (\d+) \((.+?)\)/.exec(String(error))!
  const revision = Number(named)
  for (const point of [atRevision(revision), atTime(Date.parse(time!))]) {
    expect((await rig.load(point)).store.revision).toBe(revision)
  }
  return revision
}

describe.for(HARMS)('$what', ({ code, harm }) => {
  test.for([2, 4, 6])('in the log of revision %i leaves the one before', async (revision) => {
    const rig = await ArchiveRig.started()
    await rig.write(5)
    await harm(rig, rig.logOf(revision))
    expect(await lastReachable(rig, code)).toBe(revision - 1)
    await expect(rig.verify()).rejects.toMatchObject({ code })
  })

  test('in a base is bypassed through an older base, and fails verify', async () => {
    const rig = await ArchiveRig.started({ baseIntervalMs: 4000 })
    await rig.write(6)
    const [older, newer] = rig.bases
    await harm(rig, newer!.name)
    expect(await rig.hashAt(LATEST)).toBe(rig.hashes.get(7))
    expect(rig.complaints).toEqual([expect.stringContaining(newer!.name)])
    await expect(rig.verify()).rejects.toMatchObject({ code })
    await harm(rig, older!.name)
    const message = expect.stringContaining('has no usable base')
    await expect(rig.load(LATEST)).rejects.toMatchObject({ code, message })
  })
})

test('a missing log file or base is refused, and fails verify', async () => {
  const rig = await ArchiveRig.started()
  await rig.write(5)
  await rig.store.remove([rig.logOf(4)])
  expect(await lastReachable(rig, 'POINT_UNAVAILABLE')).toBe(3)
  await expect(rig.verify()).rejects.toMatchObject({ code: 'BACKUP_NOT_FOUND' })
  await rig.store.remove([rig.bases[0]!.name])
  await expect(rig.load(LATEST)).rejects.toThrow('has no usable base')
  await expect(rig.verify()).rejects.toThrow('has no base')
})

test.for([4000, 60_000])(
  'a newer feature level ends what can be restored (a base every %i ms)',
  async (baseIntervalMs) => {
    const rig = await ArchiveRig.started({ baseIntervalMs })
    await rig.write(2)
    rig.cluster.commit({ type: 'finalize', level: FEATURE_LEVEL + 1, epoch: undefined })
    await rig.write(4)
    expect(await lastReachable(rig, 'BACKUP_TOO_NEW')).toBe(3)
    await expect(rig.verify()).rejects.toMatchObject({ code: 'BACKUP_TOO_NEW' })
  },
)

test('verify notices a base that the log does not lead to', async () => {
  const rig = await ArchiveRig.started({ baseIntervalMs: 4000 })
  await rig.write(1)
  const leases = rig.cluster.state.leases as Map<string, number>
  leases.set('0000000000000001', 60)
  await rig.write(5)
  await expect(rig.verify()).rejects.toThrow('the log leads to the hash')
})

test('a restore continues when the files that it has listed are merged and removed', async () => {
  const rig = await ArchiveRig.started({ mergedFiles: 12 })
  await rig.write(4)
  const [small, list] = [rig.logOf(3), rig.store.list.bind(rig.store)]
  rig.store.list = async (prefix) => {
    rig.store.list = list
    const listed = await list(prefix)
    await rig.write(12)
    return listed
  }
  expect(await rig.hashAt(LATEST)).toBe(rig.hashes.get(5))
  expect(rig.store.files.has(small)).toBe(false)
  expect(rig.complaints).toEqual([])
})

test('a time gives the same state while the originals of a merged file are removed', async () => {
  const rig = await ArchiveRig.started({ mergedFiles: 10, cleanupMs: 60_000 })
  const point = atTime(rig.cluster.timeMs + 500)
  await rig.write(9)
  for (const { name } of rig.timeline.files.filter(({ kind }) => kind === 'log')) {
    await rig.store.remove([name])
    expect(await rig.hashAt(point)).toBe(rig.hashes.get(2))
  }
})

test.for([8, 9, 10, 11])(
  'a time that occurred twice is refused (%i files in a merge)',
  async (mergedFiles) => {
    const rig = await ArchiveRig.started({ mergedFiles })
    await rig.write(6)
    const twiceMs = rig.cluster.timeMs - 1500
    rig.cluster.clockOffsetMs = -4000
    await rig.write(16)
    await expect(rig.load(atTime(twiceMs))).rejects.toMatchObject({ code: 'POINT_AMBIGUOUS' })
    expect(await rig.hashAt(atRevision(6))).toBe(rig.hashes.get(6))
    expect(await rig.hashAt(atTime(rig.cluster.timeMs - 1500))).toBe(rig.hashes.get(22))
  },
)

test('writes that commit long after their timestamps make no time ambiguous', async () => {
  const rig = await ArchiveRig.started({ batchBytes: 1 })
  await rig.write(1)
  const stampMs = rig.cluster.timeMs
  await rig.pass(5000)
  rig.cluster.put(stampMs)
  await rig.write(1)
  expect(await rig.hashAt(atTime(stampMs + 2000))).toBe(rig.hashes.get(2))
})

test('every base leads to the same snapshot of a point, byte for byte', async () => {
  const rig = await ArchiveRig.started({ baseIntervalMs: 3000 })
  const { cluster } = rig
  for (const digit of '3142') {
    const id = digit.padStart(16, '0')
    cluster.commit({ type: 'leaseGrant', id, ttlSeconds: 60 })
    cluster.commit({ type: 'put', key: Buffer.from(id), value: Buffer.from(id), lease: id })
    if (digit === '1') cluster.commit({ type: 'leaseRevoke', id })
    await rig.write(3)
    cluster.commit({ type: 'compaction', revision: cluster.state.store.revision - 2 })
  }
  await rig.write(2)
  const points = [LATEST, atTime(cluster.timeMs - 1500), atRevision(cluster.state.store.revision)]
  const snapshots = () => Promise.all(points.map((point) => rig.load(point).then(fileOf)))
  const expected = await snapshots()
  expect(rig.bases.length).toBeGreaterThan(3)
  while (rig.bases.length > 1) {
    await rig.store.remove([rig.bases.at(-1)!.name])
    expect(await snapshots()).toEqual(expected)
  }
})

test('a clock that was reset to 1970 makes no time restore a wrong state', async () => {
  const rig = await ArchiveRig.started()
  await rig.write(2)
  const resetMs = rig.cluster.timeMs
  rig.cluster.clockOffsetMs = 5000 - resetMs
  await rig.write(3)
  rig.cluster.clockOffsetMs = 0
  await rig.write(3)
  await expect(rig.load(atTime(resetMs / 2))).rejects.toMatchObject({ code: 'POINT_UNAVAILABLE' })
  await expect(rig.load(atTime(resetMs + 500))).rejects.toMatchObject({ code: 'POINT_AMBIGUOUS' })
  expect(await rig.hashAt(atTime(rig.cluster.timeMs - 1500))).toBe(rig.hashes.get(8))
})

test('the read of a log file is tried three times', async () => {
  const rig = await ArchiveRig.started()
  await rig.write(2)
  const read = rig.store.read.bind(rig.store)
  let failuresLeft = 5
  rig.store.read = (name) => {
    if (name === rig.logOf(2) && failuresLeft-- > 0)
      throw connectionFailure(new Error('reset'), 'S3')
    return read(name)
  }
  await expect(rig.load(LATEST)).rejects.toMatchObject({ code: 'STORAGE_UNREACHABLE' })
  expect(await rig.hashAt(LATEST)).toBe(rig.hashes.get(3))
})

test('each revision of a batch can be restored, and its copy is not replayed', async () => {
  const rig = await ArchiveRig.started()
  const empty = {
    type: 'batch',
    client: 'c'.repeat(16),
    session: 0,
    sequence: 0,
    oldestAwaited: 0,
    writes: [],
  } as const
  rig.cluster.commit(empty)
  const writes = ['n', '', 'n', 'n']
    .map(increment)
    .map((call) => ({ call, request: decodeWrite(call) }))
  const batch = { ...empty, session: rig.cluster.state.appliedIndex, writes }
  for (const copy of [batch, batch]) {
    rig.cluster.commit(copy)
    await rig.pass(1000)
  }
  const values = []
  for (const point of [atRevision(2), atRevision(3), atRevision(4), LATEST]) {
    values.push(Buffer.from((await rig.load(point)).store.get(Buffer.from('n'))!.value).toString())
  }
  expect(values).toEqual(['1', '2', '3', '3'])
  await rig.verify()
})
