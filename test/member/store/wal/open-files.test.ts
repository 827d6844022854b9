// No disk failure may leak an open file, because a program that embeds the member keeps running.

import { expect, test } from 'vitest'
import {
  readDirectoryIds,
  readMetadata,
  writeMetadata,
} from '../../../../member/src/store/wal/metadata.ts'
import {
  readPortableSnapshot,
  savePortableSnapshot,
} from '../../../../member/src/store/wal/portable-snapshot.ts'
import {
  encodeSnapshotStream,
  SnapshotStore,
} from '../../../../member/src/store/wal/snapshot-file.ts'
import {
  batch,
  collect,
  entry,
  hardState,
  IDENTITY,
  LOG_DIRECTORY,
  openLog,
  settle,
  snapshotAt,
} from '../../../support/log-harness.ts'
import {
  MemoryFileSystem,
  type Operation,
} from '../../../../member/src/simulator/environment/memory-file-system.ts'
import { fileOf, stateOf } from '../../../support/snapshot-files.ts'

const DIRECTORY = '/data'
const { clusterId } = IDENTITY
const FILE = await fileOf(stateOf([['k', 'a']]))

/** Exercises rollovers, a release, marks, and a restart that reads several segments. */
async function useLog(fs: MemoryFileSystem): Promise<void> {
  for (const [first, after] of [[1], [5, snapshotAt(2, 1)]] as const) {
    const { wal, timers } = await openLog(fs, { after })
    try {
      for (let i: number = first; i < first + 4; i++) {
        await wal.save(batch([entry(i, 1, 3000)], hardState(1, i - 1)))
        if (i === 4) await wal.release(2)
      }
      timers.advance(200)
      await settle()
    } finally {
      await wal.close()
    }
    // This imitates a segment that a crash left unfinished.
    await (await fs.open(`${LOG_DIRECTORY}/unfinished.tmp`, 'create')).close()
  }
}

async function useSnapshots(fs: MemoryFileSystem): Promise<void> {
  const store = await SnapshotStore.open({ fs, directory: DIRECTORY, clusterId })
  const header = (index: number) => ({ clusterId, meta: snapshotAt(index, 1) })
  const { path } = await store.save(header(3), [new Uint8Array(100)])
  await collect(store.read(path))
  const stream = encodeSnapshotStream(header(5), [new Uint8Array(100)])
  await (await store.stage(stream)).commit()
  await store.newest()
  await store.purge(5)
}

async function useBackup(fs: MemoryFileSystem): Promise<void> {
  await fs.makeDirectory(DIRECTORY)
  const [path, temporary] = [`${DIRECTORY}/a.snap`, `${DIRECTORY}/a.part`]
  const options = { fs, path, temporary, chunks: [FILE], onLeftover: () => undefined }
  await savePortableSnapshot({ ...options, replaces: false })
  await expect(savePortableSnapshot({ ...options, replaces: false })).rejects.toThrow('file exists')
  await readPortableSnapshot(fs, path, () => undefined)
}

async function useIdentity(fs: MemoryFileSystem): Promise<void> {
  await fs.makeDirectory(DIRECTORY)
  const metadata = { ...IDENTITY, name: 'n1', incarnation: 1, token: 't', initialCluster: '' }
  await writeMetadata(fs, DIRECTORY, metadata)
  await readMetadata(fs, DIRECTORY)
  await readDirectoryIds(fs, DIRECTORY)
}

test.each([
  ['the log', useLog],
  ['snapshots', useSnapshots],
  ['a backup', useBackup],
  ['the identity', useIdentity],
])('no failure leaves a file of %s open', async (_, use) => {
  const operations: Operation[] = []
  const calm = new MemoryFileSystem({ fault: (operation) => void operations.push(operation) })
  await use(calm)
  expect(calm.openPaths).toEqual([])
  const seen = new Map<string, number>()
  for (const { kind, path, number } of operations) {
    // A third operation of one kind on one file would fail like the second.
    const count = (seen.get(`${kind} ${path}`) ?? 0) + 1
    seen.set(`${kind} ${path}`, count)
    if (count > 2) continue
    const fs = new MemoryFileSystem({
      fault: (operation) =>
        operation.number === number ? { type: 'error', code: 'DISK_FAILED' } : undefined,
    })
    await use(fs).catch(() => undefined)
    expect(fs.openPaths, `after ${kind} of ${path}, operation ${number}`).toEqual([])
  }
})
