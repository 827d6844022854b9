// Tests the identity file: its atomic replacement under any crash, and damage to any byte.

import { createHash } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import {
  abandonRestore,
  completeRestore,
  DIRECTORY_IDS_FILE,
  METADATA_FILE,
  type Metadata,
  readDirectoryIds,
  readMetadata,
  readTombstone,
  RESTORED_FILE,
  RESTORING_FILE,
  writeDirectoryIds,
  writeMetadata,
  writeTombstone,
} from '../../../../member/src/store/wal/metadata.ts'
import { IDENTITY } from '../../../support/log-harness.ts'
import {
  MemoryFileSystem,
  SimulatedCrash,
} from '../../../../member/src/simulator/environment/memory-file-system.ts'
import { SeededPrng } from '../../../../lib/prng.ts'

const DIRECTORY = '/data'
const PATH = `${DIRECTORY}/${METADATA_FILE}`
const METADATA: Metadata = {
  ...IDENTITY,
  name: 'n1',
  incarnation: 1,
  token: 'demo',
  initialCluster: 'n1=http://127.0.0.1:2380',
}

async function stored(metadata = METADATA): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem()
  await fs.makeDirectory(DIRECTORY)
  await writeMetadata(fs, DIRECTORY, metadata)
  return fs
}

async function rewrite(fs: MemoryFileSystem, text: string): Promise<void> {
  const file = await fs.open(PATH, 'readWrite')
  await file.truncate(0)
  await file.write([Buffer.from(text)], 0)
  await file.close()
}

describe('the identity of a data directory', () => {
  test('is absent in an empty directory', async () => {
    const fs = new MemoryFileSystem()
    await fs.makeDirectory(DIRECTORY)
    expect(await readMetadata(fs, DIRECTORY)).toBeUndefined()
  })

  test('survives a loss of power as soon as it is written', async () => {
    const fs = await stored()
    fs.losePower('none')
    expect(await readMetadata(fs, DIRECTORY)).toEqual(METADATA)
  })

  test('is the old one or the new one after a crash at any operation (F10)', async () => {
    const next = { ...METADATA, incarnation: 2 }
    for (let number = 1; number < 20; number++) {
      for (const survival of ['all', 'none', new SeededPrng(number)] as const) {
        const base = await stored()
        base.losePower('none')
        const fs = base.clone()
        fs.fault = (operation) =>
          operation.number === number ? { type: 'crash', keptBytes: 7 } : undefined
        const isDone = await writeMetadata(fs, DIRECTORY, next).then(
          () => true,
          () => false,
        )
        fs.fault = undefined
        fs.losePower(survival)
        const found = await readMetadata(fs, DIRECTORY)
        expect(isDone ? [next] : [METADATA, next]).toContainEqual(found)
        // A leftover does not stop the next attempt.
        await writeMetadata(fs, DIRECTORY, next)
      }
    }
  })

  test('is not forgotten once a start has read it', async () => {
    const fs = await stored()
    fs.losePower('none')
    fs.fault = ({ kind }) => (kind === 'flushDirectory' ? { type: 'crash' } : undefined)
    await expect(writeMetadata(fs, DIRECTORY, { ...METADATA, incarnation: 2 })).rejects.toThrow(
      SimulatedCrash,
    )
    fs.fault = undefined
    fs.kill()
    expect(await readMetadata(fs, DIRECTORY)).toMatchObject({ incarnation: 2 })
    fs.losePower('none')
    expect(await readMetadata(fs, DIRECTORY)).toMatchObject({ incarnation: 2 })
  })

  test("is rejected with the file's name if any byte is damaged (F25)", async () => {
    const fs = await stored()
    const { length } = fs.contents(PATH)
    for (let at = 0; at < length; at++) {
      const copy = fs.clone()
      copy.damage(PATH, at, 1)
      const error = await readMetadata(copy, DIRECTORY).catch((cause: unknown) => cause)
      expect(error, `byte ${at}`).toMatchObject({
        code: 'METADATA_CORRUPT',
        details: { file: PATH },
      })
    }
  })

  test('is rejected as unusable if its format is newer', async () => {
    const fs = await stored()
    const { checksum: _, ...fields } = JSON.parse(Buffer.from(fs.contents(PATH)).toString())
    const newer = { ...fields, formatVersion: 2, notKnownYet: 1 }
    const checksum = createHash('sha256').update(JSON.stringify(newer)).digest('hex')
    await rewrite(fs, JSON.stringify({ ...newer, checksum }))
    await expect(readMetadata(fs, DIRECTORY)).rejects.toMatchObject({
      code: 'DATA_DIR_UNUSABLE',
      details: { file: PATH, formatVersion: 2, formatVersionMax: 1 },
    })
  })

  test('counts as damaged, not newer, if its version is damaged (F25)', async () => {
    const fs = await stored()
    const text = Buffer.from(fs.contents(PATH)).toString()
    await rewrite(fs, text.replace('"formatVersion": 1', '"formatVersion": 9'))
    await expect(readMetadata(fs, DIRECTORY)).rejects.toMatchObject({ code: 'METADATA_CORRUPT' })
  })
})

describe('the other files of a data directory', () => {
  const DIRECTORY_IDS = { life: '00000000000000f1', met: {}, seen: {} }

  test('are durable when their update resolves', async () => {
    const fs = await stored()
    const held = async (): Promise<unknown[]> => {
      fs.losePower('none')
      const restored = await readMetadata(fs, DIRECTORY, RESTORED_FILE)
      return [
        (await readDirectoryIds(fs, DIRECTORY))?.life,
        await readTombstone(fs, DIRECTORY),
        (await readMetadata(fs, DIRECTORY, RESTORING_FILE))?.name,
        restored?.name,
      ]
    }
    expect(await held()).toEqual([undefined, false, undefined, undefined])
    await writeDirectoryIds(fs, DIRECTORY, DIRECTORY_IDS)
    await writeTombstone(fs, DIRECTORY, METADATA.memberId)
    await writeMetadata(fs, DIRECTORY, METADATA, RESTORING_FILE)
    expect(await held()).toEqual([DIRECTORY_IDS.life, true, 'n1', undefined])
    await abandonRestore(fs, DIRECTORY)
    expect(await held()).toEqual([DIRECTORY_IDS.life, true, undefined, undefined])
    await writeMetadata(fs, DIRECTORY, METADATA, RESTORING_FILE)
    await completeRestore(fs, DIRECTORY)
    expect(await held()).toEqual([DIRECTORY_IDS.life, true, undefined, 'n1'])
  })

  test('a directory ID that a start has read is durable, and a damaged one is ignored', async () => {
    const fs = await stored()
    fs.losePower('none')
    fs.fault = ({ kind }) => (kind === 'flushDirectory' ? { type: 'crash' } : undefined)
    await expect(writeDirectoryIds(fs, DIRECTORY, DIRECTORY_IDS)).rejects.toThrow(SimulatedCrash)
    fs.fault = undefined
    fs.kill()
    expect(await readDirectoryIds(fs, DIRECTORY)).toEqual(DIRECTORY_IDS)
    fs.losePower('none')
    expect(await readDirectoryIds(fs, DIRECTORY)).toEqual(DIRECTORY_IDS)
    const path = `${DIRECTORY}/${DIRECTORY_IDS_FILE}`
    for (let at = 0; at < fs.contents(path).length; at++) {
      const copy = fs.clone()
      copy.damage(path, at, 1)
      expect((await readDirectoryIds(copy, DIRECTORY))?.life, `byte ${at}`).toBeUndefined()
    }
  })
})
