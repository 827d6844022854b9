// Elects the one operator process that acts: the one named in the Lease. It uses only this
// process's monotonic clock, never a timestamp that another wrote. A Lease is stale once it has not
// been seen to change for its duration. This process leads while less than the renew deadline has
// passed since it sent its last successful renewal. The renew deadline is shorter than the Lease
// duration, which keeps two processes from acting at once, despite any pause, delay or partition.

import { invariant } from '../../../lib/assert.ts'
import { type Clock, pause, type Timers } from '../../../lib/clock.ts'
import type { Logger } from '../../../lib/telemetry/logger.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { LEASES } from '../api/resource-types.ts'
import { CallTimeout } from '../call-timeout.ts'
import { isKubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'
import { microTime } from '../kube/micro-time.ts'
import { leaseObject, type LeaseRecord, readLease } from './lease-record.ts'

export interface ElectionTimes {
  /** A Lease that was not renewed for this long may be taken. */
  readonly leaseMs: number
  /** A leader that could not renew for this long stops acting. */
  readonly renewDeadlineMs: number
  /** The interval between renewals, and between reads of a Lease that another process holds. */
  readonly retryMs: number
}

/** These are client-go's defaults. The API server rounds durations to seconds. */
export const ELECTION_TIMES: ElectionTimes = {
  leaseMs: 15_000,
  renewDeadlineMs: 10_000,
  retryMs: 2000,
}

const REQUEST_MS_MAX = 5000
const RELEASE_MS_MAX = 3000

interface LeaderElectionOptions {
  readonly api: KubeApi
  readonly namespace: string
  readonly name: string
  /** Unique to this process, and different after a restart. */
  readonly identity: string
  readonly clock: Clock
  readonly timers: Timers
  readonly log: Logger
  readonly times?: ElectionTimes | undefined
}

/** The last observed Lease, and since when it is known to have been unchanged. */
interface Observed {
  readonly object: KubeObject
  readonly record: LeaseRecord
  readonly sinceMs: number
}

export class LeaderElection {
  readonly #options: LeaderElectionOptions
  readonly #times: ElectionTimes
  #observed: Observed | undefined
  /** When the last read of the Lease was sent. */
  #readAtMs: number | undefined
  /**
   * When the last successful renewal was sent. Undefined if this process does not hold the Lease.
   */
  #renewedAtMs: number | undefined
  #isReleased = false
  #failureCode = ''
  /**
   * Undefined while the loop is not running: before the first attempt, and after the Lease was
   * released.
   */
  #roundAtMs: number | undefined

  constructor(options: LeaderElectionOptions) {
    this.#options = options
    this.#times = options.times ?? ELECTION_TIMES
    const { leaseMs, renewDeadlineMs, retryMs } = this.#times
    invariant(
      leaseMs > renewDeadlineMs + retryMs && renewDeadlineMs > retryMs,
      'a Lease would end before its holder stops acting',
      { ...this.#times },
    )
  }

  /**
   * True if this process may act right now. Check it before each action, because it becomes false
   * through time alone.
   */
  isLeader(): boolean {
    if (this.#renewedAtMs === undefined || this.#isReleased) return false
    return this.#nowMs() - this.#renewedAtMs < this.#times.renewDeadlineMs
  }

  /** The last known holder of the Lease, or the empty string if it is free. */
  get holder(): string {
    return this.#observed?.record.holder ?? ''
  }

  /**
   * The time since the election loop last iterated, since a hung loop cannot renew. It is 0 while
   * the loop is not running.
   */
  get roundAgeMs(): number {
    return this.#roundAtMs === undefined ? 0 : this.#nowMs() - this.#roundAtMs
  }

  /** Resolves once this process leads, or when `signal` is aborted (false). */
  async acquire(signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted) {
      if (await this.#round(signal)) return true
      await pause(this.#options.timers, this.#untilNextReadMs(), signal)
    }
    return false
  }

  /** Renews until leadership is lost (`lost`) or `signal` is aborted (`stopped`). Never takes the Lease again. */
  async hold(signal: AbortSignal): Promise<'lost' | 'stopped'> {
    let isRenewed = true
    for (;;) {
      // Retry sooner after a failure, because the last attempts before the deadline matter most.
      const { retryMs } = this.#times
      await pause(this.#options.timers, isRenewed ? retryMs : retryMs / 2, signal)
      if (signal.aborted) return 'stopped'
      // A process that was paused finds out here that its time is over, even if the Lease has not
      // been taken.
      if (!this.isLeader()) return this.#lose('renew deadline has passed')
      isRenewed = await this.#round(signal)
      // The Lease may have been released meanwhile, which does not count as losing it.
      if (signal.aborted) return 'stopped'
      if (isRenewed) continue
      if (!this.isLeader()) return this.#lose('renew deadline has passed')
      const isTaken = this.holder !== '' && this.holder !== this.#options.identity
      if (isTaken) return this.#lose('taken by another')
    }
  }

  /**
   * Releases the Lease, so that another process need not wait for it to expire. Call this once all
   * work has stopped.
   */
  async release(): Promise<void> {
    const observed = this.#observed
    const isHeld = this.isLeader() && observed?.record.holder === this.#options.identity
    this.#isReleased = true
    this.#roundAtMs = undefined
    if (!isHeld || observed === undefined) return
    const { api, timers, log } = this.#options
    const timeout = new CallTimeout({ timers, timeoutMs: RELEASE_MS_MAX })
    const request = { signal: timeout.signal, priority: 'lease' } as const
    const give = async ({ record, object }: typeof observed): Promise<void> => {
      const free = { ...record, holder: '', durationSeconds: 1 }
      await api.replace(LEASES, this.#lease(free, object), request)
    }
    try {
      try {
        await give(observed)
      } catch (error) {
        if (!isKubeError(error, 'conflict')) throw error
        // A renewal may have succeeded after its request was abandoned.
        this.#recordRead(await this.#read(request))
        const current = this.#observed
        if (current === undefined || current.record.holder !== this.#options.identity) throw error
        await give(current)
      }
      log.info('leadership released')
    } catch (err) {
      log.warn({ err }, 'leadership could not be released and will expire')
    } finally {
      timeout.cancel()
    }
  }

  /**
   * Reads the Lease, and tries once to write it if it is free or held by this process. Returns true
   * if this process holds it now.
   */
  async #round(signal: AbortSignal): Promise<boolean> {
    this.#roundAtMs = this.#nowMs()
    const timeoutMs = this.#requestMs()
    try {
      const isHeld = await this.#tryHold({ signal, timeoutMs, priority: 'lease' })
      this.#failureCode = ''
      return isHeld
    } catch (error) {
      if (signal.aborted) return false
      const code = isKubeError(error) ? error.code : 'unknown'
      // Losing a race to another process is not a failure. The next read shows the winner.
      const isRace = code === 'conflict' || code === 'alreadyExists'
      if (!isRace && code !== this.#failureCode) {
        this.#options.log.warn({ err: error }, 'lease cannot be read or written')
      }
      this.#failureCode = isRace ? '' : code
      return false
    }
  }

  async #tryHold(request: {
    readonly signal: AbortSignal
    readonly timeoutMs: number
    readonly priority: 'lease'
  }): Promise<boolean> {
    const { api, namespace, name, identity, log } = this.#options
    // The response to a leader's last write is current unless another writer interfered, which
    // causes a conflict.
    const isRenewal = this.#renewedAtMs !== undefined && this.holder === identity
    if (!isRenewal) this.#recordRead(await this.#read(request))
    const observed = this.#observed
    const sentAtMs = this.#nowMs()
    if (observed === undefined) {
      const record = this.#ownRecord(undefined)
      const object = await api.create(LEASES, this.#lease(record, undefined), request)
      this.#note(object, sentAtMs)
    } else {
      if (!this.#mayTake(observed)) return false
      const lease = this.#lease(this.#ownRecord(observed.record), observed.object)
      try {
        this.#note(await api.replace(LEASES, lease, request), sentAtMs)
      } catch (error) {
        if (isKubeError(error, 'conflict', 'notFound')) this.#recordRead(await this.#read(request))
        throw error
      }
    }
    if (this.#renewedAtMs === undefined) log.info({ namespace, lease: name, identity }, 'leading')
    this.#renewedAtMs = sentAtMs
    return true
  }

  async #read(request: { readonly signal: AbortSignal }): Promise<LeaseRead> {
    const { api, namespace, name } = this.#options
    const sentAtMs = this.#nowMs()
    return { object: await api.get(LEASES, { namespace, name }, request), sentAtMs }
  }

  /**
   * Records the current Lease. If it has changed, it did so after the previous read was sent, so
   * its age counts from then. A longer gap than the usual interval proves nothing, and is not
   * counted.
   */
  #recordRead({ object, sentAtMs }: LeaseRead): void {
    const previousReadMs = this.#readAtMs
    this.#readAtMs = sentAtMs
    if (object === undefined) {
      this.#observed = undefined
      return
    }
    if (object.metadata.resourceVersion === this.#observed?.object.metadata.resourceVersion) return
    const nowMs = this.#nowMs()
    const earliestMs = nowMs - this.#times.retryMs
    this.#note(object, previousReadMs === undefined ? nowMs : Math.max(previousReadMs, earliestMs))
  }

  #note(object: KubeObject, sinceMs: number): void {
    const record = readLease(object)
    if (record.holder !== this.holder && record.holder !== this.#options.identity) {
      this.#options.log.info({ holder: record.holder }, 'lease has another holder')
    }
    this.#observed = { object, record, sinceMs }
  }

  #mayTake({ record, sinceMs }: Observed): boolean {
    if (record.holder === '' || record.holder === this.#options.identity) return true
    return this.#nowMs() >= sinceMs + this.#staleAfterMs(record)
  }

  /** The holder's declared duration applies if it is longer than this process's own. */
  #staleAfterMs({ durationSeconds }: LeaseRecord): number {
    return Math.max(this.#times.leaseMs, durationSeconds * 1000)
  }

  #untilNextReadMs(): number {
    const observed = this.#observed
    if (observed === undefined || observed.record.holder === '') return this.#times.retryMs
    const staleInMs = observed.sinceMs + this.#staleAfterMs(observed.record) - this.#nowMs()
    return Math.max(1, Math.min(this.#times.retryMs, staleInMs > 0 ? staleInMs : Infinity))
  }

  /** A renewal must fail early enough for another attempt before the deadline. */
  #requestMs(): number {
    if (this.#renewedAtMs === undefined) return REQUEST_MS_MAX
    const leftMs = this.#renewedAtMs + this.#times.renewDeadlineMs - this.#nowMs()
    return Math.max(1, Math.min(REQUEST_MS_MAX, leftMs))
  }

  #ownRecord(before: LeaseRecord | undefined): LeaseRecord {
    const { identity, clock } = this.#options
    const isOurs = before?.holder === identity
    const transitions = before === undefined ? 0 : before.transitions + (isOurs ? 0 : 1)
    const acquireTime = isOurs ? before.acquireTime : microTime(clock.wallMs())
    const durationSeconds = Math.ceil(this.#times.leaseMs / 1000)
    return { holder: identity, durationSeconds, transitions, acquireTime }
  }

  #lease(record: LeaseRecord, current: KubeObject | undefined): KubeObject {
    const { namespace, name, clock } = this.#options
    const renewTime = microTime(clock.wallMs())
    return leaseObject({ namespace, name, record, renewTime, current })
  }

  #lose(reason: string): 'lost' {
    const { log } = this.#options
    log.error({ reason, holder: this.holder }, 'leadership lost')
    this.#renewedAtMs = undefined
    return 'lost'
  }

  #nowMs(): number {
    return this.#options.clock.monotonicMs()
  }
}

/** The result of reading the Lease, with the time at which the request was sent. */
interface LeaseRead {
  readonly object: KubeObject | undefined
  readonly sentAtMs: number
}
