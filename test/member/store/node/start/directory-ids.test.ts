// The directory IDs and watermarks that a data directory keeps, for itself and its peers. They
// outlive the process, and no peer is sent an ID that is not on the disk.

import { expect, test } from 'vitest'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import type { DataDirectory } from '../../../../../member/src/store/node/start/data-directory.ts'
import { DirectoryIds } from '../../../../../member/src/store/node/start/directory-ids.ts'
import { recordIdentity } from '../../../../../member/src/store/node/start/recovery.ts'
import type { MemberId } from '../../../../../member/src/wire/raft-types.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'
import {
  readDirectoryIds,
  writeDirectoryIds,
} from '../../../../../member/src/store/wal/metadata.ts'

const ROOT = '/data'
const PEER = '00000000000000aa' as MemberId
const STRANGER = '00000000000000bb' as MemberId

async function blankDisk(): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem()
  await fs.makeDirectory(ROOT)
  return fs
}

function open(fs: MemoryFileSystem, fresh = '0000000000000001'): Promise<DirectoryIds> {
  return DirectoryIds.open({ fs, directory: ROOT, fresh, log: createLogger({ level: 'silent' }) })
}

/** Returns a directory that only records whether its identity was written. */
function directoryOf(isInitialized: boolean): {
  readonly directory: DataDirectory
  readonly written: string[]
} {
  const written: string[] = []
  const initialize = async (): Promise<void> => void written.push('identity')
  return { directory: { isInitialized, initialize } as DataDirectory, written }
}

test("the peers' watermarks survive a power loss and never decrease", async () => {
  const fs = await blankDisk()
  const directoryIds = await open(fs)
  await directoryIds.store()
  directoryIds.recordPeer(PEER, '0000000000000002')
  directoryIds.raiseWatermarks([
    [PEER, { term: 3, index: 40 }],
    [STRANGER, { term: 9, index: 9 }],
  ])
  directoryIds.raiseWatermarks([[PEER, { term: 4, index: 7 }]])
  await directoryIds.settled()
  fs.losePower('none')
  const again = await open(fs, '0000000000000003')
  expect([again.own, again.of(PEER)]).toEqual(['0000000000000001', '0000000000000002'])
  expect(again.watermarkOf(PEER)).toEqual({ term: 4, index: 40 })
  // No watermark is kept for a member that was never heard from.
  expect(again.watermarkOf(STRANGER)).toEqual({ term: 0, index: 0 })
})

test('a change that could not be stored is included in the next write', async () => {
  const fs = await blankDisk()
  const directoryIds = await open(fs)
  await directoryIds.store()
  fs.fault = ({ kind }) => (kind === 'create' ? { type: 'error', code: 'DISK_FAILED' } : undefined)
  directoryIds.recordPeer(PEER, '0000000000000002')
  await directoryIds.settled()
  expect((await open(fs)).of(PEER)).toBeUndefined()
  fs.fault = undefined
  directoryIds.raiseWatermarks([[PEER, { term: 1, index: 0 }]])
  await directoryIds.settled()
  const again = await open(fs)
  expect([again.of(PEER), again.watermarkOf(PEER).term]).toEqual(['0000000000000002', 1])
})

test('a blank directory without space for its ID gets no identity', async () => {
  const fs = await blankDisk()
  fs.capacityBytes = 0
  const { directory, written } = directoryOf(false)
  await expect(recordIdentity(directory, await open(fs))).rejects.toMatchObject({
    code: 'NO_SPACE',
  })
  expect(written).toEqual([])
})

test('a directory of version 0.1.0 starts on a full disk, and has no ID until it has stored one', async () => {
  const fs = await blankDisk()
  fs.capacityBytes = 0
  const { directory } = directoryOf(true)
  const directoryIds = await open(fs)
  await recordIdentity(directory, directoryIds)
  expect(directoryIds.own).toBeUndefined()
  fs.capacityBytes = Number.POSITIVE_INFINITY
  const next = await open(fs, '0000000000000003')
  await recordIdentity(directory, next)
  expect([next.own, (await open(fs)).own]).toEqual(['0000000000000003', '0000000000000003'])
})

test('a member that comes back with another disk does not overwrite its first directory ID', async () => {
  const directoryIds = await open(await blankDisk())
  directoryIds.recordPeer(PEER)
  directoryIds.recordPeer(PEER, '0000000000000002')
  for (const life of ['0000000000000003', undefined]) directoryIds.recordPeer(PEER, life)
  expect(directoryIds.of(PEER)).toBe('0000000000000002')
})

test('a failing disk is not mistaken for a full one', async () => {
  const fs = await blankDisk()
  const directoryIds = await open(fs)
  fs.fault = ({ kind }) => (kind === 'create' ? { type: 'error', code: 'DISK_FAILED' } : undefined)
  await expect(directoryIds.storeIfSpace()).rejects.toMatchObject({ code: 'DISK_FAILED' })
})

test('the directory IDs of a thousand members are kept, and further ones evict none of them', async () => {
  const fs = await blankDisk()
  const directoryIds = await open(fs)
  const ids = Array.from({ length: 3000 }, (_, i) => String(i + 1).padStart(16, '0') as MemberId)
  for (const id of ids) directoryIds.recordPeer(id, id)
  directoryIds.raiseWatermarks(ids.map((id) => [id, { term: 2 ** 50, index: 2 ** 50 }]))
  await directoryIds.store()
  const again = await open(fs)
  expect(ids.filter((id) => again.of(id) === id)).toEqual(ids.slice(0, 1000))
  expect(ids.filter((id) => again.watermarkOf(id).term > 0)).toEqual(ids.slice(0, 1000))
})

test('watermarks leave lives.json alone, and count only with the directory IDs that it has', async () => {
  const fs = await blankDisk()
  const first = await open(fs)
  first.recordPeer(PEER, 'peer')
  await first.store()
  const before = await readDirectoryIds(fs, ROOT)
  const restarted = await open(fs)
  restarted.raiseWatermarks([[PEER, { term: 3, index: 40 }]])
  await restarted.settled()
  expect(await readDirectoryIds(fs, ROOT)).toEqual(before)

  // Version 0.4.0 writes only lives.json.
  const afterRollback = async (fields: object) => {
    const seen = { [PEER]: { term: 4, index: 7 } }
    await writeDirectoryIds(fs, ROOT, { ...before!, seen, ...fields })
    return (await open(fs)).watermarkOf(PEER)
  }
  expect(await afterRollback({})).toEqual({ term: 4, index: 40 })
  expect(await afterRollback({ life: 'other' })).toEqual({ term: 4, index: 7 })
  expect(await afterRollback({ met: { [PEER]: 'other' } })).toEqual({ term: 4, index: 7 })
})
