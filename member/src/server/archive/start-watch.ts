// Lists an archive for decide-start.ts, and measures its silence without comparing two clocks.

import { hash } from 'node:crypto'
import type { Clock } from '../../../../lib/clock.ts'
import { BackupFailure } from '../backup/failure.ts'
import { decideStart, type StartDecision, type StartFacts } from './decide-start.ts'
import type { ArchiveStore, ListedFile } from './ports.ts'

/** A caller that has to wait looks again after this time. */
export const LOOK_MS = 2000

export class StartWatch {
  readonly #store: ArchiveStore
  readonly #clock: Clock
  #seen: { readonly digest: string; readonly atMs: number } | undefined

  constructor({ store, clock }: { readonly store: ArchiveStore; readonly clock: Clock }) {
    this.#store = store
    this.#clock = clock
  }

  async look(policy: Pick<StartFacts, 'mayCreate' | 'isConfirmed'>): Promise<StartDecision> {
    const clock = this.#clock
    const [askedAtMs, nowMs] = [clock.monotonicMs(), clock.wallMs()]
    try {
      const listing = await this.#store.list('')
      const digest = digestOf(listing)
      if (digest !== this.#seen?.digest) this.#seen = { digest, atMs: clock.monotonicMs() }
      return decideStart({ ...policy, listing, nowMs, unchangedMs: askedAtMs - this.#seen.atMs })
    } catch (error) {
      if (!(error instanceof BackupFailure)) throw error
      // An outage of the storage silences a running cluster too.
      this.#seen = undefined
      return decideStart({ ...policy, listing: error, nowMs, unchangedMs: 0 })
    }
  }

  /** Rejects if the archive differs from the last look, except in files that name this cluster. */
  async mustBeUnchanged(clusterId: string): Promise<void> {
    const others = (await this.#store.list('')).filter(({ name }) => !name.includes(clusterId))
    if (digestOf(others) === this.#seen?.digest) return
    const remedy = 'stop the cluster that writes to it'
    throw new BackupFailure('INTERRUPTED', 'the archive is still being written', { remedy })
  }
}

function digestOf(listing: readonly ListedFile[]): string {
  return hash('sha256', listing.map(({ name }) => name).join())
}
