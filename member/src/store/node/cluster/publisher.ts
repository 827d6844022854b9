// Publishes this member's name, URLs and version through the log whenever the cluster's record of
// them differs. It retries until they are recorded, one attempt at a time. Peer URLs are published
// only once per start, because later membership changes take precedence.

import type { TimerHandle, Timers } from '../../../../../lib/clock.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { MemberRecord } from '../../apply/state-machine.ts'

/**
 * The delay between attempts. It is long enough to cause no load, and short enough that a lost
 * attempt goes unnoticed.
 */
const RETRY_MS = 1000

interface PublisherOptions {
  /** If the record has no peer URLs, the cluster keeps the ones that it has. */
  readonly record: MemberRecord
  /** Returns the state machine's current record of this member. */
  readonly recorded: () => MemberRecord | undefined
  /** A recovered cluster needs one request to fix its lineage, even if the record is up to date. */
  readonly lacksLineage?: () => boolean
  readonly propose: (request: { type: 'memberAttributes' } & MemberRecord) => Promise<unknown>
  readonly timers: Timers
  readonly log: Logger
}

export class Publisher {
  readonly #options: PublisherOptions
  #busy = false
  #stopped = false
  #retry: TimerHandle | undefined
  #seen: MemberRecord | undefined
  #werePeerUrlsRecorded = false

  constructor(options: PublisherOptions) {
    this.#options = options
  }

  /** Called when there is a leader. Publishes if needed. */
  wake(): void {
    if (this.#busy || this.#stopped || this.#isRecorded()) return
    this.#busy = true
    this.#retry?.cancel()
    void this.#publish()
  }

  /**
   * Called after entries have been applied. Publishes if they made the record differ. After a
   * restart, the state may look right at first and then replay what an earlier process published
   * last.
   */
  applied(): void {
    const recorded = this.#options.recorded()
    if (recorded === this.#seen) return
    this.#seen = recorded
    this.wake()
  }

  stop(): void {
    this.#stopped = true
    this.#retry?.cancel()
  }

  async #publish(): Promise<void> {
    const { record, propose, log, timers } = this.#options
    try {
      const peerUrls = this.#werePeerUrlsRecorded ? [] : record.peerUrls
      await propose({ type: 'memberAttributes', ...record, peerUrls })
      log.info(
        { clientUrls: record.clientUrls, apiUrls: record.apiUrls },
        'published local member to cluster through raft',
      )
    } catch (err) {
      log.debug({ err }, 'local member not published yet')
    }
    this.#busy = false
    if (!this.#stopped && !this.#isRecorded())
      this.#retry = timers.after(RETRY_MS, () => this.wake())
  }

  #isRecorded(): boolean {
    const { record } = this.#options
    const recorded = this.#options.recorded()
    if (recorded === undefined || this.#options.lacksLineage?.() === true) return false
    const areSame = recorded.peerUrls.join(' ') === record.peerUrls.join(' ')
    this.#werePeerUrlsRecorded ||= areSame || record.peerUrls.length === 0
    return this.#werePeerUrlsRecorded && describe(recorded) === describe(record)
  }
}

/** Serializes every attribute except the peer URLs. */
function describe(record: MemberRecord): string {
  const { id, name, clientUrls, apiUrls, version, level } = record
  return JSON.stringify([id, name, clientUrls, apiUrls, version, level])
}
