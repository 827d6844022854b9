// PURE: keys and values in JSON: text as text, other bytes in base64 under a name that says so.

import { isUtf8 } from 'node:buffer'
import { asBuffer } from '../../../lib/bytes.ts'
import type { KeyValue } from '../node/types.ts'
import type { KeyEntry } from './contract.ts'

/** JSON writes a control character as six bytes. */
const ESCAPE_BYTES = 6
const FIELDS_BYTES = 128

export function entryBytesMax({ key, value }: KeyValue): number {
  return FIELDS_BYTES + ESCAPE_BYTES * (key.length + value.length)
}

export function keyJson(key: Uint8Array): Pick<KeyEntry, 'key' | 'keyBase64'> {
  return isUtf8(key) ? { key: textOf(key) } : { keyBase64: base64Of(key) }
}

export function entryJson(kv: KeyValue): KeyEntry {
  const { key, value, createRevision, modRevision, version } = kv
  const shown = isUtf8(value) ? { value: textOf(value) } : { valueBase64: base64Of(value) }
  return { ...keyJson(key), ...shown, createRevision, modRevision, version }
}

function textOf(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('utf8')
}

function base64Of(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64')
}
