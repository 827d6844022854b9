// The keys and values that a program stores and reads. Text and bytes are stored unchanged, and
// everything else as JSON.

import { Buffer } from 'node:buffer'
import { inspect, types } from 'node:util'
import { asBuffer } from '../../../lib/bytes.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { KeyValue } from '../wire/mvcc.gen.ts'
import { jsonText } from './json-value.ts'
import { defineValue } from './value-fields.ts'

export type Json =
  string | number | boolean | null | readonly Json[] | { readonly [name: string]: Json | undefined }

export type Key = string | Uint8Array

/**
 * Strings and bytes are stored unchanged. Other values are stored as JSON. If JSON would lose a
 * part, such as a Map, Set, Error, function or NaN, the write rejects with INVALID_ARGUMENT, and
 * `details.path` names that part. A request is limited to `maxRequestBytes`, 1.5 MiB by default.
 */
export type Value = string | Uint8Array | number | boolean | null | object

/** Returns a copy. Throws INVALID_ARGUMENT for an invalid key, and names `field` in the error. */
export function keyBytes(key: Key, field = 'key'): Uint8Array {
  const bytes = typeof key === 'string' || types.isUint8Array(key) ? Buffer.from(key) : undefined
  if (bytes !== undefined && bytes.length > 0) return bytes
  const accepted = 'text or a Uint8Array that is not empty'
  throw new RaftbaseError('INVALID_ARGUMENT', `${field} takes ${accepted}`, {
    details: { field, accepted },
  })
}

/** Throws INVALID_ARGUMENT for a value that cannot be stored without loss. */
export function valueBytes(value: Value, field = 'value'): Uint8Array {
  if (types.isUint8Array(value)) return value
  if (typeof value !== 'string') return Buffer.from(jsonText(value, field))
  if (value.isWellFormed()) return Buffer.from(value)
  const message = `${field} has a lone surrogate, which UTF-8 cannot store: call toWellFormed() on it`
  throw new RaftbaseError('INVALID_ARGUMENT', message, {
    details: { field, path: field },
  })
}

/**
 * A key that exists, as it was at one revision of the store. JSON, copies and deep comparisons see
 * all its fields except `bytes` and `keyBytes`.
 */
export class Entry {
  declare readonly key: string
  /** The value, decoded as UTF-8. */
  declare readonly value: string
  /** The bytes in Base64. Only a value that is not valid UTF-8 has this field. */
  declare readonly base64?: string
  /** The revision of the key's last change. Pass it as `ifRevision` for a compare-and-swap. */
  declare readonly revision: number
  /** The revision at which the key was created. */
  declare readonly createRevision: number
  /** The number of writes to the key, starting at 1 when it is created. */
  declare readonly version: number
  readonly #kv: KeyValue

  /** @internal */
  constructor(kv: KeyValue) {
    this.#kv = kv
    this.key = asBuffer(kv.key).toString()
    defineValue(this, kv.value)
    this.revision = kv.modRevision
    this.createRevision = kv.createRevision
    this.version = kv.version
  }

  /** @internal */
  get raw(): KeyValue {
    return this.#kv
  }

  get keyBytes(): Uint8Array {
    return this.#kv.key
  }

  get bytes(): Uint8Array {
    return this.#kv.value
  }

  /**
   * Parses the value as JSON. Throws SyntaxError if it is not valid JSON. A missing key has no such
   * method, so check `value` first. The result is not validated against `T`.
   * @example
   * const entry = await cluster.kv.get('users/ada')
   * const user = entry.value === undefined ? undefined : entry.json<{ plan: string }>()
   */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- only the caller knows the type
  json<T = unknown>(): T {
    return JSON.parse(this.value) as T
  }

  /** @internal */
  decode(encoding: 'utf8' | 'base64'): string {
    return asBuffer(this.#kv.value).toString(encoding)
  }

  /** @internal Without it, the library would refuse to store an object with private fields. */
  toJSON(): object {
    return Object.fromEntries(Object.entries(this))
  }

  /** @internal `console.log` would not call a getter. */
  [inspect.custom](): object {
    return this.toJSON()
  }
}

/** The result of reading a key that does not exist. */
export interface Missing {
  readonly value: undefined
  readonly bytes: undefined
  /** Pass it as `ifRevision` to write only if the key still does not exist. */
  readonly revision: 0
}

export const MISSING: Missing = Object.freeze({ value: undefined, bytes: undefined, revision: 0 })
