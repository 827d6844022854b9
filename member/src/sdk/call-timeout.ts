// Shares the timeout and the signal of one call among the requests that it takes.

import { RaftbaseError } from '../../../lib/errors.ts'
import { type RpcClient, TIMEOUT_MS } from '../client/rpc-client.ts'
import type { CallOptions } from '../client/channel.ts'
import { isRetryable, mayHaveHappened } from '../client/failures.ts'

const RETRY_MS = 200
/** An attempt with less time would only replace the cluster's refusal by a timeout. */
const ATTEMPT_MS_MIN = 500

export class CallTimeout {
  readonly #rpc: RpcClient
  readonly #endMs: number
  readonly #signal: AbortSignal | undefined

  constructor(rpc: RpcClient, { timeoutMs = TIMEOUT_MS, signal }: CallOptions) {
    this.#rpc = rpc
    this.#endMs = rpc.clock.monotonicMs() + timeoutMs
    this.#signal = signal
  }

  get leftMs(): number {
    return this.#endMs - this.#rpc.clock.monotonicMs()
  }

  /** These are the options for the next request. */
  get call(): CallOptions {
    return { timeoutMs: Math.max(1, this.leftMs), signal: this.#signal }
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
      await this.#rpc.pause(RETRY_MS, this.#signal)
    }
  }
}
