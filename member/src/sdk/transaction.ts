// One attempt of a transaction, with its read set and its buffered writes. All reads see the same
// revision. Keys and values are copied, because the program may reuse a buffer before they are
// sent.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import type { CallOptions } from '../client/channel.ts'
import {
  type Compare,
  newDeleteRangeRequest,
  newPutRequest,
  type PutRequest,
  type RequestOp,
} from '../wire/kv.gen.ts'
import { type Entry, type Key, keyBytes, type Missing, type Value, valueBytes } from './entry.ts'
import { unchanged, valueStartsWith } from './compares.ts'
import type { Lifetime, Lifetimes } from './expiring-keys.ts'
import { TTL } from './expiry.ts'
import { absentBeside, checkArgument, checkOptions, FLAG, type Validator } from './options.ts'
import { named } from './tracing/call-errors.ts'

const NO_OPTIONS: Validator = {
  accepted:
    'nothing: give timeoutMs and signal to kv.transaction, and compare revisions after a get',
  isValid: (value) => value === undefined,
}

export type Read = (
  key: Uint8Array,
  revision: number | undefined,
) => Promise<{ readonly entry: Entry | Missing; readonly revision: number }>

/** The argument of the work of `kv.transaction`. */
export class Transaction {
  readonly #read: Read
  readonly #options: CallOptions
  readonly #compares = new Map<string, Compare | readonly Compare[]>()
  readonly #writes = new Map<string, RequestOp>()
  readonly #lifetimes = new Map<PutRequest, Lifetime>()
  #revision: Promise<number> | undefined
  #hasEnded = false
  readonly #compactedReads = new Set<unknown>()

  /** @internal */
  constructor(read: Read, options: CallOptions = {}) {
    this.#read = read
    this.#options = options
  }

  /**
   * Reads a key. The result does not include this transaction's own writes.
   * @example
   * const { value } = await transaction.get('stock/17')
   */
  async get(key: Key, options?: never): Promise<Entry | Missing> {
    this.#mustBeOpen()
    checkArgument('transaction.get', 'options', options, NO_OPTIONS)
    const bytes = keyBytes(key)
    const { entry } = await this.#readAtFixedRevision(bytes).catch((cause: unknown) => {
      const error = named(cause, { name: 'transaction.get', target: key, options: this.#options })
      if (hasCode(error, 'REVISION_COMPACTED')) this.#compactedReads.add(error)
      throw error
    })
    this.#compares.set(nameOf(bytes), unchanged(bytes, entry.revision))
    return entry
  }

  /**
   * With `ttlSeconds`, the key expires that long after the commit. With `keepTtl`, it keeps its
   * stored deadline or lease, and the transaction rejects with NOT_FOUND if the key is missing.
   * @example
   * transaction.put('reservations/17', 'ada', { ttlSeconds: 600 })
   */
  put(
    key: Key,
    value: Value,
    options: {
      readonly ttlSeconds?: number | undefined
      readonly keepTtl?: boolean | undefined
    } = {},
  ): void {
    this.#mustBeOpen()
    checkOptions('transaction.put', options, { ttlSeconds: TTL, keepTtl: FLAG })
    const { ttlSeconds, keepTtl = false } = options
    if (keepTtl) checkArgument('transaction.put', 'ttlSeconds', ttlSeconds, absentBeside('keepTtl'))
    const put = newPutRequest({
      key: keyBytes(key),
      value: Buffer.from(valueBytes(value)),
      ignoreLease: keepTtl,
    })
    if (ttlSeconds !== undefined) this.#lifetimes.set(put, { ttlSeconds })
    this.#writes.set(nameOf(put.key), { request: { type: 'requestPut', value: put } })
  }

  /**
   * Deletes a key at the commit.
   * @example
   * transaction.delete('reservations/17')
   */
  delete(key: Key, options?: never): void {
    this.#mustBeOpen()
    checkArgument('transaction.delete', 'options', options, NO_OPTIONS)
    const value = newDeleteRangeRequest({ key: keyBytes(key) })
    this.#writes.set(nameOf(value.key), { request: { type: 'requestDeleteRange', value } })
  }

  /** @internal Lets a key that was read change, as long as its value keeps this prefix. */
  requireOnlyPrefix(key: Key, prefix: string): void {
    const bytes = keyBytes(key)
    this.#compares.set(nameOf(bytes), valueStartsWith(bytes, prefix))
  }

  /** An operation after the transaction's function has returned could not be committed. */
  #mustBeOpen(): void {
    if (!this.#hasEnded) return
    const message =
      'the transaction has ended: await all of its operations before its function returns'
    throw new RaftbaseError('INVALID_ARGUMENT', message, { details: { field: 'transaction' } })
  }

  /** The first read fixes the revision for all later reads. */
  #readAtFixedRevision(key: Uint8Array): ReturnType<Read> {
    if (this.#revision !== undefined) {
      return this.#revision.then((revision) => this.#read(key, revision))
    }
    const first = this.#read(key, undefined)
    this.#revision = first.then(({ revision }) => revision)
    // The caller of the first read receives its error.
    this.#revision.catch(() => undefined)
    return first
  }

  /** @internal Returns true if `error` says that this attempt's revision has been compacted. */
  isOutdatedBy(error: unknown): boolean {
    return this.#compactedReads.has(error)
  }

  /** @internal */
  finish(): {
    readonly compares: readonly Compare[]
    readonly writes: readonly RequestOp[]
    readonly lifetimes: Lifetimes
  } {
    this.#hasEnded = true
    return {
      compares: [...this.#compares.values()].flat(),
      writes: [...this.#writes.values()],
      lifetimes: this.#lifetimes,
    }
  }
}

/**
 * An attempt's first read fixes its revision, which may precede the program's earlier writes of other
 * keys. This finds that out, by reading each further key once in the order of calls.
 */
export class OrderedReader {
  /** True if a read may have missed such a write. The next attempt will see it. */
  isStale = false
  readonly read: Read

  constructor(read: Read, hasEarlierWrites: boolean) {
    const checked = new Set<string>()
    this.read = async (key, revision) => {
      if (!hasEarlierWrites || revision === undefined || checked.has(nameOf(key)))
        return read(key, revision)
      checked.add(nameOf(key))
      const latest = await read(key, undefined)
      const changedAt = latest.entry.revision || latest.revision
      if (changedAt <= revision) return latest
      const found = await read(key, revision)
      this.isStale ||= found.entry.revision !== latest.entry.revision
      return found
    }
  }
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}
