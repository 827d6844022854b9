// Shares the timeout and the signal of one call among the requests that it takes.

import { pause } from '../../../lib/clock.ts'
import { RaftbaseError } from '../../../lib/errors.ts'
import { type RpcClient, TIMEOUT_MS } from '../client/rpc-client.ts'
import type { CallOptions } from '../client/channel.ts'
import { isRetryable, mayHaveHappened } from '../client/failures.ts'
import { silenceMsOf } from '../client/queue-timeouts.ts'

const RETRY_MS = 200
/** An attempt with less time would only replace the cluster's refusal by a timeout. */
const ATTEMPT_MS_MIN = 500

export class CallTimeout {
  readonly #rpc: RpcClient
  readonly #silenceMs: number
  #endMs: number
  readonly #signal: AbortSignal | undefined

  constructor(rpc: RpcClient, options: CallOptions) {
    const { timeoutMs = TIMEOUT_MS, signal } = options
    this.#silenceMs = silenceMsOf(options)
    this.#rpc = rpc
    this.#endMs = rpc.running.clock.monotonicMs() + timeoutMs
    this.#signal = signal
  }

  get leftMs(): number {
    return this.#endMs - this.#rpc.running.clock.monotonicMs()
  }

  /** These are the options for the next request. */
  get call(): CallOptions {
    return { timeoutMs: Math.max(1, this.leftMs), signal: this.#signal }
  }

  /**
   * Call this when a queued call has its result. A backlog may have used up the timeout, so the
   * remaining steps get the same extension as a waiting call.
   */
  extended(): this {
    this.#endMs = Math.max(this.#endMs, this.#rpc.running.clock.monotonicMs() + this.#silenceMs)
    return this
  }

  /**
   * Repeats an idempotent attempt after transient failures. MEMBERSHIP_UNSAFE is one of them,
   * because members count as healthy only after they have been connected for five seconds.
   */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    let isInDoubt = false
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        this.#signal?.throwIfAborted()
        if (!(error instanceof RaftbaseError)) throw error
        const isTransient = isRetryable(error, true) || error.code === 'MEMBERSHIP_UNSAFE'
        if (!isTransient || this.#rpc.isClosed || this.leftMs < RETRY_MS + ATTEMPT_MS_MIN) {
          if (!isInDoubt) throw error
          throw new RaftbaseError('OUTCOME_UNKNOWN', error.message, { cause: error })
        }
        isInDoubt ||= mayHaveHappened(error)
      }
      await pause(this.#rpc.running.timers, RETRY_MS, this.#signal)
    }
  }
}
