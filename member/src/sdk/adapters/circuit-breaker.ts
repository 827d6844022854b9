// Gives an adapter's calls a short timeout, and fails them at once during an outage. A call that
// times out starts a probe, which is a read that needs a majority. The circuit is open for as long
// as the probe fails. The adapter decides what a failure means to its library.

import type { Clock } from '../../../../lib/clock.ts'
import { type ErrorCode, hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import type { CallOptions } from '../../client/channel.ts'
import { isTransient } from '../../client/failures.ts'
import { isBacklog, type QueueOptions, SILENCE_MS } from '../../client/queue-timeouts.ts'
import { WARNING_CODES, type WarningKind } from '../../client/warning-codes.ts'
import { inBackground } from '../tracing/background.ts'
import { warnProcess } from '../warnings.ts'
import { ADAPTER_TIMEOUT_MS, type AdapterOptions, type ClusterSource } from './adapter-options.ts'
import { ClusterHandle } from './cluster-handle.ts'
import { type Access, OperationOrder } from './operation-order.ts'

/** One slow call is no outage, so new calls wait at least this long for the first probe. */
const CONFIRM_MS = 250
const PROBE_MS = 2000
/** A probe that fails faster than this was not retried, as on a closed client. */
const PROBE_MS_MIN = 500
/** Probing ends this long after the last call, so that it does not keep a program running. */
const IDLE_MS = 30_000
/** Failures with the same code are reported at most once in this time. */
const REPORT_PERIOD_MS = 60_000

export interface BreakerOptions extends AdapterOptions {
  /** The adapter's name in reports, such as `raftbase/session`. */
  readonly adapter: string
  /** The probe reads this key, which the adapter's user is allowed to read. */
  readonly prefix: string
  /** This text describes the effect of an outage, such as `requests with a session fail`. */
  readonly consequence: string
  /** For an adapter with background work, whose calls fail in every orderly stop. */
  readonly isQuietOnClose?: boolean
}

export class CircuitBreaker {
  readonly handle: ClusterHandle
  readonly #options: BreakerOptions
  readonly #clock: Clock
  readonly #reportedAtMs = new Map<ErrorCode, number>()
  readonly #order = new OperationOrder((later) => this.handle.finishBeforeClose(later))
  /** A new call queues behind the calls that still wait for the first probe. */
  #waitingCount = 0
  /** This is set while the first probe runs. */
  #confirming: Promise<void> | undefined
  /** The failure of the last probe. The circuit is open while this is set. */
  #outage: RaftbaseError | undefined
  #isOutageReported = false
  #lastCallMs = 0

  constructor(cluster: ClusterSource, options: BreakerOptions) {
    this.handle = new ClusterHandle(options.adapter, cluster)
    this.#options = options
    this.#clock = this.handle.times.running.clock
    this.handle.onSettled((failure) => failure && this.#reportFailure(failure))
  }

  /**
   * Runs `call`, which must pass its argument on to the cluster. During an outage, it rejects
   * without running `call`. A RaftbaseError has been reported by the time it is thrown.
   */
  run<T>(call: (options: CallOptions) => Promise<T>): Promise<T> {
    return this.#mustWait ? this.handle.finishBeforeClose(this.#run(call)) : this.#run(call)
  }

  get #mustWait(): boolean {
    return this.#confirming !== undefined || this.#waitingCount > 0
  }

  async #run<T>(call: (options: CallOptions) => Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs()
    this.#lastCallMs = startMs
    let timeoutMs = this.#timeoutMs
    if (this.#mustWait) {
      this.#waitingCount++
      await this.#confirming
      this.#waitingCount--
      timeoutMs = Math.max(1, startMs + timeoutMs - this.#clock.monotonicMs())
    }
    if (this.#outage !== undefined) throw refusal(this.#outage)
    try {
      const result = await this.handle.whenOpen(timeoutMs, (_, left) =>
        call(this.#callOptions(left.timeoutMs)),
      )
      if (this.#outage === undefined) this.#reportRecovery()
      return result
    } catch (error) {
      if (error instanceof RaftbaseError) {
        this.#onFailure(error, startMs + this.#timeoutMs - this.#clock.monotonicMs())
      }
      throw error
    }
  }

  /**
   * Runs `operation` as `run` does, in order with the other operations on its key. Its argument
   * returns the options for each call, so that together they keep to the timeout.
   */
  runInOrder<T>(access: Access, operation: (call: () => CallOptions) => Promise<T>): Promise<T> {
    return this.#runSteps((call) => this.#order.run(access, () => operation(call)))
  }

  /** Acts as `runInOrder`, for `OperationOrder.list`. */
  listInOrder<Row>(
    read: (call: () => CallOptions, key?: string) => Promise<Row[]>,
    keyOf: (row: Row) => string,
  ): Promise<Row[]> {
    return this.#runSteps((call) => this.#order.list((key) => read(call, key), keyOf))
  }

  #runSteps<T>(steps: (call: () => CallOptions) => Promise<T>): Promise<T> {
    return this.run(({ timeoutMs = this.#timeoutMs }) => {
      const endMs = this.#clock.monotonicMs() + timeoutMs
      return steps(() => this.#callOptions(Math.max(1, endMs - this.#clock.monotonicMs())))
    })
  }

  /** Handles the failure of a call that was made without `run`, because nobody waits for it. */
  report(error: RaftbaseError): void {
    this.#lastCallMs = this.#clock.monotonicMs()
    this.#onFailure(error, 0)
  }

  /** True during an outage. */
  get isOpen(): boolean {
    return this.#outage !== undefined
  }

  get #timeoutMs(): number {
    return this.#options.timeoutMs ?? ADAPTER_TIMEOUT_MS
  }

  /** The timeout is meant for outages, so the program's own backlog extends it. */
  #callOptions(timeoutMs: number): QueueOptions {
    return { timeoutMs, [SILENCE_MS]: this.#timeoutMs }
  }

  /** `leftMs` is what the failed call has left of its timeout. */
  #onFailure(error: RaftbaseError, leftMs: number): void {
    if (!isOutage(error) || isBacklog(error)) this.#reportFailure(error)
    else if (this.#outage === undefined) this.#confirming ??= this.#confirm(error, leftMs)
  }

  /** A write that is lost with the leader fails at once, and the election has yet to take place. */
  async #confirm(failure: RaftbaseError, leftMs: number): Promise<void> {
    this.#outage = await this.#probe(Math.max(leftMs, Math.min(CONFIRM_MS, this.#timeoutMs)))
    this.#confirming = undefined
    if (this.#outage === undefined) return this.#reportFailure(failure)
    this.#reportOutage(this.#outage)
    void this.#probeWhileCalled()
  }

  async #probeWhileCalled(): Promise<void> {
    for (;;) {
      const startMs = this.#clock.monotonicMs()
      this.#outage = await this.#probe(Math.max(PROBE_MS, this.#timeoutMs))
      if (this.#outage === undefined) return this.#reportRecovery()
      const nowMs = this.#clock.monotonicMs()
      if (nowMs - startMs < PROBE_MS_MIN || nowMs - this.#lastCallMs > IDLE_MS) break
    }
    // Nothing would notice the end of the outage now, so the next call has to try for itself.
    this.#outage = undefined
  }

  /** Returns the failure if the cluster is unavailable. The next call will meet any other error. */
  async #probe(timeoutMs: number): Promise<RaftbaseError | undefined> {
    try {
      await this.handle.whenOpen(timeoutMs, ({ kv }, call) =>
        kv.get(this.#options.prefix, inBackground(call)),
      )
      return undefined
    } catch (error) {
      return error instanceof RaftbaseError && isOutage(error) && !isBacklog(error)
        ? error
        : undefined
    }
  }

  #reportOutage(err: RaftbaseError): void {
    if (this.#isOutageReported) return
    this.#isOutageReported = true
    this.#log('adapterOutage', `the cluster is unavailable, so ${this.#options.consequence}`, err)
  }

  #reportRecovery(): void {
    if (!this.#isOutageReported) return
    this.#isOutageReported = false
    this.#log('recovery', 'the cluster is available again')
  }

  #reportFailure(err: RaftbaseError): void {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - (this.#reportedAtMs.get(err.code) ?? -Infinity) < REPORT_PERIOD_MS) return
    this.#reportedAtMs.set(err.code, nowMs)
    this.#log('adapterFailure', 'a call to the cluster failed', err)
  }

  #log(kind: WarningKind | 'recovery', message: string, err?: RaftbaseError): void {
    const { adapter, logger, isQuietOnClose = false } = this.#options
    if (isQuietOnClose && this.handle.isClosing && isOutage(err)) return
    try {
      if (kind === 'recovery') return logger?.info({ adapter }, message)
      if (logger !== undefined)
        return logger.warn({ code: WARNING_CODES[kind], adapter, err }, message)
    } catch {
      // The logger's error would end the program, so the warning below takes its place.
    }
    if (kind === 'recovery' || err === undefined) return
    warnProcess(kind, `${adapter}: ${message}`, `${err.code}: ${err.message}`)
  }
}

/** A program whose member was removed is about to be stopped, and other instances still serve. */
export function isOutage(error: unknown): boolean {
  return isTransient(error) || hasCode(error, 'MEMBER_REMOVED')
}

/** The call was not sent, so its outcome is known even if that of the probe is not. */
function refusal(cause: RaftbaseError): RaftbaseError {
  const code = cause.code === 'OUTCOME_UNKNOWN' ? 'TIMEOUT' : cause.code
  const message = `the call was not sent, because the cluster is unavailable: ${cause.message}`
  return new RaftbaseError(code, message, { details: cause.details, cause })
}
