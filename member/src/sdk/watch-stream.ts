// Receives the changes of a key range from a member. When the connection ends, it continues on the
// next one from the last revision that it is known to have received completely. It fails if that
// connection leads to a cluster that has been recreated or restored.

import type { TimerHandle } from '../../../lib/clock.ts'
import { hasCode, RaftbaseError } from '../../../lib/errors.ts'
import { type RpcClient, closedError } from '../client/rpc-client.ts'
import type { StreamingCall } from '../client/channel.ts'
import { errorOf, isRetryable, isTransient } from '../client/failures.ts'
import { RANGE } from '../client/methods.ts'
import type { RetryQueue, Round } from '../client/watch-retries.ts'
import { status } from '../net/grpc/status.ts'
import { newRangeRequest } from '../wire/kv.gen.ts'
import type { Event } from '../wire/mvcc.gen.ts'
import type { WatchResponse } from '../wire/watch.gen.ts'

const REPLACED = 'clusterReplaced'
const REFUSED =
  'a member has refused a watch, because its memory for clients is full: the watch, subscription or lock gets no changes until a retry succeeds; hold fewer of them, or raise clientMemoryBytes (-client-memory-bytes) of the members'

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
  readonly #rpc: RpcClient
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
  #retry: TimerHandle | undefined
  #isClosed = false
  #isFlowing = true
  #connectsOnResume = false

  constructor(
    rpc: RpcClient,
    { since, isSinceRead, ...range }: KeyRange & StreamStart,
    listener: StreamListener,
  ) {
    this.#rpc = rpc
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
    if (this.#connectsOnResume) this.#connect()
  }

  close(): void {
    this.#isClosed = true
    this.#retry?.cancel()
    this.#disconnect()
  }

  #connect(): void {
    this.#connectsOnResume = !this.#isFlowing
    if (this.#isClosed || !this.#isFlowing) return
    const { key, rangeEnd } = this.#range
    const startRevision = this.#since === undefined ? 0n : BigInt(this.#since + 1)
    this.#call = this.#rpc.watchCalls.add({
      request: { key, rangeEnd, startRevision },
      receive: (response) => this.#receive(response),
      ended: (error) => this.#ended(error),
    })
  }

  #disconnect(): void {
    this.#call?.cancel()
    this.#call = undefined
  }

  #receive(response: WatchResponse): void {
    const { canceled, created, events, header } = response
    if (canceled) {
      const error = refusalOf(response)
      this.#interrupt(error, isRetryable(error, false))
    } else if (created) {
      this.#created(header?.clusterId, header?.revision ?? 0)
    } else {
      this.#storeRevision = Math.max(this.#storeRevision, header?.revision ?? 0)
      // A response without events reports progress. In any other, the header may be ahead.
      // An event overrules earlier progress, which old releases of etcd report too soon.
      this.#since =
        events.at(-1)?.kv?.modRevision ?? Math.max(this.#since ?? 0, header?.revision ?? 0)
      if (events.length > 0) this.#listener.received(events)
    }
  }

  #created(clusterId: bigint | undefined, revision: number): void {
    this.#clusterId ??= clusterId
    if (clusterId !== this.#clusterId) {
      this.#interrupt(replaced('it has another ID'), false)
    } else if (revision < this.#storeRevision) {
      this.#disconnect()
      this.#retry = this.#rpc.watchRetries.soon.add((round) => void this.#checkRevision(round))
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
  async #checkRevision(round: Round): Promise<void> {
    let revision: number
    try {
      revision = await revisionIn(round, this.#rpc, this.#range)
    } catch (error) {
      // The next connection reports a closed client.
      this.#interrupt(error as RaftbaseError, isTransient(error))
      return
    }
    const evidence = `its revision went back from ${this.#storeRevision} to ${revision}`
    if (revision < this.#storeRevision) this.#interrupt(replaced(evidence), false)
    else this.#connect()
  }

  #ended(error: RaftbaseError): void {
    const { isClosed, failure } = this.#rpc
    if (isClosed) this.#interrupt(closedError(failure), false)
    else this.#interrupt(error, isRetryable(error, true))
  }

  #interrupt(error: RaftbaseError, mayRetry: boolean): void {
    if (this.#isClosed) return
    this.#disconnect()
    if (!mayRetry) {
      this.#listener.failed(error)
      return
    }
    if (error.code === 'OVERLOADED') this.#rpc.warn('watchRefused', REFUSED)
    this.#retry = this.#queueAfter(error).add(() => this.#connect())
    this.#listener.interrupted(error)
  }

  #queueAfter({ code, details }: RaftbaseError): RetryQueue {
    const { atOnce, soon, refused } = this.#rpc.watchRetries
    if (code === 'OVERLOADED') return refused
    // Another member has already responded if this one was left for its silence.
    return details['reason'] === 'memberSilent' || !this.#isFlowing ? atOnce : soon
  }
}

/** Returns the store's revision, which the watches of one round read together. */
export async function revisionIn(round: Round, rpc: RpcClient, { key }: KeyRange): Promise<number> {
  const read = async (): Promise<number> =>
    (await rpc.call(RANGE, newRangeRequest({ key, countOnly: true }))).header?.revision ?? 0
  try {
    return await (round.revision ??= read())
  } catch (error) {
    if (isTransient(error) && (error as RaftbaseError).details['reason'] !== 'overdue') throw error
    // The refusal may concern only the key of another watch.
    return rpc.watchReads.run(read)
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
