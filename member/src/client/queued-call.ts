// A call in a program's queue. Only the queue changes it.

import { invariant } from '../../../lib/assert.ts'
import type { TimerHandle } from '../../../lib/clock.ts'
import type { CallOptions } from './channel.ts'
import type { Place } from './key-order.ts'
import type { Outgoing } from './sender.ts'

/**
 * A call is 'held' by the write gate, then 'waiting' for earlier calls or for room, and then 'sent'.
 * It waits again only if it was certainly not applied. It may end in any state.
 */
type CallState = 'held' | 'waiting' | 'sent' | 'ended'

/** How a call travels next: in any batch, in a batch of its own, by its method, or by its fallback. */
export type Route = 'batch' | 'ownBatch' | 'single' | 'fallback'

export interface QueuedCall extends Outgoing {
  state: CallState
  route: Route
  readonly serial: number
  /** The epoch of a write, which tells whether `close` waits for it. */
  readonly epoch: number | undefined
  readonly fallback: ((options: CallOptions) => Promise<unknown>) | undefined
  readonly resolve: (result: never) => void
  readonly reject: (error: unknown) => void
  /** This is set once, right after the call is created. */
  place: Place<QueuedCall>
  /** The call's timeout ends no sooner than this long after the cluster's latest answer. */
  readonly silenceMs: number
  madeAtMs: number
  /** The whole milliseconds that the call has spent in the queue, and on the way. */
  queuedMs: number
  sentMs: number
  sendCount: number
  timeoutAtMs: number
  /** Invariant: only a waiting call has a timer. The member keeps the timeout of a sent one. */
  timer: TimerHandle | undefined
  onAbort: (() => void) | undefined
}

export function moveTo(call: QueuedCall, state: Exclude<CallState, 'held'>): void {
  const from = call.state
  const isAllowed = state === 'sent' ? from === 'waiting' : from !== 'ended' && from !== state
  if (!isAllowed) invariant(false, 'a call skips or repeats a state', { from, state })
  call.state = state
  call.timer?.cancel()
  call.timer = undefined
}

export function isRead({ method }: Outgoing): boolean {
  return method.isRead === true
}

export function isOpen({ state }: QueuedCall): boolean {
  return state !== 'ended'
}

/** Returns true if an earlier call that conflicts with this one has not ended. */
export function isBlocked({ place }: QueuedCall): boolean {
  return place.blockedCount > 0
}

/** Returns the first key or prefix that the call writes, or else reads. */
export function keyOf({ place }: QueuedCall): string {
  return place.spans[0]?.name ?? ''
}
