// The user's keys for an archive, and the file that holds them: one 256-bit key on each line, in
// hex or base64, or else exactly 32 raw bytes. No message shows any of the file's content.

import { isAscii, isUtf8 } from 'node:buffer'
import { createSecretKey, hkdfSync, type KeyObject } from 'node:crypto'
import { codeOf } from '../../../../lib/net/connection-reason.ts'
import { decodeText, readAtMost, whyUnreadable } from '../../../../lib/config/text-file.ts'
import { type Parsed, unwrap } from '../../../../lib/config/typed-text.ts'
import { BackupFailure } from '../backup/failure.ts'

export const KEY_BYTES = 32
const KEY_ID_BYTES = 8
const KEY_FILE_BYTES_MAX = 64 * 1024

export interface ArchiveKey {
  /** These 16 hex digits name the key in files and messages. They are not secret. */
  readonly id: string
  readonly secret: KeyObject
}

/** The first key encrypts, and all of them decrypt. Without any, files are not encrypted. */
export type ArchiveKeys = readonly ArchiveKey[] & {
  /** The key file has the line "unencrypted", so files without encryption are read too. */
  readonly allowsUnencrypted?: boolean
}

export function archiveKey(bytes: Uint8Array): ArchiveKey {
  const secret = createSecretKey(bytes)
  const id = hkdfSync('sha256', secret, '', 'raftbase archive key id', KEY_ID_BYTES)
  return { id: Buffer.from(id).toString('hex'), secret }
}

/** Returns at least one key, or throws KEY_MISSING. The file may be a pipe. */
export function readKeyFile(path: string): ArchiveKeys {
  let bytes: Uint8Array | undefined
  try {
    bytes = readAtMost(path, KEY_FILE_BYTES_MAX)
  } catch (error) {
    // The key itself may have been given in place of its path.
    const isKey = /(?:[0-9a-f]{64}|[\w+/-]{40}=)$/i.test(path)
    if (isKey) throw unusable('names no file, and looks like a key')
    throw unusable(`${path} ${whyUnreadable(codeOf(error))}`)
  }
  if (bytes === undefined) throw unusable(`${path} ${whyUnreadable('EFBIG')}`)
  const keys = parseKeys(bytes)
  if (!keys.ok) throw unusable(`${path} ${keys.reason}`)
  return keys.value
}

function parseKeys(bytes: Uint8Array): Parsed<ArchiveKeys> {
  if (isRawKey(bytes)) return { ok: true, value: [archiveKey(bytes)] }
  const decoded = decodeText(bytes)
  if (!decoded.ok) {
    return { ok: false, reason: `is neither text nor 32 raw bytes: it has ${bytes.length} bytes` }
  }
  const keys: ArchiveKey[] & { allowsUnencrypted?: boolean } = []
  for (const [index, line] of decoded.text.split(/\r*\n|\r/).entries()) {
    const text = unwrap(line.replace(/(?:^|\s)#.*/, ''))
    if (text === '') continue
    if (text.toLowerCase() === 'unencrypted') {
      if (keys.length === 0)
        return { ok: false, reason: 'needs a key before the line "unencrypted"' }
      keys.allowsUnencrypted = true
      continue
    }
    const key = decodeKey(text)
    if (key === undefined) {
      const expected = '64 hex digits or 44 characters of base64'
      return { ok: false, reason: `has no 256-bit key on line ${index + 1} (${expected})` }
    }
    keys.push(archiveKey(key))
  }
  return keys.length > 0 ? { ok: true, value: keys } : { ok: false, reason: 'holds no key' }
}

/** Text of 32 bytes is a password or a 128-bit key in hex. Random bytes are almost never text. */
function isRawKey(bytes: Uint8Array): boolean {
  // The first two bytes may be the byte-order mark of UTF-16.
  return bytes.length === KEY_BYTES && !isUtf8(bytes) && !isAscii(bytes.subarray(2))
}

function decodeKey(text: string): Uint8Array | undefined {
  if (/^[0-9a-f]{64}$/i.test(text)) return Buffer.from(text, 'hex')
  return /^[\w+/-]{43}=$/.test(text) ? Buffer.from(text, 'base64') : undefined
}

function unusable(detail: string): BackupFailure {
  return new BackupFailure('KEY_MISSING', `-encryption-key-file ${detail}`, {
    remedy:
      'give the path of a file with one key on each line, as "openssl rand -hex 32" prints it',
  })
}
