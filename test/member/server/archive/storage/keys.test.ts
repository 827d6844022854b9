// Key files as tools print them and as people save them.

import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../backup/support.ts'
import { openArchive } from './support.ts'

const KEY = createHash('sha256').update('key').digest()
const HEX = KEY.toString('hex')
const BASE64 = KEY.toString('base64')
const OTHER = 'ab'.repeat(32)

async function read(content: string | Buffer): Promise<readonly string[]> {
  const folder = temporaryFolder()
  writeFileSync(join(folder, 'key'), content)
  const { keys } = await openArchive(folder, `--encryption-key-file=${join(folder, 'key')}`)
  const secrets = keys.map(({ secret }) => secret.export().toString('hex'))
  return keys.allowsUnencrypted === true ? [...secrets, 'unencrypted'] : secrets
}

test.each([
  ['hex', `${HEX}\n`],
  ['base64', BASE64],
  ['raw bytes', KEY],
  ['upper case with quotes and spaces', `\uFEFF "${HEX.toUpperCase()}"\u00A0\t\r\n\r\n`],
  ['UTF-16', Buffer.from(`\uFEFF${BASE64}\r\n`, 'utf16le')],
])('a key is read from %s', async (_, content) => {
  expect(await read(content)).toEqual([HEX])
})

test('keys keep their order, and comments are skipped', async () => {
  expect(await read(`# New\r${BASE64}\r\r${OTHER} # Old`)).toEqual([HEX, OTHER])
})

test('a line after the first key allows files without encryption', async () => {
  expect(await read(`${HEX}\n"unencrypted"\n`)).toEqual([HEX, 'unencrypted'])
})

test.each([
  ['"unencrypted" first', `unencrypted\n${HEX}`, 'needs a key before'],
  ['nothing', '\n', 'holds no key'],
  ['128 bits in 32 hex digits', HEX.slice(0, 32), 'line 1'],
  ['a password of 32 bytes in UTF-16', Buffer.from('\uFEFFfifteen letters', 'utf16le'), 'line 1'],
  ['a truncated second key', `${OTHER}\r\n${HEX.slice(0, 43)}`, 'line 2'],
  ['two keys on a line', HEX + OTHER, 'line 1'],
  ['33 raw bytes', Buffer.concat([KEY, Buffer.of(10)]), 'it has 33 bytes'],
  ['too much', `${HEX}\n`.repeat(2000), 'too large'],
])('a file with %s is refused, and its content is not shown', async (_, content, reason) => {
  const failure = await read(content).catch((error: unknown) => error)
  expect(failure).toMatchObject({ code: 'KEY_MISSING' })
  expect(String(failure)).toContain(reason)
  expect(inspect(failure)).not.toContain(HEX.slice(0, 8))
})

test.each([
  ['absent', /absent does not exist$/],
  [HEX, /^-encryption-key-file names no file, and looks like a key$/],
  [BASE64, /^-encryption-key-file names no file, and looks like a key$/],
])('the path %s is refused', async (path, message) => {
  await expect(openArchive('a', `--encryption-key-file=${path}`)).rejects.toThrow(message)
})
