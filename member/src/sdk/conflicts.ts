// Decides when a transaction that conflicted runs again, and when it gives up. A program's
// transactions that conflict on the same key take turns. If they all ran again at once, only one
// would commit in each round, and n transactions would need n² / 2 attempts.
//
// The turns only save work. The compares of the commit keep transactions isolated.

import { RaftbaseError } from '../../../lib/errors.ts'
import { type RpcClient, TIMEOUT_MS } from '../client/rpc-client.ts'
import type { CallOptions } from '../client/channel.ts'
import { longPause } from './signals.ts'

/** A transaction may make this many attempts even after its timeout, since its function may be slow. */
const ATTEMPTS_MIN = 100
/**
 * If a function runs longer than this in its turn, all transactions behind it are released. It may
 * be waiting for one of them.
 */
const TURN_MS_MAX = 250

/** A queue for each contended key. Its first transaction has the turn, and an abort wakes another. */
export type ConflictQueues = Map<string, Set<AbortController>>

/** The retries of one transaction. */
export class Retries implements Disposable {
  readonly #rpc: RpcClient
  readonly #queues: ConflictQueues
  readonly #signal: AbortSignal | undefined
  readonly #timeoutMs: number
  readonly #startedMs: number
  #conflictCount = 0
  #queuedMs = 0
  #place: { readonly name: string; readonly turn: AbortController } | undefined

  constructor(rpc: RpcClient, queues: ConflictQueues, options: CallOptions) {
    this.#rpc = rpc
    this.#queues = queues
    this.#signal = options.signal
    this.#timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.#startedMs = rpc.running.clock.monotonicMs()
  }

  /** Runs the transaction's function. */
  async run<T>(work: () => Promise<T> | T): Promise<T> {
    if (this.#place === undefined) return work()
    const ended = new AbortController()
    void this.#releaseAllIfSlow(ended.signal)
    try {
      return await work()
    } finally {
      ended.abort()
    }
  }

  /**
   * Resolves when the transaction may run again after a conflict, which was on `key` if that is
   * known. Rejects with CONDITION_FAILED if it must give up, or with the reason of the signal.
   */
  async afterConflict(key: Uint8Array | undefined): Promise<'atOnce' | 'queued'> {
    const { clock } = this.#rpc.running
    const nowMs = clock.monotonicMs()
    const isLate = nowMs - this.#startedMs >= this.#timeoutMs
    if (++this.#conflictCount >= ATTEMPTS_MIN && isLate) throw this.#tooManyConflicts()
    if (key === undefined) return 'atOnce'
    const turn = this.#join(Buffer.from(key).toString('latin1'))
    if (turn.aborted) return 'atOnce'
    const woken = this.#signal === undefined ? turn : AbortSignal.any([turn, this.#signal])
    await longPause(this.#rpc.running, this.#timeoutMs - this.#queuedMs, woken)
    this.#signal?.throwIfAborted()
    this.#queuedMs += clock.monotonicMs() - nowMs
    if (!turn.aborted) throw this.#tooManyConflicts()
    return 'queued'
  }

  [Symbol.dispose](): void {
    this.#leave()
  }

  /** Returns a signal that aborts at this transaction's turn. It keeps a turn that it already has. */
  #join(name: string): AbortSignal {
    if (this.#place?.name === name && this.#queue !== undefined) return this.#place.turn.signal
    this.#leave()
    const turn = new AbortController()
    const queue = this.#queues.get(name) ?? new Set()
    this.#queues.set(name, queue.add(turn))
    this.#place = { name, turn }
    if (queue.size === 1) turn.abort()
    return turn.signal
  }

  /** The queue that holds this transaction, unless it has been released. */
  get #queue(): Set<AbortController> | undefined {
    if (this.#place === undefined) return undefined
    const queue = this.#queues.get(this.#place.name)
    return queue?.has(this.#place.turn) === true ? queue : undefined
  }

  #leave(): void {
    const queue = this.#queue
    if (queue === undefined || this.#place === undefined) return
    queue.delete(this.#place.turn)
    const [next] = queue
    if (next === undefined) this.#queues.delete(this.#place.name)
    else next.abort()
  }

  async #releaseAllIfSlow(ended: AbortSignal): Promise<void> {
    await this.#rpc.pause(TURN_MS_MAX, ended)
    const queue = this.#queue
    if (ended.aborted || queue === undefined || this.#place === undefined) return
    this.#queues.delete(this.#place.name)
    for (const turn of queue) turn.abort()
  }

  #tooManyConflicts(): RaftbaseError {
    const message =
      'the transaction was not applied because of conflicts: other writes kept changing a key that ' +
      'it reads; raise timeoutMs, or spread the writes over more keys'
    const details = { reason: 'conflicts', attempts: this.#conflictCount }
    return new RaftbaseError('CONDITION_FAILED', message, { details })
  }
}
