// The archive of an idle cluster: its cost, the points that it can restore, and whether it counts
// as in use.

import { expect, test, vi } from 'vitest'
import { type LogFile, timelineOf } from '../../../../member/src/server/archive/catalog.ts'
import { remainingUseMs } from '../../../../member/src/server/archive/in-use.ts'
import { DEFAULT_POLICY } from '../../../../member/src/server/archive/policy.ts'
import { BackupFailure } from '../../../../member/src/server/backup/failure.ts'
import { ArchiveRig, atTime } from './archive-rig.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS

test('an idle hour takes at most a file and a listing a minute, and is no lag', async () => {
  const rig = await ArchiveRig.started(DEFAULT_POLICY)
  await rig.write(1)
  const startMs = rig.cluster.timeMs
  const [write, list] = [vi.spyOn(rig.store, 'write'), vi.spyOn(rig.store, 'list')]
  for (let passedMs = 0; passedMs < HOUR_MS; passedMs += 20_000) {
    await rig.pass(20_000)
    expect(rig.archiver.report().lagSeconds).toBeLessThan(1)
  }
  expect(write.mock.calls.length).toBeLessThan(60)
  expect(list.mock.calls.length).toBeLessThanOrEqual(60)
  const endMs = rig.timeline.files.at(-1)!.timeMs
  expect(endMs).toBeGreaterThan(startMs + HOUR_MS - DEFAULT_POLICY.idleMs - 1000)
  for (const timeMs of [startMs, startMs + HOUR_MS / 2, endMs]) {
    expect(await rig.hashAt(atTime(timeMs))).toBe(rig.hashes.get(2))
  }
  const remedy = expect.stringContaining('try again in a minute')
  await expect(rig.load(atTime(endMs + 1))).rejects.toMatchObject({ remedy })
})

test('the first change after a pause is stored at once, with the times before it', async () => {
  const rig = await ArchiveRig.started(DEFAULT_POLICY)
  await rig.write(1)
  await rig.pass(30_000)
  const beforeMs = rig.cluster.timeMs - 1
  await rig.write(1)
  expect(rig.archiver.report().window?.to.revision).toBe(3)
  expect(await rig.hashAt(atTime(beforeMs))).toBe(rig.hashes.get(2))
})

test('a time that an idle cluster passed twice between two files is refused', async () => {
  const rig = await ArchiveRig.started(DEFAULT_POLICY)
  await rig.pass(40_000)
  const twiceMs = rig.cluster.timeMs - 5000
  rig.cluster.clockOffsetMs = -10_000
  await rig.write(10)
  await expect(rig.load(atTime(twiceMs))).rejects.toMatchObject({ code: 'POINT_AMBIGUOUS' })
})

test('the lag of an idle cluster survives a restart only if its files cannot be stored', async () => {
  const rig = await ArchiveRig.started(DEFAULT_POLICY)
  rig.store.write = () => Promise.reject(new BackupFailure('STORAGE_FULL', 'full', { remedy: '' }))
  for (const [passMs, lagSeconds] of [
    [50_000, 1],
    [50_000, 42],
  ] as const) {
    await rig.pass(passMs)
    rig.process.kill()
    await rig.start()
    expect(rig.archiver.report().lagSeconds).toBeCloseTo(lagSeconds, -0.5)
  }
})

test.for([1000, MINUTE_MS, HOUR_MS])(
  'a timeline is in use until its archiver stops, with an interval of %i ms',
  async (intervalMs) => {
    const rig = await ArchiveRig.started({ ...DEFAULT_POLICY, intervalMs })
    for (let step = 0; step < 40; step++) {
      if (step >= 20) rig.cluster.put()
      await rig.pass(15_000)
      expect(remainingUseMs(rig.timeline, rig.cluster.timeMs)).toBeGreaterThan(MINUTE_MS)
    }
    rig.process.kill()
    expect(remainingUseMs(rig.timeline, rig.cluster.timeMs + 7 * MINUTE_MS)).toBe(0)
  },
)

test.for<[string, Partial<LogFile>, number]>([
  ['was idle', {}, 30],
  ['was busy', { index: 2 }, 6],
  ['has just merged its files', { kind: 'merged' }, 256 * 30],
])('an archiver of 0.3.0 with an interval of 10m that %s is waited for', ([, last, minutes]) => {
  const first = { kind: 'log', after: 1, index: 1, revision: 1, name: '', sizeBytes: 0 } as const
  const timeMs = minutes * MINUTE_MS
  const timeline = timelineOf('t', [
    { ...first, timeMs: 0 },
    { ...first, ...last, timeMs },
  ])
  expect(remainingUseMs(timeline, timeMs + 30 * MINUTE_MS)).toBeGreaterThan(0)
  expect(remainingUseMs(timeline, timeMs + 2 * HOUR_MS)).toBe(0)
})

test("a file that was just written counts, however old the cluster's time in its name is", () => {
  const facts = { kind: 'log', after: 1, index: 1, revision: 1, timeMs: 0 } as const
  const timeline = timelineOf('t', [{ ...facts, name: '', sizeBytes: 0, modifiedMs: HOUR_MS }])
  expect(remainingUseMs(timeline, HOUR_MS + MINUTE_MS)).toBeGreaterThan(0)
})
