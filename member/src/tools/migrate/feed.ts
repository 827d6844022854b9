// Delivers the source's changes after a revision, in order and without gaps. It uses one watch on
// all keys, and recreates the watch whenever it ends.

import { RaftbaseError } from '../../../../lib/errors.ts'
import type { StreamingCall } from '../../client/channel.ts'
import { WATCH_PATH } from '../../client/methods.ts'
import type { Event } from '../../wire/mvcc.gen.ts'
import {
  decodeWatchResponse,
  encodeWatchRequest,
  newWatchCreateRequest,
} from '../../wire/watch.gen.ts'
import { ALL_KEYS } from './keys.ts'
import type { Side } from './side.ts'

/** Beyond this many queued bytes, the watch applies backpressure until the target has caught up. */
const QUEUE_BYTES_MAX = 8 * 1024 * 1024

export interface FeedEvent {
  readonly event: Event
  /** The newest revision whose changes have all been delivered, counting this event. */
  readonly wholeRevision: number
}

export class Feed {
  readonly #source: Side
  readonly #wantsPrevious: boolean
  #wholeRevision: number
  #call: StreamingCall | undefined
  #messages: Uint8Array[] = []
  #bytes = 0
  /** The reason why the last watch ended. */
  endReason = ''

  constructor(source: Side, options: { readonly after: number; readonly wantsPrevious: boolean }) {
    this.#source = source
    this.#wholeRevision = options.after
    this.#wantsPrevious = options.wantsPrevious
  }

  /**
   * Returns the events since the last call. A revision that was cut off is delivered again in full.
   * Throws REVISION_COMPACTED.
   */
  take(): FeedEvent[] {
    const messages = this.#messages
    this.#messages = []
    this.#bytes = 0
    const events = messages.flatMap((message) => this.#read(message))
    this.#call ??= this.#watch()
    this.#call.flow(true)
    return events
  }

  close(): void {
    this.#call?.cancel()
    this.#call = undefined
  }

  #read(message: Uint8Array): FeedEvent[] {
    const response = decodeWatchResponse(message)
    this.#source.checkCluster(response)
    if (response.compactRevision > 0) {
      throw new RaftbaseError('REVISION_COMPACTED', 'the source has compacted its changes')
    }
    if (response.canceled) {
      this.endReason = response.cancelReason
      this.#call?.maybeRenewToken?.(response.cancelReason)
      this.close()
    }
    const events = response.events.filter(({ kv }) => kv!.modRevision > this.#wholeRevision)
    return events.map((event, i) => {
      const revision = event.kv!.modRevision
      const next = events[i + 1]?.kv!.modRevision
      const isLast = next === undefined ? !response.fragment : next > revision
      this.#wholeRevision = isLast ? revision : revision - 1
      return { event, wholeRevision: this.#wholeRevision }
    })
  }

  #watch(): StreamingCall {
    const value = newWatchCreateRequest({
      ...ALL_KEYS,
      // This is one revision earlier than needed, because older versions of etcd silently omit
      // deletions at the compaction revision.
      startRevision: BigInt(this.#wholeRevision),
      prevKv: this.#wantsPrevious,
      fragment: true,
    })
    const request = encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
    const call = this.#source.listen(WATCH_PATH, request, {
      message: (bytes) => {
        if (call !== this.#call) return
        this.#messages.push(bytes)
        this.#bytes += bytes.length
        if (this.#bytes > QUEUE_BYTES_MAX) call.flow(false)
      },
      ended: ({ message }) => {
        if (call !== this.#call) return
        this.endReason = message
        this.#call = undefined
      },
    })
    return call
  }
}
