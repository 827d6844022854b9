// A start verifies the member's own snapshot with one checksum, which must still find every flipped
// bit (F25). A snapshot that came from a peer gets all three.

import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { systemClock, systemTimers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { SeededPrng } from '../../../../../lib/prng.ts'
import { createLogger } from '../../../../../lib/telemetry/logger.ts'
import { LockedDirectory } from '../../../../../member/src/store/node/start/data-directory.ts'
import { recover } from '../../../../../member/src/store/node/start/recovery.ts'
import { identityOf } from '../../../../../member/src/store/node/identity.ts'
import { MemoryFileSystem } from '../../../../../member/src/simulator/environment/memory-file-system.ts'
import { markCopy } from '../../../../../member/src/store/wal/metadata.ts'
import { SnapshotStore } from '../../../../../member/src/store/wal/snapshot-file.ts'
import {
  END_PAYLOAD_BYTES,
  FRAME_HEADER_BYTES,
} from '../../../../../member/src/store/wal/snapshot-stream.ts'
import { defaultSettings } from '../../../../support/member-cluster.ts'
import { stateOf } from '../../../../support/snapshot-files.ts'

const DIRECTORY = '/data'
const MEMBERS = [{ name: 'n1', peerUrls: ['http://n1:2380'] }]
const IDENTITY = identityOf({ token: 'story', name: 'n1', members: MEMBERS })
const LOG = createLogger({ level: 'silent' })
/** Finding the newest snapshot already verifies its first 4 KiB, so most records lie beyond them. */
const PADDING = '.'.repeat(4096)
const STATE = stateOf([
  ['padding', PADDING],
  ['k1', 'a'],
  ['k2', 'original'],
  ['k1', 'c'],
])

/** Returns the value of k2 after a start, or the error that refuses the start. */
async function start(fs: MemoryFileSystem): Promise<string | RaftbaseError> {
  const locked = await LockedDirectory.open(fs, DIRECTORY)
  try {
    const { stateMachine, wal } = await recover({
      directory: { ...locked.use(IDENTITY), isRestored: true },
      initialMembers: MEMBERS,
      settings: { ...defaultSettings(), segmentBytes: 65_536 },
      fs,
      clock: systemClock,
      timers: systemTimers,
      prng: new SeededPrng(1),
      log: LOG,
      origin: '2'.repeat(16),
      onFsync: () => {},
      onFailure: () => {},
    })
    await wal.close()
    return Buffer.from(stateMachine.store.get(Buffer.from('k2'))!.value).toString()
  } catch (error) {
    if (error instanceof RaftbaseError) return error
    throw error
  } finally {
    await locked.release()
  }
}

/** Saves the state in two data frames. `change` comes before the file's checksums are computed. */
async function saved(change: (data: Buffer) => void = () => {}) {
  const fs = new MemoryFileSystem()
  const { clusterId } = IDENTITY
  const store = await SnapshotStore.open({ fs, directory: `${DIRECTORY}/snap`, clusterId })
  const capture = STATE.capture()
  const data = Buffer.concat([...capture.chunks()])
  change(data)
  const frames = [data.subarray(0, -50), data.subarray(-50)]
  const { path } = await store.save({ clusterId, meta: capture.meta }, frames)
  return { fs, path }
}

test('a flipped bit anywhere in its own snapshot keeps a member from starting', async () => {
  const { fs, path } = await saved()
  expect(await start(fs.clone())).toBe('original')
  const bytes = Buffer.from(fs.contents(path))
  const paddingAt = bytes.indexOf(PADDING)
  const isInPadding = (at: number): boolean => at >= paddingAt && at < paddingAt + PADDING.length
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    if (isInPadding(bit >>> 3) && bit % 501 !== 0) continue
    const copy = fs.clone()
    copy.damage(path, bit >>> 3, 1 << (bit & 7))
    // Bytes 8 to 11 hold the format version, whose lowest bit is the only one that is set.
    const code = bit > 64 && bit < 96 ? 'SNAPSHOT_REFUSED' : 'SNAPSHOT_CORRUPT'
    expect(await start(copy), `bit ${bit}`).toMatchObject({ code, details: { file: path } })
  }
})

test("a peer's snapshot that was damaged before it got its CRCs is refused at every start", async () => {
  const { fs } = await saved((data) => data.write('modified', data.indexOf('original')))
  await markCopy(fs, DIRECTORY)
  expect(await start(fs)).toMatchObject({ message: 'snapshot hash differs' })
})

test("the SHA-256 is verified only in a peer's snapshot", async () => {
  const { fs, path } = await saved()
  const bytes = Buffer.from(fs.contents(path))
  bytes[bytes.length - 1]! ^= 1
  const end = bytes.subarray(-FRAME_HEADER_BYTES - END_PAYLOAD_BYTES)
  end.writeUInt32LE(crc32(end.subarray(FRAME_HEADER_BYTES), crc32(end.subarray(0, 8), 3)), 8)
  const file = await fs.open(path, 'readWrite')
  await file.writeAndFsync([bytes], 0)
  await file.close()
  expect(await start(fs.clone())).toBe('original')
  await markCopy(fs, DIRECTORY)
  expect(await start(fs)).toMatchObject({ message: 'snapshot digest differs' })
})
