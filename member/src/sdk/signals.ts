// Helpers for cancellable waits. None of them leaves a listener on a long-lived signal.

import { pause } from '../../../lib/clock.ts'
import type { Times } from '../client/running-time.ts'

/** Node.js fires a timer with a longer delay at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1

/**
 * Aborts `target` when `source` aborts, and returns a function that ends the link. It also ends
 * when `target` aborts. Unlike `AbortSignal.any`, this does not rely on the garbage collector,
 * which must keep a combined signal for as long as it has a listener.
 */
export function abortWith(target: AbortController, source: AbortSignal | undefined): () => void {
  const forward = (): void => target.abort(source?.reason)
  const unlink = (): void => source?.removeEventListener('abort', forward)
  if (source?.aborted === true) forward()
  else if (!target.signal.aborted) {
    source?.addEventListener('abort', forward)
    target.signal.addEventListener('abort', unlink, { once: true })
  }
  return unlink
}

/** Settles as `promise` does, or rejects with the signal's reason as soon as it aborts. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason)
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort, { once: true })
    void promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort))
  })
}

/** Acts as `pause` for a delay of any length, and sets no timer if it is not positive. */
export async function longPause(
  { timers }: Times,
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  for (let leftMs = delayMs; leftMs > 0 && !signal.aborted; leftMs -= TIMER_MS_MAX) {
    await pause(timers, Math.min(leftMs, TIMER_MS_MAX), signal)
  }
}
