// The rows of a long response cost nothing while the store holds them too. After a compaction the
// response may be all that keeps them in memory, so the budget is charged while its client stalls.

import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import type { Account } from '../../net/budget/account.ts'

const CHECK_MS = 1000

interface PinnedRowsOptions {
  readonly account: Account
  readonly stateMachine: {
    readonly store: { readonly compactRevision: number; readonly trimmed?: object }
  }
  readonly timers: Timers
  readonly bytes: number
}

export class PinnedRows {
  readonly #account: Account
  readonly #timer: TimerHandle
  #chargedBytes = 0
  #hasProgressed = true

  constructor({ account, stateMachine, timers, bytes }: PinnedRowsOptions) {
    const { compactRevision, trimmed } = stateMachine.store
    this.#account = account
    this.#timer = timers.every(CHECK_MS, () => {
      const { store } = stateMachine
      const isCompacted = store.compactRevision !== compactRevision || store.trimmed !== trimmed
      this.#charge(isCompacted && !this.#hasProgressed ? bytes : 0)
      this.#hasProgressed = false
    })
  }

  progressed(): void {
    this.#hasProgressed = true
  }

  close(): void {
    this.#timer.cancel()
    this.#charge(0)
  }

  #charge(bytes: number): void {
    this.#account.release(this.#chargedBytes)
    this.#account.reserve(bytes)
    this.#chargedBytes = bytes
  }
}
