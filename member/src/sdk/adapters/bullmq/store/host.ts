// The cluster, settings and time that the parts of one backend share.

import { performance } from 'node:perf_hooks'
import timers from 'node:timers'
import {
  type Clock,
  systemClock,
  type TimerHandle,
  type Timers,
} from '../../../../../../lib/clock.ts'
import { type Prng, randomId, systemPrng } from '../../../../../../lib/prng.ts'
import type { Warn } from '../../../../client/warning-codes.ts'
import type { CallOptions, ErrorCode, Keys, RaftbaseError } from '../../../index.ts'
import { inBackground } from '../../../tracing/background.ts'
import { warner } from '../../../warnings.ts'
import type { AdapterLogger } from '../../adapter-options.ts'
import type { ClusterHandle } from '../../cluster-handle.ts'
import { type Layout, layoutOf } from './layout.ts'

// Programs test delayed jobs with fake timers, which must not stop the waits that Redis would do.
const { setTimeout, clearTimeout, setImmediate } = timers
const nextTick = process.nextTick.bind(process)
const monotonicMs = performance.now.bind(performance)

const TRANSIENT: ReadonlySet<ErrorCode | undefined> = new Set<ErrorCode>([
  'NO_LEADER',
  'NOT_READY',
  'OVERLOADED',
  'OUTCOME_UNKNOWN',
  'PEER_UNREACHABLE',
  'REVISION_COMPACTED',
  'SHUTTING_DOWN',
  'TIMEOUT',
])

/** A simulation replaces these. */
export interface Runtime {
  readonly clock: Clock
  readonly timers: Pick<Timers, 'after' | 'endOfTurn'>
  readonly prng: Prng
  readonly newId: () => string
}

interface HostOptions {
  readonly name: string
  readonly timeoutMs: number
  readonly logger: AdapterLogger | undefined
}

export class Host {
  readonly handle: ClusterHandle
  readonly layout: Layout
  readonly timeoutMs: number
  readonly call: CallOptions
  readonly clock: Clock
  readonly prng: Prng
  readonly newId: () => string
  readonly warn: Warn
  readonly #timers: Runtime['timers']

  constructor(
    handle: ClusterHandle,
    { name, timeoutMs, logger }: HostOptions,
    runtime = systemRuntime(),
  ) {
    this.handle = handle
    this.layout = layoutOf(name)
    this.timeoutMs = timeoutMs
    // The store's calls serve many requests at once, so they belong to the trace of none.
    this.call = inBackground({ timeoutMs })
    this.clock = runtime.clock
    this.prng = runtime.prng
    this.newId = runtime.newId
    this.warn = warner(logger)
    this.#timers = runtime.timers
  }

  get kv(): Keys {
    return this.handle.cluster.kv
  }

  /** Returns the sum of the program's pauses, which do not count toward a timeout. */
  pausedMs(): number {
    return this.handle.times.pauses?.pausedMs() ?? 0
  }

  /** Returns true if the same request may succeed later. */
  isTransient(error: unknown): boolean {
    if (this.handle.isClosing || !TRANSIENT.has(codeOf(error))) return false
    return (error as RaftbaseError).details['isLasting'] !== true
  }

  /** Reports a lasting failure of background work, which no caller would see. */
  report(work: string, error: unknown): void {
    if (this.handle.isClosing || this.isTransient(error)) return
    this.warn(
      `adapterFailure/${work} ${codeOf(error)}`,
      `raftbase/bullmq cannot ${work}: ${String(error)}`,
    )
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    return this.#timers.after(Math.min(Math.max(1, Math.ceil(delayMs)), 2 ** 31 - 1), callback)
  }

  endOfTurn(): Promise<void> {
    return new Promise((resolve) => this.#timers.endOfTurn(resolve))
  }

  /** Resolves after the delay, when the signal aborts, or when the owner of `waiters` calls them. */
  pause(delayMs: number, signal?: AbortSignal, waiters?: Set<() => void>): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel()
        waiters?.delete(end)
        signal?.removeEventListener('abort', end)
        resolve()
      }
      const timer = this.after(delayMs, end)
      waiters?.add(end)
      if (signal?.aborted === true) end()
      else signal?.addEventListener('abort', end)
    })
  }
}

/** This tests the shape, because the cluster may come from another copy of the package. */
export function codeOf(error: unknown): ErrorCode | undefined {
  return (error as Partial<RaftbaseError> | undefined)?.code
}

export function endOfMicrotasks(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve))
}

function systemRuntime(): Runtime {
  return {
    clock: { ...systemClock, monotonicMs },
    timers: {
      after(delayMs, callback) {
        const timer = setTimeout(callback, delayMs)
        return { cancel: () => clearTimeout(timer) }
      },
      endOfTurn: (callback) => void setImmediate(callback),
    },
    prng: systemPrng(),
    newId: randomId,
  }
}
