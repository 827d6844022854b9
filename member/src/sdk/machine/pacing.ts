// Timers and waits for a state machine, and the pacing with which it shares the event loop with its
// program. All time comes from the RPC client, so that a simulation can control it.

import { pause } from '../../../../lib/clock.ts'
import type { RpcClient } from '../../client/rpc-client.ts'
import type { Times } from '../../client/running-time.ts'

/** The machine yields to its program after this much work. */
const SLICE_MS = 8
/** This is the longest delay that `setTimeout` accepts. */
const DELAY_MS_MAX = 2 ** 31 - 1

/** A timer that can be moved. For a very distant time it rings early. */
export class Alarm {
  readonly #times: Times
  readonly #ring: () => void
  #aborter: AbortController | undefined
  /** The monotonic time at which it rings, or Infinity. */
  atMs = Infinity

  constructor(times: Times, ring: () => void) {
    this.#times = times
    this.#ring = ring
  }

  set(atMs: number): void {
    if (atMs === this.atMs) return
    // Without a reason, every abort would build an exception with a stack.
    this.#aborter?.abort(null)
    this.atMs = atMs
    this.#aborter = atMs === Infinity ? undefined : new AbortController()
    if (this.#aborter !== undefined) void this.#wait(this.#aborter.signal)
  }

  clear(): void {
    this.set(Infinity)
  }

  async #wait(signal: AbortSignal): Promise<void> {
    const delayMs = Math.ceil(this.atMs - this.#times.clock.monotonicMs())
    await pause(this.#times.timers, Math.max(0, Math.min(delayMs, DELAY_MS_MAX)), signal)
    if (signal.aborted) return
    this.atMs = Infinity
    this.#ring()
  }
}

/** Runs work in slices. It adds up short runs, because a backlog of them never yields either. */
export class Pacer {
  readonly #rpc: RpcClient
  readonly #signal: AbortSignal
  #spentMs = 0

  constructor(rpc: RpcClient, signal: AbortSignal) {
    this.#rpc = rpc
    this.#signal = signal
  }

  async run<T>(steps: Generator<void, T>): Promise<T> {
    const { clock } = this.#rpc
    for (;;) {
      if (this.#spentMs >= SLICE_MS) {
        this.#spentMs = 0
        await this.#rpc.pause(0)
      }
      this.#signal.throwIfAborted()
      const startMs = clock.monotonicMs()
      const step = steps.next()
      this.#spentMs += clock.monotonicMs() - startMs
      if (step.done === true) return step.value
    }
  }
}

/** Lets callers wait until a condition holds, at most until the machine ends. */
export class Waiters {
  readonly #rpc: RpcClient
  readonly #signal: AbortSignal
  readonly #waiting = new Set<() => void>()

  constructor(rpc: RpcClient, signal: AbortSignal) {
    this.#rpc = rpc
    this.#signal = signal
    signal.addEventListener('abort', () => this.changed())
  }

  /** Resolves with true if the condition holds before the timeout. Rejects if `signal` aborts. */
  async until(holds: () => boolean, timeoutMs: number, signal?: AbortSignal): Promise<boolean> {
    this.#signal.throwIfAborted()
    signal?.throwIfAborted()
    if (holds()) return true
    const { promise, resolve } = Promise.withResolvers<void>()
    const check = (): void => {
      if (this.#signal.aborted || signal?.aborted === true || holds()) resolve()
    }
    const alarm = new Alarm(this.#rpc.running, resolve)
    alarm.set(this.#rpc.running.clock.monotonicMs() + timeoutMs)
    this.#waiting.add(check)
    signal?.addEventListener('abort', check)
    await promise
    signal?.removeEventListener('abort', check)
    this.#waiting.delete(check)
    alarm.clear()
    this.#signal.throwIfAborted()
    signal?.throwIfAborted()
    return holds()
  }

  changed(): void {
    for (const check of this.#waiting) check()
  }
}
