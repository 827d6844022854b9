// Waits for the target of a leadership transfer to become the leader.

import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { MemberId, SoftState } from '../../../wire/raft-types.ts'

export class LeaderWatch {
  readonly #timers: Timers
  readonly #listeners = new Set<(leader: MemberId) => void>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  onSoftState({ leader }: SoftState): void {
    if (leader === undefined) return
    for (const listener of this.#listeners) listener(leader)
  }

  /**
   * Resolves once `target` leads. Rejects with NOT_LEADER if another member does, or with TIMEOUT.
   */
  waitForLeader(target: MemberId, { timeoutMs }: { readonly timeoutMs: number }): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = this.#timers.after(timeoutMs, () => {
        this.#listeners.delete(listener)
        reject(new RaftbaseError('TIMEOUT', 'the leadership transfer timed out'))
      })
      const listener = (leader: MemberId): void => {
        timer.cancel()
        this.#listeners.delete(listener)
        if (leader === target) return resolve()
        const details = { leader }
        reject(new RaftbaseError('NOT_LEADER', 'another member took over', { details }))
      }
      this.#listeners.add(listener)
    })
  }
}
