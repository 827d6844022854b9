// The keys and values that a program stores and reads. Text and bytes are stored unchanged, and
// everything else as JSON.

import { Buffer } from 'node:buffer'
import { inspect, types } from 'node:util'
import { RaftbaseError } from '../../../lib/errors.ts'
import type { KeyValue } from '../wire/mvcc.gen.ts'
import { jsonText } from './json-value.ts'

export type Json =
  | string
  | number
  | boolean
  | null
  | readonly Json[]
  | { readonly [name: string]: Json | undefined }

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

/** A key that exists, as it was at one revision of the store. */
export class Entry {
  readonly #kv: KeyValue

  /** @internal */
  constructor(kv: KeyValue) {
    this.#kv = kv
  }

  /** @internal */
  get raw(): KeyValue {
    return this.#kv
  }

  get key(): string {
    return textOf(this.#kv.key)
  }

  get keyBytes(): Uint8Array {
    return this.#kv.key
  }

  /** The value, decoded as UTF-8. */
  get value(): string {
    return textOf(this.#kv.value)
  }

  get bytes(): Uint8Array {
    return this.#kv.value
  }

  /**
   * Parses the value as JSON. Throws SyntaxError if it is not valid JSON. A missing key has no such
   * method, so check `value` first.
   * @example
   * const entry = await cluster.kv.get('users/ada')
   * const user = entry.value === undefined ? undefined : entry.json()
   */
  json(): unknown {
    return JSON.parse(this.value)
  }

  /** The revision of the key's last change. Pass it as `ifRevision` for a compare-and-swap. */
  get revision(): number {
    return this.#kv.modRevision
  }

  /** The revision at which the key was created. */
  get createRevision(): number {
    return this.#kv.createRevision
  }

  /** The number of writes to the key, starting at 1 when it is created. */
  get version(): number {
    return this.#kv.version
  }

  /** @internal Returns the fields that `console.log` prints. */
  [inspect.custom](): object {
    const { key, value, revision } = this
    return { key, value, revision }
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

function textOf({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString()
}
