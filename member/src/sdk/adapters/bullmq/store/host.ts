// The cluster, settings and time that the parts of one backend share.

import timers from 'node:timers'
import { systemClock, type TimerHandle } from '../../../../../../lib/clock.ts'
import type { CallOptions, ErrorCode, Keys, RaftbaseError } from '../../../index.ts'
import { type Warn, warner } from '../../../warnings.ts'
import type { AdapterLogger } from '../../adapter-options.ts'
import type { ClusterHandle } from '../../cluster-handle.ts'
import { type Layout, layoutOf } from './layout.ts'

// Programs test delayed jobs with fake timers, which must not stop the waits that Redis would do.
const { setTimeout, clearTimeout, setImmediate } = timers
const nextTick = process.nextTick.bind(process)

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

export class Host {
  readonly handle: ClusterHandle
  readonly layout: Layout
  readonly timeoutMs: number
  readonly call: CallOptions
  readonly clock = systemClock
  readonly #warn: Warn

  constructor(
    handle: ClusterHandle,
    {
      name,
      timeoutMs,
      logger,
    }: { name: string; timeoutMs: number; logger: AdapterLogger | undefined },
  ) {
    this.handle = handle
    this.layout = layoutOf(name)
    this.timeoutMs = timeoutMs
    this.call = { timeoutMs }
    this.#warn = warner(logger)
  }

  get kv(): Keys {
    return this.handle.cluster.kv
  }

  /** Returns true if the same request may succeed later. */
  isTransient(error: unknown): boolean {
    if (this.handle.isClosing || !TRANSIENT.has(codeOf(error))) return false
    return (error as RaftbaseError).details['isLasting'] !== true
  }

  /** Reports a lasting failure of background work, which no caller would see. */
  report(work: string, error: unknown): void {
    if (this.handle.isClosing || this.isTransient(error)) return
    this.#warn(`${work} ${codeOf(error)}`, `raftbase/bullmq cannot ${work}: ${String(error)}`)
  }
}

/** This tests the shape, because the cluster may come from another copy of the package. */
export function codeOf(error: unknown): ErrorCode | undefined {
  return (error as Partial<RaftbaseError> | undefined)?.code
}

export function after(delayMs: number, callback: () => void): TimerHandle {
  const timer = setTimeout(callback, Math.min(Math.max(1, Math.ceil(delayMs)), 2 ** 31 - 1))
  return { cancel: () => clearTimeout(timer) }
}

export function endOfMicrotasks(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve))
}

export function endOfTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** Resolves after the delay, when the signal aborts, or when the owner of `waiters` calls them. */
export function pause(
  delayMs: number,
  signal?: AbortSignal,
  waiters?: Set<() => void>,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel()
      waiters?.delete(end)
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = after(delayMs, end)
    waiters?.add(end)
    if (signal?.aborted === true) end()
    else signal?.addEventListener('abort', end)
  })
}
