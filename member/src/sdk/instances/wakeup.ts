// Lets loops wait for the next change of some state. It keeps nothing of a wait that has ended.

import type { RpcClient } from '../../client/rpc-client.ts'
import type { Times } from '../../client/running-time.ts'
import { abortWith, longPause } from '../signals.ts'

export class Wakeup {
  readonly #rpc: RpcClient
  readonly #waits = new Set<AbortController>()

  constructor(rpc: RpcClient) {
    this.#rpc = rpc
  }

  get waitingCount(): number {
    return this.#waits.size
  }

  notify(): void {
    // An explicit reason saves the construction of an error.
    for (const wait of this.#waits) wait.abort(null)
  }

  /** Resolves at the next `notify`, when `signal` aborts, or after `timeoutMs`. */
  async wait(
    signal: AbortSignal | undefined,
    timeoutMs = Infinity,
    times: Times = this.#rpc,
  ): Promise<void> {
    const wait = new AbortController()
    abortWith(wait, signal)
    this.#waits.add(wait)
    await longPause(times, timeoutMs, wait.signal)
    this.#waits.delete(wait)
    wait.abort(null)
  }

  /**
   * Returns true once `isMet` does, or false after `timeoutMs` or when `signal` aborts. A timeout is
   * in running time, so a periodic check passes the real `times`.
   */
  async until(
    isMet: () => boolean,
    signal: AbortSignal | undefined,
    timeoutMs = Infinity,
    times: Times = timeoutMs === Infinity ? this.#rpc : this.#rpc.running,
  ): Promise<boolean> {
    const { clock } = times
    const timeoutAtMs = clock.monotonicMs() + timeoutMs
    while (!isMet()) {
      const leftMs = timeoutAtMs - clock.monotonicMs()
      if (signal?.aborted === true || leftMs <= 0) return false
      await this.wait(signal, Math.ceil(leftMs), times)
    }
    return true
  }
}
