// Converts keys and values to text that can be displayed and edited, and back to the same bytes.

export type Bytes = Uint8Array<ArrayBuffer>

/**
 * How a value is edited. A text field has only one kind of line ending, so text with CRLF needs its
 * own notation.
 */
export type Notation = 'text' | 'crlf' | 'hex'

/**
 * Matches characters that are invisible or that change how others are displayed, and a backslash
 * that would read as an escape.
 */
const ESCAPED = /[\p{C}\p{Zl}\p{Zp}]|\\(?=x[0-9a-fA-F]{2})/u
const PREVIEW_LENGTH = 100
const HEX_BYTES_PER_LINE = 16

export function encodeText(text: string): Bytes {
  return new TextEncoder().encode(text)
}

/** Returns undefined unless the bytes are UTF-8. A byte order mark is kept. */
export function decodeText(bytes: Bytes): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes)
  } catch {
    return undefined // TextDecoder reports invalid input only by throwing.
  }
}

export function fromBase64(text: string): Bytes {
  return Uint8Array.from(atob(text), (character) => character.charCodeAt(0))
}

/** Decodes a field of the REST API's JSON, which is text or else base64. */
export function bytesOf(text: string | undefined, base64 = ''): Bytes {
  return text === undefined ? fromBase64(base64) : encodeText(text)
}

export function areEqual(a: Bytes, b: Bytes): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}

/** Encodes the bytes for a path or a query. */
export function percentEncode(bytes: Bytes): string {
  return Array.from(bytes, (byte) =>
    /[\w-]/.test(String.fromCharCode(byte)) ? String.fromCharCode(byte) : `%${hexOf(byte)}`,
  ).join('')
}

/**
 * Returns one line with each invisible byte as `\xNN`, so such bytes never make two keys look
 * alike.
 */
export function escapeKey(key: Bytes): string {
  const escape = (bytes: Bytes): string => Array.from(bytes, (byte) => `\\x${hexOf(byte)}`).join('')
  const text = decodeText(key)
  if (text !== undefined)
    return text.replaceAll(new RegExp(ESCAPED, 'gu'), (found) => escape(encodeText(found)))
  return Array.from(key, (byte) =>
    isPlain(byte) ? String.fromCharCode(byte) : `\\x${hexOf(byte)}`,
  ).join('')
}

/** The reverse of `escapeKey`. */
export function unescapeKey(text: string): Bytes {
  const parts = text.split(/\\x([0-9a-fA-F]{2})/)
  return Uint8Array.from(
    parts.flatMap((part, i) => (i % 2 === 0 ? [...encodeText(part)] : [Number.parseInt(part, 16)])),
  )
}

/** Cuts out the middle, because keys usually differ at their ends. */
export function shorten(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  const half = Math.floor(lengthMax / 2)
  return `${text.slice(0, half)}…${text.slice(-half)}`.toWellFormed()
}

/** Chooses a text notation only if a text field would return the same bytes. */
export function notationOf(value: Bytes): Notation {
  const text = decodeText(value)
  if (text === undefined || /[^\P{Cc}\t\n\r]/u.test(text)) return 'hex'
  if (!text.includes('\r')) return 'text'
  return /\r(?!\n)|(?<!\r)\n/.test(text) ? 'hex' : 'crlf'
}

export function previewOf(value: Bytes): string {
  if (value.length === 0) return '(empty)'
  if (notationOf(value) === 'hex') return '(binary)'
  return decodeText(value)!
    .slice(0, PREVIEW_LENGTH)
    .toWellFormed()
    .replaceAll(/[\s\p{C}]+/gu, ' ')
}

export function writeValue(value: Bytes, notation: Notation): string {
  if (notation !== 'hex') {
    return new TextDecoder('utf-8', { ignoreBOM: true }).decode(value).replaceAll('\r\n', '\n')
  }
  return Array.from(
    value,
    (byte, i) => hexOf(byte) + ((i + 1) % HEX_BYTES_PER_LINE === 0 ? '\n' : ' '),
  )
    .join('')
    .trimEnd()
}

/** The reverse of `writeValue`. Returns undefined for malformed hex. */
export function readValue(text: string, notation: Notation): Bytes | undefined {
  if (notation === 'text') return encodeText(text)
  if (notation === 'crlf') return encodeText(text.replaceAll('\n', '\r\n'))
  const groups = text.split(/\s+/)
  if (groups.some((group) => group.length % 2 === 1 || /[^0-9a-f]/i.test(group))) return undefined
  return Uint8Array.from(groups.join('').match(/../g) ?? [], (pair) => Number.parseInt(pair, 16))
}

function hexOf(byte: number): string {
  return byte.toString(16).padStart(2, '0')
}

/** True for printable ASCII other than the backslash. */
function isPlain(byte: number): boolean {
  return byte >= 0x20 && byte < 0x7f && byte !== 0x5c
}
