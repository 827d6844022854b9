// Receives the changes of a key range from a member. When the connection ends, it continues on the
// next one from the last revision that it is known to have received completely. It fails if that
// connection leads to a cluster that has been recreated or restored.

import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { type Caller, closedError } from '../client/caller.ts'
import type { StreamingCall } from '../client/channel.ts'
import { errorOf, isRetryable, isTransient } from '../client/failures.ts'
import { RANGE, WATCH_PATH } from '../client/methods.ts'
import { status, type Status } from '../grpc/status.ts'
import { newRangeRequest } from '../wire/kv.gen.ts'
import type { Event } from '../wire/mvcc.gen.ts'
import {
  decodeWatchResponse,
  encodeWatchRequest,
  newWatchCreateRequest,
  type WatchResponse,
} from '../wire/watch.gen.ts'

const REPLACED = 'clusterReplaced'
const RECONNECT_MS = 100
/**
 * A stream over the network requests its progress this often, so that a quiet one can resume after
 * a compaction that happens while it is disconnected.
 */
const PROGRESS_MS = 1000
const PROGRESS_REQUEST = encodeWatchRequest({
  requestUnion: { type: 'progressRequest', value: {} },
})

export interface KeyRange {
  readonly key: Uint8Array
  readonly rangeEnd: Uint8Array
}

interface StreamStart {
  readonly since: number | undefined
  /** True if a read has returned `since`. Otherwise it may be a revision of the future. */
  readonly isSinceRead: boolean
}

export interface StreamListener {
  /** The start revision is fixed: every later change is delivered, or the stream fails. */
  started(): void
  received(events: readonly Event[]): void
  /** The stream will reconnect after this error. */
  interrupted(error: RaftbaseError): void
  /** The stream has ended. */
  failed(error: RaftbaseError): void
}

export class WatchStream {
  readonly #caller: Caller
  readonly #range: KeyRange
  readonly #listener: StreamListener
  /**
   * All changes up to this revision have been received. It is undefined until a member has reported
   * where the watch starts.
   */
  #since: number | undefined
  /** The highest revision that the store is known to have had. */
  #storeRevision: number
  #clusterId: bigint | undefined
  #call: StreamingCall | undefined
  /** It aborts when the current call ends. */
  #callEnded = new AbortController()
  readonly #closed = new AbortController()
  #isFlowing = true
  #onResumed: (() => void) | undefined

  constructor(
    caller: Caller,
    { since, isSinceRead, ...range }: KeyRange & StreamStart,
    listener: StreamListener,
  ) {
    this.#caller = caller
    this.#range = range
    this.#since = since
    this.#storeRevision = isSinceRead ? (since ?? 0) : 0
    this.#listener = listener
    this.#connect()
  }

  /** Resumes or pauses the stream. A paused stream does not reconnect until it is resumed. */
  flow(isWanted: boolean): void {
    if (this.#isFlowing === isWanted) return
    this.#isFlowing = isWanted
    this.#call?.flow(isWanted)
    if (isWanted) this.#onResumed?.()
  }

  close(): void {
    this.#closed.abort()
    this.#disconnect()
  }

  #connect(): void {
    const startRevision = this.#since === undefined ? 0n : BigInt(this.#since + 1)
    const value = newWatchCreateRequest({ ...this.#range, startRevision, progressNotify: true })
    const request = encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
    this.#callEnded = new AbortController()
    const { signal } = this.#callEnded
    this.#call = this.#caller.listen(WATCH_PATH, request, {
      opened: (send) => void this.#requestProgress(send, signal),
      isResumable: true,
      message: (bytes) => {
        if (!signal.aborted) this.#receive(decodeWatchResponse(bytes))
      },
      ended: (ending) => {
        if (!signal.aborted) this.#ended(ending)
      },
    })
  }

  #disconnect(): void {
    this.#callEnded.abort()
    this.#call?.cancel()
    this.#call = undefined
  }

  async #requestProgress(send: (request: Uint8Array) => void, ended: AbortSignal): Promise<void> {
    for (;;) {
      await this.#caller.pause(PROGRESS_MS, ended)
      if (ended.aborted) return
      if (this.#isFlowing) send(PROGRESS_REQUEST)
    }
  }

  #receive(response: WatchResponse): void {
    const { canceled, created, events, header } = response
    if (canceled) {
      const error = refusalOf(response)
      const hasOldToken = this.#call?.maybeRenewToken?.(response.cancelReason) === true
      this.#interrupt(error, hasOldToken || isRetryable(error, false))
    } else if (created) {
      this.#created(header?.clusterId, header?.revision ?? 0)
    } else {
      this.#storeRevision = Math.max(this.#storeRevision, header?.revision ?? 0)
      // A response without events reports progress. In any other, the header may be ahead.
      const revision = events.length === 0 ? header?.revision : events.at(-1)?.kv?.modRevision
      this.#since = Math.max(this.#since ?? 0, revision ?? 0)
      if (events.length > 0) this.#listener.received(events)
    }
  }

  #created(clusterId: bigint | undefined, revision: number): void {
    this.#clusterId ??= clusterId
    if (clusterId !== this.#clusterId) {
      this.#interrupt(replaced('it has another ID'), false)
    } else if (revision < this.#storeRevision) {
      this.#disconnect()
      void this.#checkRevision()
    } else {
      this.#storeRevision = revision
      // The watch delivers every change after this revision.
      this.#since ??= revision
      this.#listener.started()
    }
  }

  /**
   * A recreated cluster can have the ID of the old one. Only a linearizable read tells it from a
   * member that lags, and that read also waits until such a member has caught up.
   */
  async #checkRevision(): Promise<void> {
    const { signal } = this.#closed
    const request = newRangeRequest({ key: this.#range.key, countOnly: true })
    let revision: number
    try {
      revision = (await this.#caller.call(RANGE, request, { signal })).header?.revision ?? 0
    } catch (error) {
      if (signal.aborted) return
      // The next connection reports a closed client.
      this.#interrupt(error as RaftbaseError, isTransient(error))
      return
    }
    if (signal.aborted) return
    const evidence = `its revision went back from ${this.#storeRevision} to ${revision}`
    if (revision < this.#storeRevision) this.#interrupt(replaced(evidence), false)
    else await this.#reconnect()
  }

  #ended(ending: Status): void {
    const { isClosed, failure } = this.#caller
    const error = isClosed ? closedError(failure) : errorOf({ status: ending })
    this.#interrupt(error, !isClosed && isRetryable(error, true))
  }

  #interrupt(error: RaftbaseError, mayRetry: boolean): void {
    this.#disconnect()
    if (!mayRetry) {
      this.#listener.failed(error)
      return
    }
    // Another member has already responded if this one was left for its silence.
    void this.#reconnect(error.details['reason'] === 'memberSilent' ? 0 : RECONNECT_MS)
    this.#listener.interrupted(error)
  }

  async #reconnect(pauseMs = RECONNECT_MS): Promise<void> {
    const { signal } = this.#closed
    await this.#caller.pause(pauseMs, signal)
    if (!this.#isFlowing) await new Promise<void>((resolve) => (this.#onResumed = resolve))
    if (!signal.aborted) this.#connect()
  }
}

/** Returns true if a watch has failed because its revisions belong to an earlier cluster. */
export function isClusterReplaced(error: unknown): boolean {
  return (
    hasCode(error, 'REVISION_COMPACTED') && (error as RaftbaseError).details['reason'] === REPLACED
  )
}

/** It has the code of a compaction, because programs recover from both in the same way. */
function replaced(evidence: string): RaftbaseError {
  const message = `changes or messages may have been missed, because the cluster was recreated or restored (${evidence}): watch or subscribe again, and reload what depends on them`
  return new RaftbaseError('REVISION_COMPACTED', message, { details: { reason: REPLACED } })
}

function refusalOf({ compactRevision, cancelReason }: WatchResponse): RaftbaseError {
  if (compactRevision === 0) return errorOf({ status: status('invalidArgument', cancelReason) })
  const message =
    "the changes that the watch needs next have been compacted: start again from the current values, which { currentValuesFirst: true, missed: 'reload' } does automatically"
  return new RaftbaseError('REVISION_COMPACTED', message, { details: { compactRevision } })
}
