// Tests text files in the encodings that editors use, and the messages for other files.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { openFilesIn } from '../../support/open-files.ts'
import { decodeText, readTextFile, UnreadableFile } from '../../../lib/config/text-file.ts'

const TEXT = '{"name": "n1",\r\n "data-dir": "/srv/Zürich"}'

function utf16(text: string, options: { readonly isBigEndian: boolean }): Buffer {
  const bytes = Buffer.from(text, 'utf16le')
  return options.isBigEndian ? bytes.swap16() : bytes
}

describe('text is read in whatever encoding an editor left it', () => {
  const little = { isBigEndian: false }
  const big = { isBigEndian: true }
  test.each([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a mark', Buffer.from(`\uFEFF${TEXT}`)],
    ['UTF-16 with a mark, as Windows saves it', utf16(`\uFEFF${TEXT}`, little)],
    ['UTF-16 with a mark, big-endian', utf16(`\uFEFF${TEXT}`, big)],
    ['UTF-16 without a mark', utf16(TEXT, little)],
    ['UTF-16 without a mark, big-endian', utf16(TEXT, big)],
  ])('%s', (_, bytes) => {
    expect(decodeText(bytes)).toEqual({ ok: true, text: TEXT })
  })
})

test('an empty file is an empty text', () => {
  expect(decodeText(new Uint8Array())).toEqual({ ok: true, text: '' })
})

test('a code page is rejected with the line and a remedy, instead of being guessed', () => {
  expect(decodeText(Buffer.from(TEXT, 'latin1'))).toEqual({
    ok: false,
    reason: 'is not valid UTF-8: line 2 has invalid bytes; save it as UTF-8',
  })
})

test('binary data is rejected', () => {
  for (const bytes of [Buffer.from('PK\u0003\u0004\0\0'), Buffer.from([0xff, 0xfe, 0, 0xd8])]) {
    expect(decodeText(bytes)).toMatchObject({
      ok: false,
      reason: expect.stringMatching(/not a text file|not valid UTF-16/),
    })
  }
})

describe('a file that cannot be read says why in plain words', () => {
  const folder = mkdtempSync(join(tmpdir(), 'text-file-'))
  afterAll(() => rmSync(folder, { recursive: true }))
  const path = join(folder, 'settings.json')
  writeFileSync(path, TEXT)

  test.each([
    ['there is none', join(folder, 'other.json'), 'does not exist'],
    ['it is a directory', folder, 'is a directory, not a file'],
    ['it never ends', '/dev/zero', 'is too large for this kind of file'],
  ])('%s', (_, file, reason) => {
    expect(() => readTextFile(file, 1000)).toThrow(new UnreadableFile(reason))
  })

  test('one of exactly the largest size is read', () => {
    const bytes = Buffer.byteLength(TEXT)
    expect(readTextFile(path, bytes)).toBe(TEXT)
    expect(() => readTextFile(path, bytes - 1)).toThrow('too large')
    expect(openFilesIn(folder)).toEqual([])
  })
})
