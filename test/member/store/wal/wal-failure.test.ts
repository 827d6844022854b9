// When the disk fails, acknowledged saves remain, the others are reported, and no failed operation
// is retried.

import { describe, expect, test } from 'vitest'
import {
  batch,
  entries,
  entry,
  hardState,
  mustHaveCode,
  openLog,
  settle,
  snapshotAt,
} from '../../../support/log-harness.ts'
import {
  type Fault,
  MemoryFileSystem,
  type Operation,
} from '../../../../member/src/simulator/environment/memory-file-system.ts'

const DISK_FAILED = { type: 'error', code: 'DISK_FAILED' } as const

/** Saves entries 1 to 12, continuing after failures, and returns the acknowledged ones. */
async function saveTwelve(fs: MemoryFileSystem) {
  const { wal, timers } = await openLog(fs)
  const acknowledged: number[] = []
  for (let i = 1; i <= 12; i++) {
    try {
      await wal.save(batch([entry(i, 1, 3000)], hardState(1, 0)))
      acknowledged.push(i)
    } catch (error) {
      mustHaveCode(error, 'DISK_FAILED')
    }
    if (i === 8) await wal.release(5).catch(() => undefined)
    if (i % 3 === 0) timers.advance(200)
    if (i % 3 === 0) await settle()
  }
  await wal.close().catch(() => undefined)
  return acknowledged
}

/** Stores entries 1 to 3, and injects `fault` into the save of entry 4. */
async function failingSave(fault: Fault): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem()
  const { wal } = await openLog(fs)
  await wal.save(batch(entries(1, 3), hardState(1, 0)))
  fs.fault = ({ kind }) => (kind === 'writeAndFlush' ? fault : undefined)
  const failed = await wal.save(batch([entry(4, 1)])).catch((error: unknown) => error)
  expect(failed).toBeInstanceOf(Error)
  fs.kill()
  return fs
}

/** Expects a start to replay entry 4, and that it and later saves survive a power failure. */
async function expectStored(fs: MemoryFileSystem): Promise<void> {
  fs.kill()
  fs.fault = undefined
  const first = await openLog(fs)
  expect(first.model.entries).toEqual(entries(1, 4))
  await first.wal.save(batch([entry(5, 1)]))
  fs.losePower('none')
  const second = await openLog(fs)
  expect(second.model.entries).toEqual(entries(1, 5))
  await second.wal.close()
}

/** Returns whether a save succeeded. The only failure allowed is NO_SPACE. */
async function isSaved(saving: Promise<void>): Promise<boolean> {
  try {
    await saving
    return true
  } catch (error) {
    mustHaveCode(error, 'NO_SPACE')
    return false
  }
}

describe('a failed fsync (F26)', () => {
  test('of a save rejects it and every later call, and the disk is left alone', async () => {
    const fs = new MemoryFileSystem()
    const { wal, timers } = await openLog(fs)
    await wal.save(batch(entries(1, 3), hardState(1, 0)))
    await settle()
    fs.fault = ({ kind }) => (kind === 'writeAndFlush' ? DISK_FAILED : undefined)
    await expect(wal.save(batch([entry(4, 1)]))).rejects.toMatchObject({ code: 'DISK_FAILED' })
    expect(wal.isFailed).toBe(true)
    fs.fault = undefined
    await settle()
    const before = fs.operationCount
    await expect(wal.save(batch([entry(4, 1)]))).rejects.toMatchObject({ code: 'DISK_FAILED' })
    await expect(wal.save(batch([entry(4, 1)]))).rejects.toHaveProperty('cause.code', 'DISK_FAILED')
    timers.advance(1000)
    await settle()
    expect(fs.operationCount).toBe(before)
    await wal.close()
    fs.losePower('none')
    const reopened = await openLog(fs)
    expect(reopened.model.entries).toEqual(entries(1, 3))
    await reopened.wal.close()
  })

  test('may leave bytes in the page cache, which the next start makes durable', async () => {
    const fs = await failingSave({ ...DISK_FAILED, keptBytes: 4096 })
    await expectStored(fs)
  })

  test('during recovery leaves the following start to make the replayed records durable', async () => {
    const fs = await failingSave({ type: 'crash' })
    fs.fault = ({ kind }) => (kind.toLowerCase().includes('flush') ? DISK_FAILED : undefined)
    await expect(openLog(fs)).rejects.toMatchObject({ code: 'DISK_FAILED' })
    await expectStored(fs)
  })

  test('at any operation of any kind: acknowledged saves are kept, later ones are refused', async () => {
    const changes: Operation[] = []
    const kinds = [
      'write',
      'writeAndFlush',
      'flush',
      'rename',
      'unlink',
      'flushDirectory',
      'create',
    ]
    const calm = new MemoryFileSystem({
      fault: (operation) => {
        if (kinds.includes(operation.kind)) changes.push(operation)
        return undefined
      },
    })
    expect(await saveTwelve(calm)).toHaveLength(12)
    for (const { number } of changes) {
      const fs = new MemoryFileSystem({
        fault: (operation) => (operation.number === number ? DISK_FAILED : undefined),
      })
      const acknowledged = await saveTwelve(fs).catch((error: unknown) => {
        // Opening failed.
        mustHaveCode(error, 'DISK_FAILED')
        return []
      })
      const stored = acknowledged.length
      // No save succeeds after the first failure.
      expect(acknowledged.at(-1) ?? 0).toBe(stored)
      fs.fault = undefined
      fs.losePower('none')
      const after = stored >= 8 ? snapshotAt(5, 1) : undefined
      const reopened = await openLog(fs, { after })
      expect(reopened.lastIndex, `operation ${number}`).toBeGreaterThanOrEqual(stored)
      expect(reopened.lastIndex).toBeLessThanOrEqual(stored + 1)
      await reopened.wal.close()
    }
  })

  test('in the background is reported immediately', async () => {
    const fs = new MemoryFileSystem()
    const reported: unknown[] = []
    const { wal, timers } = await openLog(fs, { onFailure: (error) => reported.push(error) })
    await wal.save(batch([entry(1, 1)]))
    await settle()
    fs.fault = ({ kind }) => (kind === 'writeAndFlush' ? DISK_FAILED : undefined)
    timers.advance(200)
    await settle()
    expect(reported).toMatchObject([{ code: 'DISK_FAILED' }])
    await expect(wal.save(batch([entry(2, 1)]))).rejects.toMatchObject({ code: 'DISK_FAILED' })
    expect(reported).toHaveLength(1)
    await wal.close()
  })

  test('during preallocation is not hidden by the save that needs the space', async () => {
    const fs = new MemoryFileSystem()
    const reported: unknown[] = []
    // A new log's first fsync belongs to preallocation.
    fs.fault = ({ kind }) => (kind === 'flush' ? DISK_FAILED : undefined)
    const { wal } = await openLog(fs, {
      segmentBytes: 1024 * 1024,
      onFailure: (error) => reported.push(error),
    })
    await expect(wal.save(batch([entry(1, 1, 100_000)]))).rejects.toMatchObject({
      code: 'DISK_FAILED',
    })
    expect([wal.isFailed, reported.length]).toEqual([true, 1])
    await wal.close()
  })
})

/** Delays operations of one kind until `letGo` is called. */
function hold(fs: MemoryFileSystem, kind: Operation['kind']) {
  const waiting: (() => void)[] = []
  fs.delay = (operation) =>
    operation.kind === kind ? new Promise((resolve) => waiting.push(resolve)) : Promise.resolve()
  return {
    waiting,
    letGo: () => {
      fs.delay = undefined
      for (const resolve of waiting.splice(0)) resolve()
    },
  }
}

describe('background work', () => {
  test('has the file to itself while it stores a deferred commit index', async () => {
    const fs = new MemoryFileSystem()
    const { wal, timers } = await openLog(fs)
    await wal.save(batch(entries(1, 3), hardState(1, 0)))
    await wal.save({ entries: [], hardState: hardState(1, 2), sync: false })
    const held = hold(fs, 'writeAndFlush')
    timers.advance(200)
    const saving = wal.save(batch([entry(4, 1)]))
    await settle()
    expect(held.waiting).toHaveLength(1)
    held.letGo()
    await saving
    fs.losePower('none')
    const reopened = await openLog(fs)
    expect(reopened.model.entries).toEqual(entries(1, 4))
    expect(reopened.hardState).toEqual(hardState(1, 2))
    await reopened.wal.close()
  })

  test('that fails while a save waits for its space fails the save, and is not retried', async () => {
    const fs = new MemoryFileSystem()
    const held = hold(fs, 'flush')
    fs.fault = ({ kind }) => (kind === 'flush' ? DISK_FAILED : undefined)
    const { wal } = await openLog(fs, { segmentBytes: 1024 * 1024 })
    const saving = wal.save(batch([entry(1, 1, 100_000)]))
    await settle()
    expect(held.waiting).toHaveLength(1)
    fs.fault = undefined
    const before = fs.operationCount
    held.letGo()
    await expect(saving).rejects.toMatchObject({ code: 'DISK_FAILED' })
    expect([wal.isFailed, fs.operationCount]).toEqual([true, before])
    await wal.close()
  })
})

describe('a full disk (F27)', () => {
  test('refuses a save before anything is written, and takes it when there is space again', async () => {
    const fs = new MemoryFileSystem({ capacityBytes: 60_000 })
    const { wal } = await openLog(fs)
    let index = 0
    while (await isSaved(wal.save(batch([entry(index + 1, 1, 3000)], hardState(1, 0))))) index++
    expect(index).toBeGreaterThan(2)
    expect(wal.isFailed).toBe(false)
    await expect(wal.save(batch([entry(index + 1, 1, 3000)]))).rejects.toMatchObject({
      code: 'NO_SPACE',
    })
    // Saving resumes once space is freed, for example by compaction.
    fs.capacityBytes = 10_000_000
    await wal.save(batch([entry(index + 1, 1, 3000)], hardState(1, index)))
    await wal.close()
    fs.losePower('none')
    const reopened = await openLog(fs)
    expect(reopened.model.entries).toEqual(entries(1, index + 1, 1, 3000))
    expect(reopened.hardState).toEqual(hardState(1, index))
    await reopened.wal.close()
  })

  test('is survived at every size', async () => {
    for (let capacityBytes = 0; capacityBytes < 260_000; capacityBytes += 3500) {
      const fs = new MemoryFileSystem({ capacityBytes })
      let stored = 0
      try {
        const { wal } = await openLog(fs)
        for (let i = 1; i <= 10; i++) {
          await wal.save(batch([entry(i, 1, 5000)]))
          stored = i
        }
        await wal.close()
      } catch (error) {
        mustHaveCode(error, 'NO_SPACE')
      }
      fs.losePower('none')
      fs.capacityBytes = Number.POSITIVE_INFINITY
      const reopened = await openLog(fs)
      expect(reopened.model.entries).toEqual(entries(1, stored, 1, 5000))
      await reopened.wal.close()
    }
  })

  test('leaves a deferred commit index for later', async () => {
    const fs = new MemoryFileSystem()
    const { wal, timers } = await openLog(fs, { segmentBytes: 17 * 1024 })
    await wal.save(batch([entry(1, 1, 4900)], hardState(1, 0)))
    fs.capacityBytes = 0
    await wal.save({ entries: [], hardState: hardState(1, 1), sync: false })
    timers.advance(200)
    await settle()
    expect(wal.isFailed).toBe(false)
    await wal.close()
  })
})
