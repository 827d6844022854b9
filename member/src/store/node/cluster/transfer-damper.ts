// Keeps leadership from circling when leading is what makes a member slow. If a slow leader recovers
// as soon as it has handed over, its successor expects to become as slow, and then keeps the lead.
// Each member also backs off between its own attempts. This module does no I/O.

import type { MemberId } from '../../../wire/raft-types.ts'

/** A predecessor that is still slow after this time was not slow because it led. */
const RECOVERY_MS = 12_000
/** A successor that becomes slow within this time has inherited the load. */
const INHERITANCE_MS = 60_000
/** A hold ends this long after the takeover, or after the inherited load was last felt. */
const HOLD_MS = 600_000
/** A successor that is this many times slower than its predecessor has a problem of its own. */
const WORSE_FACTOR = 4
const BACKOFF_MS = [15_000, 60_000, 240_000, 960_000, 3_600_000] as const
const BACKOFF_RESET_MS = 7_200_000

interface Hold {
  readonly predecessor: MemberId
  readonly majorityMs: number
  readonly sinceMs: number
  /** When the inherited load last made this member slow. */
  loadedAtMs?: number
}

export class TransferDamper {
  #hold: Hold | undefined
  #backoffStep = 0
  #attemptedAtMs = -Infinity

  /** Called when this member begins to lead, with a hold if its predecessor was slow. */
  onElected(hold: Hold | undefined): void {
    this.#hold = hold
  }

  /** Called regularly while this member leads. */
  observe(nowMs: number, seen: { isSlow: boolean; isFast: (peer: MemberId) => boolean }): void {
    const hold = this.#hold
    if (hold === undefined) return
    const ledMs = nowMs - hold.sinceMs
    if (seen.isSlow && (ledMs < INHERITANCE_MS || hold.loadedAtMs !== undefined)) {
      hold.loadedAtMs = nowMs
    }
    const hasHelped =
      ledMs >= RECOVERY_MS && hold.loadedAtMs === undefined && !seen.isFast(hold.predecessor)
    if (hasHelped || nowMs - (hold.loadedAtMs ?? hold.sinceMs) >= HOLD_MS) this.#hold = undefined
  }

  /** Returns true, and counts the attempt, if a leader that is this slow may hand over now. */
  maybeAttempt({ nowMs, majorityMs }: { nowMs: number; majorityMs: number }): boolean {
    if (this.#hold !== undefined && majorityMs < WORSE_FACTOR * this.#hold.majorityMs) return false
    const waitedMs = nowMs - this.#attemptedAtMs
    if (waitedMs < BACKOFF_MS[this.#backoffStep]!) return false
    const nextStep = Math.min(this.#backoffStep + 1, BACKOFF_MS.length - 1)
    this.#backoffStep = waitedMs >= BACKOFF_RESET_MS ? 0 : nextStep
    this.#attemptedAtMs = nowMs
    return true
  }
}
