// Tests reading entries back from the segments, and holding segments for an archiver.

import { expect, test } from 'vitest'
import { SeededPrng } from '../../../../lib/prng.ts'
import { decodeEntries } from '../../../../member/src/store/node/feed/page-codec.ts'
import { checksumOf } from '../../../../member/src/store/node/log-page.ts'
import type { Entry, SnapshotMeta } from '../../../../member/src/wire/raft-types.ts'
import { MemoryFileSystem } from '../../../../member/src/simulator/environment/memory-file-system.ts'
import type { Wal } from '../../../../member/src/store/wal/wal.ts'
import {
  batch,
  entries,
  hardState,
  openLog,
  SEGMENT_BYTES,
  settle,
  snapshotAt,
} from '../../../support/log-harness.ts'

const EVERYTHING = { keepAfter: 0, bytesMax: Infinity }

/** Each segment takes four of these entries. */
async function fill(wal: Wal, first: number, last: number): Promise<void> {
  for (let index = first; index <= last; index++) {
    await wal.save(batch(entries(index, 1, 1, 900), hardState(1, index)))
  }
}

async function heldLog(): Promise<{ fs: MemoryFileSystem; wal: Wal }> {
  const fs = new MemoryFileSystem()
  const { wal } = await openLog(fs)
  await wal.hold(EVERYTHING)
  await fill(wal, 1, 22)
  await wal.release(22)
  return { fs, wal }
}

function countReads(fs: MemoryFileSystem): { count: number } {
  const reads = { count: 0 }
  fs.fault = ({ kind }) => void (reads.count += Number(kind === 'read'))
  return reads
}

test.each([1, 2, 3, 4, 5, 6])(
  'exactly the committed entries are read after overwrites, snapshots and restarts (seed %i)',
  async (seed) => {
    const prng = new SeededPrng(seed)
    const fs = new MemoryFileSystem()
    const segmentBytes = seed % 2 === 0 ? SEGMENT_BYTES : 256 * 1024
    let { wal } = await openLog(fs, { segmentBytes })
    await wal.hold(EVERYTHING)
    const log: (Entry | undefined)[] = [undefined]
    let [term, commit] = [1, 0]
    let after: SnapshotMeta | undefined
    for (let step = 0; step < 120; step++) {
      const choice = prng.next(20)
      if (choice === 0) {
        log.length = commit + 1
        commit += 1 + prng.next(6)
        log.length = commit + 1
        after = snapshotAt(commit, ++term)
        await wal.save({ ...batch([], hardState(term, commit)), snapshot: after })
      } else if (choice === 1) {
        if (log[commit] !== undefined) after = snapshotAt(commit, log[commit]!.term)
        fs.kill()
        wal = (await openLog(fs, { after, segmentBytes })).wal
        await wal.release(after?.index ?? 0)
      } else {
        if (choice < 7) [term, log.length] = [term + 1, commit + 1 + prng.next(log.length - commit)]
        const added = entries(log.length, 1 + prng.next(5), term, prng.next(segmentBytes / 32))
        log.push(...added)
        if (choice % 2 === 0) commit += prng.next(log.length - commit)
        await wal.save(batch(added, hardState(term, commit)))
      }
      if (commit === 0) continue
      for (const first of [commit, 1 + prng.next(commit), Math.max(1, commit - prng.next(8))]) {
        const read = await wal.reader.read({ first, last: commit, bytesMax: 4 ** prng.next(11) })
        const found = read === undefined ? [undefined] : decodeEntries(read.bytes)
        const wanted = Array.from(log.slice(first, commit + 1)).slice(0, read?.count || 1)
        expect(found.map(summaryOf)).toEqual(wanted.map(summaryOf))
      }
    }
  },
)

function summaryOf(entry: Entry | undefined): string | undefined {
  return entry && `${entry.index} ${entry.term} ${checksumOf(entry)}`
}

test('a start reads only the headers of held segments, and readers scan them once', async () => {
  const { fs } = await heldLog()
  fs.kill()
  const paths: string[] = []
  fs.fault = ({ kind, path }) => {
    if (kind === 'read') paths.push(path)
  }
  const { wal } = await openLog(fs, { after: snapshotAt(22, 1) })
  expect(paths.filter((path) => path.endsWith('02.wal'))).toHaveLength(1)
  expect(await wal.reader.has(1)).toBe(true)
  const reads = countReads(fs)
  for (let first = 1; first <= 20; first++) await wal.reader.read({ first, last: 22, bytesMax: 1 })
  expect(reads.count).toBe(5)
})

test('a segment that is recycled during a read counts as gone', async () => {
  const { fs, wal } = await heldLog()
  const gate = Promise.withResolvers<void>()
  fs.delay = async ({ kind, path }) => {
    if (kind === 'open' && path.endsWith('01.wal')) await gate.promise
  }
  const reading = wal.reader.read({ first: 1, last: 22, bytesMax: 10_000 })
  await settle()
  await wal.hold(undefined)
  await fill(wal, 23, 40)
  gate.resolve()
  expect(await reading).toBeUndefined()
})

test('a hold keeps the entry at its index, and gives up the oldest segments first', async () => {
  const { wal } = await heldLog()
  await wal.hold({ ...EVERYTHING, keepAfter: 8 })
  expect([await wal.reader.has(4), await wal.reader.has(8)]).toEqual([false, true])
  await wal.hold({ keepAfter: 8, bytesMax: SEGMENT_BYTES })
  expect([await wal.reader.has(16), await wal.reader.has(17)]).toEqual([false, true])
  expect(wal.heldBytes).toBe(SEGMENT_BYTES)
})

test('a log that finds the disk full takes the space of the held segments', async () => {
  const { fs, wal } = await heldLog()
  fs.capacityBytes = 6 * SEGMENT_BYTES
  await fill(wal, 23, 24)
  await expect(fill(wal, 25, 25)).rejects.toMatchObject({ code: 'NO_SPACE' })
  expect(wal.heldBytes).toBe(0)
  await fill(wal, 25, 30)
})
