// A snapshot fsync that fails on a full disk must be DISK_FAILED. After NO_SPACE, the member would
// continue and retry.

import { describe, expect, test } from 'vitest'
import {
  encodeSnapshotStream,
  SnapshotStore,
} from '../../../../member/src/store/wal/snapshot-file.ts'
import { IDENTITY, snapshotAt } from '../../../support/log-harness.ts'
import {
  MemoryFileSystem,
  type OperationKind,
} from '../../../../member/src/simulator/environment/memory-file-system.ts'

const { clusterId } = IDENTITY
const HEADER = { clusterId, meta: snapshotAt(5, 3) }
const CHUNKS = [new Uint8Array(300)]

async function storeWithoutSpaceFor(failing: OperationKind): Promise<SnapshotStore> {
  const fs = new MemoryFileSystem()
  const store = await SnapshotStore.open({ fs, directory: '/data/snap', clusterId })
  fs.fault = ({ kind }) => (kind === failing ? { type: 'error', code: 'NO_SPACE' } : undefined)
  return store
}

describe.each(['flush', 'flushDirectory'] as const)('no space at a %s (F26)', (kind) => {
  test('fails a saved snapshot with DISK_FAILED', async () => {
    const store = await storeWithoutSpaceFor(kind)
    await expect(store.save(HEADER, CHUNKS)).rejects.toMatchObject({ code: 'DISK_FAILED' })
  })

  test('fails a received snapshot with DISK_FAILED', async () => {
    const store = await storeWithoutSpaceFor(kind)
    const received = store.stage(encodeSnapshotStream(HEADER, CHUNKS)).then((one) => one.commit())
    await expect(received).rejects.toMatchObject({ code: 'DISK_FAILED' })
  })
})

test('a snapshot whose rename finds the disk full leaves no file behind', async () => {
  const fs = new MemoryFileSystem()
  const store = await SnapshotStore.open({ fs, directory: '/data/snap', clusterId })
  fs.fault = ({ kind }) => (kind === 'rename' ? { type: 'error', code: 'NO_SPACE' } : undefined)
  await expect(store.save(HEADER, CHUNKS)).rejects.toMatchObject({ code: 'NO_SPACE' })
  expect(await fs.readDirectory('/data/snap')).toEqual([])
})
