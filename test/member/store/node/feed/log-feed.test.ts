// The log that whole members serve to an archiver, and hold for it.

import { expect, test } from 'vitest'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { LogHold } from '../../../../../member/src/store/node/feed/log-hold.ts'
import {
  checksumOf,
  type LogPage,
  type LogRequest,
} from '../../../../../member/src/store/node/log-page.ts'
import type { NodeSettings } from '../../../../../member/src/store/node/settings.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'
import { entries, openLog, saveEach, settle } from '../../../../support/log-harness.ts'
import {
  defaultSettings,
  type Host,
  MemberCluster,
  put,
  watch,
} from '../../../../support/member-cluster.ts'
import { stateOf } from '../../../../support/snapshot-files.ts'

/** Such a value takes a segment of its own, and leaves the tail as soon as it is applied. */
const LARGE = 'x'.repeat(140_000)
const SETTINGS = {
  raisesNewCluster: true,
  segmentBytes: 16_384,
  snapshotLogBytes: 4096,
  tailBytesMax: () => 0,
}

async function started(count: number, settings: Partial<NodeSettings> = {}) {
  const cluster = await MemberCluster.started({ count, settings: { ...SETTINGS, ...settings } })
  await cluster.pass(100)
  const host = cluster.followers[0] ?? cluster.leader
  const read = async (request: Partial<LogRequest>, from: Host = host): Promise<LogPage> => {
    const whole = { after: undefined, bytesMax: 4_000_000, keepAfter: undefined, ...request }
    const reading = from.member!.readLog(whole, { timeoutMs: 200 })
    const watched = watch(reading)
    await cluster.until('a page', () => watched.outcome !== 'pending')
    return reading
  }
  const write = async (times: number): Promise<void> => {
    for (let left = times; left > 0; left--) {
      put(cluster.leader, 'key', LARGE)
      await cluster.pass(30)
    }
  }
  return { cluster, host, read, write }
}

test('pages lead from the disk into the tail, through a kill, until the hold expires', async () => {
  const { cluster, host, read, write } = await started(1, { archiveHoldMs: 1500 })
  const { head, previousChecksum } = await read({ keepAfter: 1 })
  await write(3)
  cluster.kill(host)
  // The timers of the killed member still run, and must not create files on the next one's disk.
  Object.assign(host, { fs: host.fs.clone() })
  await cluster.start(host)
  await cluster.agreedLeader()
  await write(4)
  put(host, 'small')
  await cluster.pass(10)
  const all = await read({ after: head.index })
  expect(all).toMatchObject({ previousChecksum, head: { revision: 9, lineage: head.lineage } })
  expect(all.entries).toHaveLength(all.head.index - head.index)
  for (const [at, entry] of all.entries.entries()) {
    const page = await read({ after: entry.index, bytesMax: 1 })
    expect(page.previousChecksum).toBe(checksumOf(entry))
    expect(page.entries.map(checksumOf)).toEqual(all.entries.slice(at + 1, at + 2).map(checksumOf))
  }
  expect(host.member!.feed.heldBytes).toBeGreaterThan(3 * LARGE.length)
  await cluster.until('the end of the hold', () => !host.fs.names('/data/wal').includes('HOLD'))
  expect(await read({ after: head.index, bytesMax: 0 })).toMatchObject({ isGone: true })
})

test('without an archiver nothing is held', async () => {
  const { read, write } = await started(1)
  await write(3)
  expect(await read({ after: 1 })).toMatchObject({ isGone: true, entries: [] })
  expect(await read({ after: 999 })).toMatchObject({ isGone: false, previousChecksum: undefined })
})

test('a cluster below level 2 advises the client to finalize', async () => {
  const { read } = await started(1, { raisesNewCluster: false })
  await expect(read({})).rejects.toThrow('raftbase finalize')
})

test('entries that wait for the disk are not gone, and a member that is cut off gives no page', async () => {
  const { cluster, host, read, write } = await started(3)
  const after = (await read({ keepAfter: 0 })).head.index
  const gate = Promise.withResolvers<void>()
  host.fs.delay = async ({ kind }) => (kind === 'writeAndFlush' ? gate.promise : undefined)
  await write(2)
  await expect(read({ after })).rejects.toThrow(/disk of this member lags/)
  gate.resolve()
  expect((await read({ after })).entries).toHaveLength(2)
  cluster.network.isolate(host.id)
  await expect(read({ after })).rejects.toMatchObject({
    code: expect.stringMatching(/TIMEOUT|NO_LEADER/),
  })
})

test('a disk that fails, is damaged or hangs for readers ends only their requests', async () => {
  const { cluster, host, read, write } = await started(1)
  await read({ keepAfter: 0 })
  await write(3)
  const { head } = await read({})
  await cluster.pass(2000)
  host.fs.fault = ({ kind }) =>
    kind === 'read' ? { type: 'error', code: 'DISK_FAILED' } : undefined
  // An idle poll does not need the disk.
  expect((await read({ after: head.index })).previousChecksum).toBeDefined()
  await expect(read({ after: 1 })).rejects.toMatchObject({ code: 'DISK_FAILED' })
  host.fs.fault = undefined
  host.fs.damage('/data/wal/0000000000000002.wal', 20_000, 1)
  const before = await read({ after: 1 })
  expect(await read({ after: before.entries.at(-1)!.index })).toMatchObject({ isGone: true })
  host.fs.delay = async ({ kind }) => (kind === 'read' ? new Promise(() => {}) : undefined)
  for (const code of ['TIMEOUT', 'TIMEOUT', 'TIMEOUT', 'TIMEOUT', 'OVERLOADED']) {
    await expect(read({ after: 1 })).rejects.toMatchObject({ code })
  }
  await write(1)
  expect([host.failure, host.member!.status().revision]).toEqual([undefined, 5])
})

test('a snapshot that finds the disk full takes the space of the held segments', async () => {
  const { host, read, write } = await started(1)
  await read({ keepAfter: 0 })
  await write(3)
  const { snapshotIndex, feed } = host.member!
  host.fs.fault = ({ kind, path }) => {
    const isFull = kind === 'write' && path.includes('/snap/') && feed.heldBytes > 0
    return isFull ? { type: 'error', code: 'NO_SPACE' } : undefined
  }
  await write(4)
  expect(host.member!.snapshotIndex).toBeGreaterThan(snapshotIndex)
  expect(await read({ after: 1 })).toMatchObject({ isGone: true })
})

test('the hold follows the slower of two archivers, and gives way when space is short', async () => {
  const { wal, timers } = await openLog(new MemoryFileSystem())
  const disk = { sizeBytes: 2 ** 30, freeBytes: 2 ** 29 }
  const state = stateOf([])
  Object.defineProperty(state.store, 'bytes', { value: 2 ** 27 })
  const snapshotter = { isSaving: true }
  const hold = new LogHold({
    snapshotter,
    wal,
    timers,
    clock: timers,
    settings: defaultSettings(),
    log: createLogger({ level: 'fatal' }),
    stateMachine: () => state,
    measureDisk: async () => disk,
  })
  const oldestAfter = async (...indexes: number[]): Promise<number> => {
    for (let round = 0; round < 12; round++) {
      for (const index of indexes) hold.keepAfter(index)
      timers.advance(2000)
      await settle()
    }
    let oldest = 1
    while (!(await wal.reader.has(oldest))) oldest++
    return oldest
  }
  hold.keepAfter(0)
  await saveEach(wal, entries(1, 9, 1, 3000))
  // A snapshot takes all the space that was reserved for it, until the previous one is removed.
  disk.freeBytes = Math.ceil(disk.sizeBytes / 5) + 2 * defaultSettings().segmentBytes
  await oldestAfter(0)
  await wal.release(9)
  snapshotter.isSaving = false
  disk.freeBytes += state.store.bytes
  expect(await oldestAfter(3, 6)).toBe(3)
  expect(await oldestAfter(6)).toBe(6)
  disk.freeBytes = 2 ** 28
  expect(await oldestAfter(6)).toBe(9)
})
