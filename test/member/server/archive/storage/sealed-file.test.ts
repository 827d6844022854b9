// A sealed file gives back exactly its content, or is refused with the right code.

import { createHash, randomBytes } from 'node:crypto'
import { buffer } from 'node:stream/consumers'
import { crc32, zstdCompressSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { archiveKey } from '../../../../../member/src/server/archive/keys.ts'
import { seal, unseal } from '../../../../../member/src/server/archive/sealed-file.ts'
import { failureCode, MIB } from './support.ts'

const name = '0123456789abcdef-1/golden'
const KEY = archiveKey(Buffer.alloc(32, 7))
const OTHER_KEY = archiveKey(Buffer.alloc(32, 8))
const ALL_KEYS = Object.assign([OTHER_KEY, KEY], { allowsUnencrypted: true })
const CONTENT = Buffer.from('raftbase '.repeat(20))

/** Users keep files of format 1, so these two must never be regenerated. */
const PLAIN = Buffer.from(
  'UkJTRUFMRUQBAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAKpVNJ60AAAAGQAAAAMotS/9ILSFAABIcmFmdGJhc2UgAQAoUuUIYVuzX5s79joDUAu4LAjZtg==',
  'base64',
)
const ENCRYPTED = Buffer.from(
  'UkJTRUFMRUQBAAEANsQPQu4L4OHajxeAnbbkAC6dRSm+MfP0l00ZFnNhwqRU2XgEbvjlMJ7vpFW0AAAAGQAAAAN453j5XkzX4vTE7WT2u0pT4ATYAXPO6H17p5reH2DBeRF9aVfyDEGSlw==',
  'base64',
)

function outcome(...chunks: readonly Uint8Array[]): Promise<unknown> {
  return failureCode(Array.fromAsync(unseal(chunks, { name, keys: ALL_KEYS })))
}

function* inReusedBuffer(bytes: Buffer, size: number) {
  const reused = Buffer.alloc(size)
  for (let at = 0; at < bytes.length; at += size)
    yield reused.subarray(0, bytes.copy(reused, 0, at))
}

describe.each([
  { kind: 'a plain file', keys: [], golden: PLAIN },
  { kind: 'an encrypted file', keys: [KEY, OTHER_KEY], golden: ENCRYPTED },
])('$kind', ({ keys, golden }) => {
  test('of format 1 is read with any of the keys', async () => {
    const options = { name, keys: ALL_KEYS }
    expect(await buffer(unseal(inReusedBuffer(golden, 1), options))).toEqual(CONTENT)
  })

  test.each([0, 1, MIB, MIB + 1])(
    'stores %i incompressible bytes without compression',
    async (size) => {
      const content = randomBytes(size)
      const file = await buffer(seal(inReusedBuffer(content, 9999), { name, keys }))
      expect(file.length).toBe(56 + size + (size > MIB ? 50 : 25))
      const read = await buffer(unseal(inReusedBuffer(file, 9999), { name, keys: ALL_KEYS }))
      expect(read.equals(content)).toBe(true)
    },
  )

  test('is refused if any bit is flipped, or if it is cut anywhere or extended', async () => {
    const files = [Buffer.concat([golden, Buffer.of(0)]) as Uint8Array]
    for (const [at, byte] of golden.entries()) {
      files.push(golden.subarray(0, at))
      for (let bit = 0; bit < 8; bit++) files.push(golden.with(at, byte ^ (1 << bit)))
    }
    // The first step fails, so nothing was yielded.
    const codes = files.map((file) => failureCode(unseal([file], { name, keys }).next()))
    expect(new Set(await Promise.all(codes))).toEqual(new Set(['BACKUP_DAMAGED']))
  })

  test('is refused if frames are reordered, repeated or dropped', async () => {
    const pieces = await Array.fromAsync(seal([Buffer.alloc(2 * MIB + 1, 'abc')], { name, keys }))
    expect(Buffer.concat(pieces).length).toBeLessThan(1000)
    expect(await outcome(...pieces)).toBe('no failure')
    for (const order of ['0213', '01123', '013', '012', '01233']) {
      expect(await outcome(...Array.from(order, (at) => pieces[Number(at)]!))).toBe(
        'BACKUP_DAMAGED',
      )
    }
    const markedLast = pieces[1]!.with(8, 3)
    expect(await outcome(pieces[0]!, markedLast)).toBe('BACKUP_DAMAGED')
  })

  test.each([`${name}2`, name.replace('-1', '-2')])(
    'is refused under the name %s',
    async (other) => {
      await expect(buffer(unseal([golden], { name: other, keys }))).rejects.toThrow(
        'renamed or moved',
      )
    },
  )

  test.each([
    [2, 'BACKUP_TOO_NEW'],
    [0, 'BACKUP_DAMAGED'],
  ])('with an intact header of version %i is %s', async (version, code) => {
    const file = Buffer.from(golden.with(8, version))
    file.writeUInt32LE(crc32(file.subarray(0, 52)), 52)
    expect(await outcome(file)).toBe(code)
  })
})

test.each([[[]], [[OTHER_KEY]]])(
  'a missing key is named, and the source is closed',
  async (keys) => {
    const source = inReusedBuffer(ENCRYPTED, 1)
    const reading = buffer(unseal(source, { name, keys }))
    await expect(reading).rejects.toThrow(KEY.id)
    expect(await failureCode(reading)).toBe('KEY_MISSING')
    expect(source.next().done).toBe(true)
  },
)

test('with a key, a file without encryption is refused', async () => {
  await expect(unseal([PLAIN], { name, keys: [KEY] }).next()).rejects.toMatchObject({
    code: 'KEY_MISSING',
    remedy: expect.stringContaining('"unencrypted"'),
  })
})

test('each file is encrypted under its own key', async () => {
  const first = await buffer(seal([CONTENT], { name, keys: [KEY] }))
  const second = await buffer(seal([CONTENT], { name, keys: [KEY] }))
  expect(first.subarray(65, -16)).not.toEqual(second.subarray(65, -16))
})

test.each([
  [255, 'no failure'],
  [254, 'BACKUP_DAMAGED'],
  [MIB, 'BACKUP_DAMAGED'],
])('a frame that states 255 bytes and decompresses to %i gives %s', async (size, code) => {
  const header = PLAIN.subarray(0, 56)
  const payload = zstdCompressSync(Buffer.alloc(size))
  const frame = Buffer.of(255, 0, 0, 0, payload.length, 0, 0, 0, 3, ...payload)
  const fileHash = createHash('sha256').update(header).update(name).digest()
  const tag = createHash('sha256').update(fileHash).update(Buffer.alloc(12)).update(frame).digest()
  expect(await outcome(header, frame, tag.subarray(0, 16))).toBe(code)
})
