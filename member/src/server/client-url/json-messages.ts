// Converts etcd's messages to and from protobuf's JSON mapping: bytes are base64, 64-bit integers
// are strings, enums are names, and zero values are omitted. Input may also have integers as
// numbers and field names in camel case. Unknown fields are ignored.

import { Buffer } from 'node:buffer'
import { invariant } from '../../../../lib/assert.ts'
import { parseJson } from '../../../../lib/config/json-text.ts'
import { type FieldSchema, MESSAGES } from '../../wire/json-schema.gen.ts'
import { malformed, NESTING_MAX, Reader } from '../../wire/reader.ts'
import { Writer } from '../../wire/writer.ts'

interface Scalar {
  readonly wireType: 0 | 2
  /** The JSON of the zero value, which is omitted from output. */
  readonly zero: string
  read(r: Reader): string
  /** Returns false, and writes nothing, if `value` is not of this type. */
  write(w: Writer, value: unknown): boolean
}

export interface Field extends FieldSchema {
  readonly scalar: Scalar | undefined
}

export interface Message {
  readonly fields: readonly Field[]
  readonly byNumber: ReadonlyMap<number, Field>
  readonly byName: ReadonlyMap<string, Field>
}

/**
 * Accepts the standard and the URL-safe alphabet, and line breaks. Matching trailing white space
 * here would take quadratic time.
 */
const BASE64 = /^(?:[A-Za-z\d+/\r\n]*|[\w\r\n-]*)={0,2}$/
const TYPED_LENGTH_MAX = 64 * 1024
const INTEGER = /^-?\d{1,20}$/
/**
 * A number that would lose digits is parsed as a string. No string field has a colon or comma
 * before such a number.
 */
const LONG_NUMBER = /([:[,]\s*)(-?\d{16,20})(?=\s*[,}\]])/g

const SCALARS: Readonly<Record<string, Scalar>> = {
  bool: {
    wireType: 0,
    zero: 'false',
    read: (r) => String(r.bool()),
    write(w, value) {
      if (typeof value !== 'boolean') return false
      w.bool(value)
      return true
    },
  },
  bytes: {
    wireType: 2,
    zero: '""',
    read(r) {
      const { buffer, byteOffset, length } = r.bytes()
      return `"${Buffer.from(buffer, byteOffset, length).toString('base64')}"`
    },
    write(w, value) {
      if (typeof value !== 'string' || !BASE64.test(value.trimEnd())) return false
      const text = value.includes('\n') ? value.replaceAll(/\s/g, '') : value
      // A lone base64 digit is less than a byte, and padding must complete a group of four.
      const isCut = text.endsWith('=') ? text.length % 4 !== 0 : text.length % 4 === 1
      if (isCut) return false
      w.bytes(Buffer.from(text, 'base64'))
      return true
    },
  },
  string: {
    wireType: 2,
    zero: '""',
    read: (r) => JSON.stringify(r.string()),
    write(w, value) {
      if (typeof value !== 'string') return false
      w.string(value)
      return true
    },
  },
  int64: integer({ bits: 64, isSigned: true }),
  uint64: integer({ bits: 64, isSigned: false }),
  int32: integer({ bits: 32, isSigned: true }),
  uint32: integer({ bits: 32, isSigned: false }),
}

const KINDS: Readonly<Record<string, string>> = {
  bool: 'true or false',
  bytes: 'text in base64',
  string: 'text',
  int64: 'a whole number of 64 bits',
  uint64: 'a whole number of 64 bits that is not negative',
  int32: 'a whole number of 32 bits',
  uint32: 'a whole number of 32 bits that is not negative',
}

function integer({
  bits,
  isSigned,
}: {
  readonly bits: 32 | 64
  readonly isSigned: boolean
}): Scalar {
  const [min, max] = isSigned
    ? [-(1n << BigInt(bits - 1)), (1n << BigInt(bits - 1)) - 1n]
    : [0n, (1n << BigInt(bits)) - 1n]
  return {
    wireType: 0,
    zero: bits === 64 ? '"0"' : '0',
    read(r) {
      if (bits === 32) return String(isSigned ? r.int32() : r.uint32())
      return `"${isSigned ? r.int64() : r.uint64()}"`
    },
    write(w, value) {
      const number = toInteger(value)
      if (number === undefined || number < min || number > max) return false
      if (isSigned) w.int64(number)
      else w.uint64(number)
      return true
    },
  }
}

function toInteger(value: unknown): bigint | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? BigInt(value) : undefined
  return typeof value === 'string' && INTEGER.test(value) ? BigInt(value) : undefined
}

/**
 * etcd reads any unknown name as the default. That is safe for the order of a read, and for another
 * spelling of the default. Elsewhere it would change what a guard or a permission means.
 */
function enumOf(field: string, values: readonly string[]): Scalar {
  const numberOf = (name: string): number => {
    if (values.includes(name)) return values.indexOf(name)
    // A list has no default.
    if (field === 'filters') return -1
    return field.startsWith('sort_') || name === '' || name.toUpperCase() === values[0] ? 0 : -1
  }
  return {
    wireType: 0,
    zero: `"${values[0]}"`,
    read(r) {
      const number = r.int32()
      return values[number] === undefined ? String(number) : `"${values[number]}"`
    },
    write(w, value) {
      const number = typeof value === 'string' ? numberOf(value) : value
      if (typeof number !== 'number' || (number | 0) !== number || number < 0) return false
      w.int32(number)
      return true
    },
  }
}

const KNOWN: ReadonlyMap<string, Message> = new Map(
  Object.entries(MESSAGES).map(([type, schema]) => [type, messageFrom(schema)]),
)

export function messageOf(type: string): Message {
  const message = KNOWN.get(type)
  invariant(message !== undefined, 'message has no schema', { type })
  return message
}

function messageFrom(schema: readonly FieldSchema[]): Message {
  const fields = schema.map((field) => {
    const scalar =
      field.values === undefined ? SCALARS[field.type] : enumOf(field.name, field.values)
    return { ...field, scalar }
  })
  const names = fields.flatMap((field): [string, Field][] => [
    [field.name, field],
    [camel(field.name), field],
  ])
  const byNumber = new Map(fields.map((field) => [field.number, field]))
  return { fields, byNumber, byName: new Map(names) }
}

function camel(name: string): string {
  return name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase())
}

/** Converts the encoded message of this `type` to JSON without spaces. */
export function toJson(type: string, bytes: Uint8Array): string {
  return readMessage(new Reader(bytes), messageOf(type))
}

function readMessage(r: Reader, message: Message): string {
  const found = new Map<Field, string[]>()
  for (let tag = r.tag(); tag !== 0; tag = r.tag()) {
    const field = message.byNumber.get(tag >>> 3)
    if (field === undefined) {
      r.skip(tag)
      continue
    }
    const values = found.get(field) ?? []
    found.set(field, values)
    readField(r, { field, wireType: tag & 7, values })
  }
  const parts: string[] = []
  for (const field of message.fields) {
    const values = found.get(field)
    if (values === undefined) continue
    const last = values.at(-1)!
    if (field.isRepeated === true) parts.push(`"${field.name}":[${values.join(',')}]`)
    else if (field.isChoice === true || last !== field.scalar?.zero) {
      parts.push(`"${field.name}":${last}`)
    }
  }
  return `{${parts.join(',')}}`
}

function readField(
  r: Reader,
  found: { readonly field: Field; readonly wireType: number; readonly values: string[] },
): void {
  const { field, wireType, values } = found
  const { scalar } = field
  if (scalar !== undefined && scalar.wireType === wireType) {
    values.push(scalar.read(r))
    return
  }
  if (wireType !== 2) malformed('field has another wire type', { field: field.name })
  const outerEnd = r.enter()
  if (scalar === undefined) values.push(readMessage(r, messageOf(field.type)))
  else while (r.remaining > 0) values.push(scalar.read(r))
  r.leave(outerEnd)
}

/** Encodes the JSON `text` as a message of this `type`. Throws WIRE_MALFORMED, naming the field. */
export function fromJson(type: string, text: string): Uint8Array {
  const w = new Writer(text.length)
  writeMessage(w, parse(text), { message: messageOf(type), path: '', depth: 0 })
  return w.finish()
}

function parse(text: string): unknown {
  const whole = text.replace(/^\uFEFF/, '').replaceAll(LONG_NUMBER, '$1"$2"')
  let value: unknown
  try {
    value = JSON.parse(whole)
  } catch {
    return parseLeniently(whole)
  }
  // JSON.parse would silently keep only the last of two fields with the same name.
  if (colonsIn(whole) > fieldsIn(value)) malformed('a field appears twice')
  return value
}

/**
 * Parses hand-written JSON leniently, or refuses it with a helpful message. Long text comes from a
 * program, and is too costly to analyze that closely.
 */
function parseLeniently(text: string): unknown {
  if (text.length > TYPED_LENGTH_MAX) malformed('the request is not JSON')
  if (text.includes('\0')) malformed('the request is not in UTF-8: save it as that')
  const parsed = parseJson(text)
  return parsed.ok ? parsed.value : malformed(`the request ${parsed.reason}`)
}

/** Counts the colons outside of strings, one for each field in the text. */
function colonsIn(text: string): number {
  let count = 0
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === ':') count++
    else if (character === '"') at = endOfString(text, at)
  }
  return count
}

function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); ; end = text.indexOf('"', end + 1)) {
    let before = end
    while (text[before - 1] === '\\') before--
    if ((end - before) % 2 === 0) return end
  }
}

/**
 * Counts the fields at every depth. It does not recurse, because the depth is not validated yet.
 */
function fieldsIn(value: unknown): number {
  let count = 0
  const open = [value]
  while (open.length > 0) {
    const next = open.pop()
    if (typeof next !== 'object' || next === null) continue
    const inside = Object.values(next)
    if (!Array.isArray(next)) count += inside.length
    for (const item of inside) if (typeof item === 'object') open.push(item)
  }
  return count
}

interface Place {
  readonly message: Message
  readonly path: string
  readonly depth: number
}

function writeMessage(w: Writer, value: unknown, { message, path, depth }: Place): void {
  if (depth > NESTING_MAX) malformed('JSON is nested too deep')
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    malformed(`${path === '' ? 'the request' : path} is not a JSON object`)
  }
  const seen = new Set<Field | 'choice'>()
  for (const [name, content] of Object.entries(value)) {
    const field = message.byName.get(name)
    if (field === undefined || content === null) continue
    const place = path === '' ? name : `${path}.${name}`
    // Otherwise only the last would count, and the others would be dropped silently.
    const slot = field.isChoice === true ? 'choice' : field
    if (seen.has(slot)) malformed(`${place} conflicts with another field: set only one of them`)
    seen.add(slot)
    if (field.isRepeated !== true) writeField(w, content, { field, path: place, depth })
    else if (!Array.isArray(content)) malformed(`${place} is not a JSON array`)
    else for (const item of content) writeField(w, item, { field, path: place, depth })
  }
}

function writeField(
  w: Writer,
  value: unknown,
  place: { readonly field: Field; readonly path: string; readonly depth: number },
): void {
  const { field, path, depth } = place
  const { scalar, number, type, values } = field
  w.uint32((number << 3) | (scalar?.wireType ?? 2))
  if (scalar === undefined) {
    const mark = w.begin()
    writeMessage(w, value, { message: messageOf(type), path, depth: depth + 1 })
    w.end(mark)
  } else if (!scalar.write(w, value)) {
    malformed(`${path} is not ${KINDS[type] ?? `one of ${values?.join(', ')}`}`)
  }
}
