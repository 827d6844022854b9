// Yields the changes of keys, each once and in revision order. A watch starts when it is created,
// and buffers a bounded amount until it is read. It can begin with the current values, and return
// to them if it has missed changes.

import { Buffer } from 'node:buffer'
import { prefixEnd } from '../../../lib/bytes.ts'
import { hasCode, type RaftbaseError } from '../../../lib/errors.ts'
import type { RpcClient } from '../client/rpc-client.ts'
import { isTransient } from '../client/failures.ts'
import { RANGE } from '../client/methods.ts'
import type { Round } from '../client/watch-retries.ts'
import type { WriteHold } from '../client/write-gate.ts'
import { newRangeRequest, type RangeResponse } from '../wire/kv.gen.ts'
import { EventType, type KeyValue, newKeyValue } from '../wire/mvcc.gen.ts'
import { Entry, type Key, keyBytes } from './entry.ts'
import type { Keys } from './keys.ts'
import {
  absentBeside,
  CALL_VALIDATORS,
  checkArgument,
  checkOptions,
  FLAG,
  KEY,
  type Validators,
  REVISION,
} from './options.ts'
import { isClusterReplaced, type KeyRange, revisionIn, WatchStream } from './watch-stream.ts'

/** The watch pauses when the buffer reaches either high watermark, and resumes at a tenth of both. */
const HIGH_WATERMARK_CHANGES = 1000
const HIGH_WATERMARK_BYTES = 4 * 1024 * 1024
const LOW_WATERMARK_PART = 1 / 10
const RELOAD_PAUSE_MS = 100
const FIRST_KEY = new Uint8Array(1)

export interface WatchOptions {
  /** Watches a single key. */
  readonly key?: Key | undefined
  /** Watches all keys with this prefix. Without `key` or `prefix`, all keys are watched. */
  readonly prefix?: Key | undefined
  /**
   * Starts after this revision, even if the current values already include later changes. By
   * default, the watch starts with the next change.
   */
  readonly since?: number | undefined
  /** Yields the current value of each key as a put before any change. */
  readonly currentValuesFirst?: boolean | undefined
  /** This is the older name of `currentValuesFirst`. */
  readonly isComplete?: boolean | undefined
  /**
   * Sets the reaction to changes that were compacted before they arrived. The default is to throw
   * REVISION_COMPACTED. With 'reload', which requires `currentValuesFirst`, it yields a put for
   * each key that has changed and a delete for each that has vanished, and then continues. 'reload'
   * cannot be combined with `since`, and keeps the names of the keys in memory.
   */
  readonly missed?: 'throw' | 'reload' | undefined
  /** Ends the watch, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

const WATCH_VALIDATORS: Validators<WatchOptions> = {
  key: KEY,
  prefix: KEY,
  since: REVISION,
  currentValuesFirst: FLAG,
  isComplete: FLAG,
  missed: {
    accepted: "'throw' or 'reload'",
    isValid: (value) => value === 'throw' || value === 'reload',
  },
  signal: CALL_VALIDATORS.signal,
}

export type Change =
  | { readonly type: 'put'; readonly key: string; readonly revision: number; readonly entry: Entry }
  | { readonly type: 'delete'; readonly key: string; readonly revision: number }

/** Throws INVALID_ARGUMENT for a bad option, or for options that contradict each other. */
export function checkWatchOptions(options: WatchOptions): void {
  checkOptions('watch', options, WATCH_VALIDATORS)
  const { key, prefix, since, currentValuesFirst, isComplete, missed } = options
  if (key !== undefined) checkArgument('watch', 'prefix', prefix, absentBeside('key'))
  if (currentValuesFirst !== undefined && isComplete !== currentValuesFirst) {
    checkArgument('watch', 'isComplete', isComplete, absentBeside('currentValuesFirst'))
  }
  if (missed === 'reload') checkArgument('watch', 'since', since, absentBeside("missed: 'reload'"))
  if (!startsWithValues(options)) {
    checkArgument('watch', 'missed', missed, {
      accepted: "'reload' only together with currentValuesFirst: true",
      isValid: (value) => value !== 'reload',
    })
  }
}

/** Closes the watches that a program has dropped without ending them. */
const ABANDONED = new FinalizationRegistry<Watch>((watch) => watch.close())

/** Starts a watch at once. Its error goes to the reader, or to `onError`, which may throw one. */
export function changesOf(
  rpc: RpcClient,
  keys: Keys,
  options: WatchOptions,
  onError?: (error: unknown) => void,
): AsyncGenerator<Change, void, void> {
  const watch = new Watch(rpc, keys, options)
  return readerOf(watch, drain(watch, onError))
}

/** Closes the watch when `changes`, which reads from it, is ended or dropped. */
export function readerOf<T>(
  watch: Watch,
  changes: AsyncGenerator<T, void, void>,
): AsyncGenerator<T, void, void> {
  // A generator runs no `finally` if it is ended before its first `next`, and none until a pending
  // `next` has settled.
  const [finish, fail] = [changes.return.bind(changes), changes.throw.bind(changes)]
  changes.return = (value) => {
    watch.close()
    return finish(value)
  }
  changes.throw = (error) => {
    watch.close()
    return fail(error)
  }
  ABANDONED.register(changes, watch, watch)
  return changes
}

async function* drain(
  watch: Watch,
  onError: ((error: unknown) => void) | undefined,
): AsyncGenerator<Change, void, void> {
  try {
    for (let taken = await watch.take(); taken.length > 0; taken = await watch.take()) yield* taken
  } catch (error) {
    if (onError === undefined) throw error
    onError(error)
  }
}

export class Watch {
  readonly #rpc: RpcClient
  readonly #keys: Keys
  readonly #options: WatchOptions
  readonly #range: KeyRange
  readonly #closed = new AbortController()
  readonly #started = Promise.withResolvers<void>()
  /** It delays the client's writes until the start revision is fixed. */
  readonly #hold: WriteHold | undefined
  /** The revision of each key that the reader knows, by `idOf`. It is kept only for a reload. */
  readonly #known: Map<string, number> | undefined
  readonly #buffer: { readonly change: Change; readonly bytes: number }[] = []
  #bufferBytes = 0
  #hasReadPage = false
  #stream: WatchStream | undefined
  #failure: { readonly error: unknown } | undefined
  #wakeReader: (() => void) | undefined
  #wakeLoader: (() => void) | undefined
  readonly #onAbort = (): void => this.#fail(this.#options.signal?.reason)

  constructor(rpc: RpcClient, keys: Keys, options: WatchOptions) {
    this.#rpc = rpc
    this.#keys = keys
    this.#options = { ...options }
    this.#range = rangeOf(options)
    // The reader gets the error too, so nobody has to wait for the start.
    this.started.catch(() => undefined)
    this.#known = options.missed === 'reload' ? new Map() : undefined
    if (options.signal?.aborted === true) {
      this.#onAbort()
      return
    }
    rpc.abortListeners.add(options.signal, this.#onAbort)
    const { since } = options
    this.#hold = since === undefined ? rpc.holdWrites() : undefined
    if (startsWithValues(options)) this.#followAfter(this.#load().then((read) => since ?? read))
    else this.#follow(since)
  }

  /** Resolves once the start revision is fixed or the watch is closed. Rejects if it fails first. */
  get started(): Promise<void> {
    return this.#started.promise
  }

  /**
   * Returns the next changes, or none after `close`. After a failure, it rejects once the buffered
   * changes are read.
   */
  async take(): Promise<readonly Change[]> {
    while (this.#buffer.length === 0) {
      if (this.#failure !== undefined) throw this.#failure.error
      if (this.#closed.signal.aborted) return []
      await new Promise<void>((resolve) => (this.#wakeReader = resolve))
    }
    const taken = this.#buffer.splice(0, LOW_WATERMARK_PART * HIGH_WATERMARK_CHANGES)
    for (const { bytes } of taken) this.#bufferBytes -= bytes
    if (this.#fullness < LOW_WATERMARK_PART) {
      this.#stream?.flow(true)
      this.#wakeLoader?.()
    }
    return taken.map(({ change }) => change)
  }

  close(): void {
    // The stack trace of the abort refers to the reader, so the registry would keep both for ever.
    ABANDONED.unregister(this)
    this.#closed.abort()
    this.#rpc.abortListeners.delete(this.#options.signal, this.#onAbort)
    this.#stream?.close()
    this.#markStarted()
    this.#wakeReader?.()
    this.#wakeLoader?.()
  }

  /** It is 1 at the high watermark. */
  get #fullness(): number {
    const changes = this.#buffer.length / HIGH_WATERMARK_CHANGES
    return Math.max(changes, this.#bufferBytes / HIGH_WATERMARK_BYTES)
  }

  #fail(error: unknown): void {
    if (this.#closed.signal.aborted) return
    this.#failure = { error }
    this.#started.reject(error)
    this.close()
  }

  #markStarted(): void {
    this.#hold?.release()
    this.#started.resolve()
  }

  #follow(since: number | undefined): void {
    if (this.#closed.signal.aborted) return
    const range = { ...this.#range, since, isSinceRead: this.#options.since === undefined }
    this.#stream = new WatchStream(this.#rpc, range, {
      started: () => this.#markStarted(),
      received: (events) => {
        for (const { type, kv } of events) this.#push(type === EventType.PUT, kv!)
        if (this.#fullness >= 1) this.#stream?.flow(false)
      },
      interrupted: (error) => this.#interrupted(error),
      failed: (error) => this.#streamFailed(error),
    })
  }

  #streamFailed(error: RaftbaseError): void {
    const known = this.#known
    if (known === undefined || error.code !== 'REVISION_COMPACTED') return this.#fail(error)
    // In another cluster, a key can have the same revision and a different value.
    if (isClusterReplaced(error)) for (const id of known.keys()) known.set(id, 0)
    this.#followAfter(this.#reload())
  }

  #followAfter(reading: Promise<number>): void {
    reading.then((revision) => this.#follow(revision)).catch((error: unknown) => this.#fail(error))
  }

  #interrupted(error: RaftbaseError): void {
    if (this.#hold === undefined || this.#hold.isReleased) return
    this.#hold.obstacle = error
    if (error.code !== 'OVERLOADED') return
    // A member without room for a watcher still takes writes, so a read fixes the start revision.
    this.#stream?.close()
    this.#followAfter(this.#readRevision())
  }

  async #readRevision(): Promise<number> {
    const { atOnce } = this.#rpc.watchRetries
    const round = await new Promise<Round>((resolve) => void atOnce.add(resolve))
    const revision = await revisionIn(round, this.#rpc, this.#range)
    this.#markStarted()
    return revision
  }

  /** Reads the current values for the first time, and returns their revision. */
  async #load(): Promise<number> {
    try {
      // Writes wait for the start revision, so it must not wait for a long queue of reads.
      const { isBacklogged } = this.#rpc.watchReads
      return await this.#readValues(isBacklogged ? await this.#readRevision() : undefined)
    } catch (error) {
      if (!hasCode(error, 'REVISION_COMPACTED')) throw error
      if (this.#known !== undefined) return this.#reload()
      if (this.#hasReadPage) throw error
      return this.#readValues()
    }
  }

  /** Outlasts outages and further compactions. Each attempt skips what the reader already knows. */
  async #reload(): Promise<number> {
    for (;;) {
      await this.#rpc.pause(RELOAD_PAUSE_MS, this.#closed.signal)
      try {
        return await this.#readValues()
      } catch (error) {
        const mayRetry = hasCode(error, 'REVISION_COMPACTED') || isTransient(error)
        if (!mayRetry || this.#rpc.isClosed) throw error
      }
    }
  }

  /** Buffers the difference between the known keys and the store, and returns its revision. */
  async #readValues(at?: number): Promise<number> {
    const vanished = new Set(this.#known?.keys())
    let revision = at
    for await (const { header, kvs } of this.#pages(at)) {
      revision ??= header?.revision
      this.#hasReadPage = true
      this.#markStarted()
      await this.#waitForRoom()
      for (const kv of kvs) {
        const id = idOf(kv)
        vanished.delete(id)
        if (this.#known?.get(id) !== kv.modRevision) this.#push(true, kv)
      }
    }
    const modRevision = revision ?? 0
    for (const id of vanished) {
      await this.#waitForRoom()
      this.#push(false, newKeyValue({ key: Buffer.from(id, 'latin1'), modRevision }))
    }
    return modRevision
  }

  async *#pages(revision: number | undefined): AsyncGenerator<RangeResponse> {
    const { signal } = this.#closed
    const { key, prefix } = this.#options
    const { watchReads } = this.#rpc
    if (key !== undefined) {
      // A single key is read by itself, because the user may lack permission for its prefix.
      const request = newRangeRequest({ ...this.#range, revision: BigInt(revision ?? 0) })
      yield await watchReads.run(() => this.#rpc.call(RANGE, request, { signal }))
      return
    }
    const pages = this.#keys.pages({ prefix, revision, signal })
    const first = await watchReads.run(() => pages.next())
    if (first.done !== true) yield first.value
    yield* pages
  }

  async #waitForRoom(): Promise<void> {
    const { signal } = this.#closed
    if (this.#fullness >= 1 && !signal.aborted) {
      await new Promise<void>((resolve) => (this.#wakeLoader = resolve))
    }
    signal.throwIfAborted()
  }

  #push(isPut: boolean, kv: KeyValue): void {
    const entry = new Entry(kv)
    const { key, revision } = entry
    const change: Change = isPut
      ? { type: 'put', key, revision, entry }
      : { type: 'delete', key, revision }
    const bytes = kv.key.length + kv.value.length
    this.#buffer.push({ change, bytes })
    this.#bufferBytes += bytes
    if (isPut) this.#known?.set(idOf(kv), revision)
    else this.#known?.delete(idOf(kv))
    this.#wakeReader?.()
  }
}

function startsWithValues({ currentValuesFirst, isComplete }: WatchOptions): boolean {
  return (currentValuesFirst ?? isComplete) === true
}

export function rangeOf({ key, prefix }: WatchOptions): KeyRange {
  if (key !== undefined) return { key: keyBytes(key), rangeEnd: new Uint8Array(0) }
  if (prefix === undefined || prefix.length === 0) return { key: FIRST_KEY, rangeEnd: FIRST_KEY }
  const bytes = keyBytes(prefix)
  return { key: bytes, rangeEnd: prefixEnd(bytes) }
}

/** Latin-1 distinguishes keys that are not valid UTF-8. */
function idOf({ key }: KeyValue): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')
}
