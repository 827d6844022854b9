// Paces large work that comes in pieces. It runs for a few milliseconds at a time, lets other work
// on the event loop run in between, and stops when it is aborted.

import type { Clock, Timers } from '../../../../lib/clock.ts'

/** How long the pieces of one turn may take together. The last piece may run over. */
const HOLD_MS = 2
/** The same limit for work that has fallen behind. */
const BEHIND_HOLD_MS = 20

interface Pace {
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly timers: Timers
  /**
   * While this returns true, other work gets as much time as the paced work, because a request
   * needs several turns of the event loop.
   */
  readonly isBusy?: () => boolean
  /** While this holds, the work takes longer turns. */
  readonly isBehind?: () => boolean
}

/**
 * Yields what `pieces` yields. Making a piece counts as work, and so does the consumer's handling
 * of it. After HOLD_MS of work, the rest of the event loop gets a turn. Throws the signal's reason
 * once it is aborted.
 */
export async function* paced<Piece>(
  pieces: Iterable<Piece>,
  { signal, clock, timers, isBusy, isBehind }: Pace,
): AsyncGenerator<Piece, void, undefined> {
  let sinceMs = clock.monotonicMs()
  for (const piece of pieces) {
    signal.throwIfAborted()
    yield piece
    const holdMs = isBehind?.() === true ? BEHIND_HOLD_MS : HOLD_MS
    if (clock.monotonicMs() - sinceMs < holdMs) continue
    await new Promise<void>((resolve) => {
      if (isBusy?.() === true) timers.after(HOLD_MS, resolve)
      else timers.endOfTurn(resolve)
    })
    sinceMs = clock.monotonicMs()
  }
}
