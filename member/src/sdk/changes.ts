// Streams changes of keys, each once and in revision order, even when the connection fails over to
// another member. A slow reader applies backpressure until it has caught up.

import { prefixEnd } from '../../../lib/bytes.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { status, type Status } from '../grpc/status.ts'
import { newRangeRequest } from '../wire/kv.gen.ts'
import { type Event, EventType } from '../wire/mvcc.gen.ts'
import {
  decodeWatchResponse,
  encodeWatchRequest,
  newWatchCreateRequest,
  type WatchResponse,
} from '../wire/watch.gen.ts'
import { type Caller, closedError } from '../client/caller.ts'
import type { StreamingCall } from '../client/channel.ts'
import { Entry, type Key, keyBytes } from './entry.ts'
import { errorOf, isRetryable } from '../client/failures.ts'
import type { Keys } from './keys.ts'
import { RANGE, WATCH_PATH } from '../client/methods.ts'
import { CALL_KINDS, FLAG, KEY, type Kinds, REVISION } from './options.ts'

/** The stream pauses when this many changes are buffered, and resumes below the low watermark. */
const BUFFER_HIGH_WATERMARK = 1000
const BUFFER_LOW_WATERMARK = 100
const PAUSE_MS = 100
const FIRST_KEY = new Uint8Array(1)

export interface WatchOptions {
  /** Watches a single key. */
  readonly key?: Key | undefined
  /** Watches all keys with this prefix. Without `key` or `prefix`, all keys are watched. */
  readonly prefix?: Key | undefined
  /** Starts after this revision. By default, the watch starts with the next change. */
  readonly since?: number | undefined
  /** Yields the current value of each key as a put before any change. */
  readonly currentValuesFirst?: boolean | undefined
  /** This is the older name of `currentValuesFirst`, which wins if both are given. */
  readonly isComplete?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

export const WATCH_KINDS: Kinds<WatchOptions> = {
  key: KEY,
  prefix: KEY,
  since: REVISION,
  currentValuesFirst: FLAG,
  isComplete: FLAG,
  signal: CALL_KINDS.signal,
}

export type Change =
  | { readonly type: 'put'; readonly key: string; readonly revision: number; readonly entry: Entry }
  | { readonly type: 'delete'; readonly key: string; readonly revision: number }

interface Range {
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

export async function* changesOf(
  caller: Caller,
  keys: Keys,
  options: WatchOptions,
): AsyncGenerator<Change, void, void> {
  const range = rangeOf(options)
  let { since } = options
  if ((options.currentValuesFirst ?? options.isComplete) === true) {
    const { signal } = options
    // A single key is read by itself, because the user may lack permission for its prefix.
    const pages =
      options.key === undefined
        ? keys.pages({ prefix: options.prefix, signal })
        : [await caller.call(RANGE, newRangeRequest(range), { signal })]
    for await (const page of pages) {
      since ??= page.header?.revision
      for (const kv of page.kvs) {
        const entry = new Entry(kv)
        yield { type: 'put', key: entry.key, revision: entry.revision, entry }
      }
    }
  }
  const reader = new ChangeReader(caller, range, since)
  const onAbort = (): void => reader.fail(options.signal?.reason)
  options.signal?.addEventListener('abort', onAbort, { once: true })
  if (options.signal?.aborted === true) onAbort()
  try {
    for (;;) yield* await reader.next()
  } finally {
    options.signal?.removeEventListener('abort', onAbort)
    reader.close()
  }
}

function rangeOf({ key, prefix }: WatchOptions): Range {
  if (key !== undefined) return { key: keyBytes(key), rangeEnd: new Uint8Array(0) }
  if (prefix === undefined || prefix.length === 0) return { key: FIRST_KEY, rangeEnd: FIRST_KEY }
  const bytes = keyBytes(prefix)
  return { key: bytes, rangeEnd: prefixEnd(bytes) }
}

class ChangeReader {
  readonly #caller: Caller
  readonly #range: Range
  /**
   * All changes up to this revision have been received. It is undefined until a member has reported
   * where the watch starts.
   */
  #since: number | undefined
  #waiting: Change[] = []
  #call: StreamingCall | undefined
  #isFlowing = true
  #isClosed = false
  #failure: { readonly error: unknown } | undefined
  #wake: (() => void) | undefined

  constructor(caller: Caller, range: Range, since: number | undefined) {
    this.#caller = caller
    this.#range = range
    this.#since = since
    this.#begin()
  }

  /** Returns the next changes. After a failure, it rejects once the buffered changes are read. */
  async next(): Promise<readonly Change[]> {
    while (this.#waiting.length === 0) {
      if (this.#failure !== undefined) throw this.#failure.error
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
    const taken = this.#waiting.splice(0, BUFFER_LOW_WATERMARK)
    if (this.#waiting.length < BUFFER_LOW_WATERMARK) this.#flow(true)
    return taken
  }

  fail(error: unknown): void {
    if (this.#failure !== undefined) return
    this.#failure = { error }
    this.close()
    this.#wake?.()
  }

  close(): void {
    this.#isClosed = true
    this.#call?.cancel()
  }

  #begin(): void {
    const startRevision = this.#since === undefined ? 0n : BigInt(this.#since + 1)
    const value = newWatchCreateRequest({ ...this.#range, startRevision })
    const request = encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
    this.#isFlowing = true
    this.#call = this.#caller.listen(WATCH_PATH, request, {
      message: (bytes) => this.#receive(decodeWatchResponse(bytes)),
      ended: (ending) => this.#ended(ending),
    })
  }

  #receive(response: WatchResponse): void {
    if (this.#isClosed) return
    if (response.canceled) {
      this.#cancelled(response)
      return
    }
    const revision = response.header?.revision ?? 0
    if (response.created) {
      // The watch delivers every change after this revision.
      this.#since ??= revision
      return
    }
    for (const event of response.events) this.#waiting.push(changeOf(event))
    this.#since = Math.max(this.#since ?? 0, this.#waiting.at(-1)?.revision ?? 0)
    if (this.#waiting.length >= BUFFER_HIGH_WATERMARK) this.#flow(false)
    this.#wake?.()
  }

  #cancelled(response: WatchResponse): void {
    const call = this.#call!
    const error = refusalOf(response)
    if (call.maybeRenewToken?.(response.cancelReason) === true || isRetryable(error, false)) {
      call.cancel()
      void this.#restart()
    } else this.fail(error)
  }

  #ended(ending: Status): void {
    if (this.#isClosed) return
    const error = errorOf({ status: ending })
    if (this.#caller.isClosed) this.fail(closedError(this.#caller.failure))
    else if (!isRetryable(error, true)) this.fail(error)
    else void this.#restart()
  }

  async #restart(): Promise<void> {
    await this.#caller.pause(PAUSE_MS)
    if (!this.#isClosed) this.#begin()
  }

  #flow(isWanted: boolean): void {
    if (this.#isFlowing === isWanted) return
    this.#isFlowing = isWanted
    this.#call?.flow(isWanted)
  }
}

function changeOf({ type, kv }: Event): Change {
  const entry = new Entry(kv!)
  const { key, revision } = entry
  return type === EventType.PUT
    ? { type: 'put', key, revision, entry }
    : { type: 'delete', key, revision }
}

function refusalOf({ compactRevision, cancelReason }: WatchResponse): RaftbaseError {
  if (compactRevision === 0) return errorOf({ status: status('invalidArgument', cancelReason) })
  return new RaftbaseError('REVISION_COMPACTED', 'changes since then have been compacted', {
    details: { compactRevision },
  })
}
