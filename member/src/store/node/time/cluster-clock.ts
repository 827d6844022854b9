// Estimates the cluster time, which is the median of the members' wall clocks. Each peer's clock is
// kept as an offset to the local monotonic clock, so it survives the peer's death and a step of the
// local wall clock. History and key deadlines depend on this time. Elections, leases and
// linearizability never do.

import type { Clock } from '../../../../../lib/clock.ts'
import { LOG_EVENTS } from '../../../../../lib/telemetry/log-events.ts'
import type { Logger } from '../../../../../lib/telemetry/logger.ts'
import type { StateMachine } from '../../apply/state-machine.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import type { ClockReading, Transport } from '../../transport/transport.ts'

/** Clocks that differ by less agree, and the time stands still through a shorter step back. */
const TOLERANCE_MS = 1000
/** This is the end of the year 9999, the last time that RFC 3339 can express. */
const TIME_MS_MAX = 253_402_300_799_999

interface ClusterClockOptions {
  readonly id: MemberId
  readonly clock: Clock
  readonly transport: Pick<Transport, 'sendToNode'>
  readonly log: Pick<Logger, 'info' | 'warn'>
  readonly stateMachine: () => Pick<StateMachine, 'timeMs' | 'removed' | 'confState'>
  /** The time between two readings of a peer's clock. With 0, no peer is asked. */
  readonly intervalMs: number
  /** Called with how far the local clock is ahead of the cluster time. */
  readonly onSkew: (skewMs: number) => void
}

export class ClusterClock {
  readonly #options: ClusterClockOptions
  readonly #peers = new Set<MemberId>()
  readonly #offsets = new Map<MemberId, number>()
  /** The offset of the last undisputed median, here or at a peer. It breaks ties. */
  #agreedOffset: number | undefined
  #askedAtMs = 0
  #ownOffsetWhenAsked = 0
  #lastMs = 0
  #isSkewed = false

  constructor(options: ClusterClockOptions) {
    this.#options = options
  }

  /** Returns whole ms since 1970. `stampMs` is the last timestamp of the log. */
  nowMs(stampMs = this.#options.stateMachine().timeMs): number {
    const { clock } = this.#options
    const monotonicMs = clock.monotonicMs()
    const medianMs = toTime(monotonicMs + this.#median(clock.wallMs() - monotonicMs, stampMs))
    const floors = [this.#lastMs, stampMs].filter((ms) => ms - medianMs < TOLERANCE_MS)
    this.#lastMs = Math.max(medianMs, ...floors)
    return this.#lastMs
  }

  /** The response travels ahead of the peer's vote, so a new leader knows its voters' clocks. */
  onConnected(peer: MemberId): void {
    if (this.#options.intervalMs === 0) return
    this.#peers.add(peer)
    this.#send(peer, { asks: true, echo: 0 })
  }

  tick(monotonicMs: number): void {
    const { clock, intervalMs, stateMachine } = this.#options
    if (intervalMs === 0) return
    const own = clock.wallMs() - monotonicMs
    // A suspended machine looks like a step of its wall clock, and all its offsets are then stale.
    const hasStepped = Math.abs(own - this.#ownOffsetWhenAsked) >= TOLERANCE_MS
    if (!hasStepped && monotonicMs - this.#askedAtMs < intervalMs) return
    this.#askedAtMs = monotonicMs
    this.#ownOffsetWhenAsked = own
    for (const peer of this.#peers) {
      if (stateMachine().removed.has(peer)) {
        this.#peers.delete(peer)
        this.#offsets.delete(peer)
      } else this.#send(peer, { asks: true, echo: 0 })
    }
    if (!hasStepped) this.#report(own - this.#median(own, stateMachine().timeMs))
  }

  onReading(from: MemberId, reading: ClockReading): void {
    const { question, echo } = reading
    if (echo !== 0) this.#sample(from, reading)
    if (question === 0) return
    // The peer cannot respond to a request that arrives before its own connection is open.
    this.#send(from, { asks: echo === 0 && !this.#offsets.has(from), echo: question })
  }

  /**
   * The peer read its clock between request and response, which confines its offset to an interval.
   * The known offset moves only as far as that demands, so a delay or a pause cannot distort it.
   */
  #sample(from: MemberId, { echo, wallMs, agreedMs }: ClockReading): void {
    const { clock, stateMachine } = this.#options
    const [askedAtMs, monotonicMs] = [echo - 1, clock.monotonicMs()]
    if (askedAtMs > monotonicMs) return
    const own = clock.wallMs() - monotonicMs
    const known = this.#offsets.get(from) ?? own
    const offset = Math.min(wallMs - askedAtMs, Math.max(wallMs - monotonicMs, known))
    this.#peers.add(from)
    this.#offsets.set(from, offset)
    if (agreedMs !== 0) this.#agreedOffset ??= offset + agreedMs - wallMs
    this.#median(own, stateMachine().timeMs)
  }

  /** Returns the offset of the cluster time, and remembers it if it is undisputed. */
  #median(own: number, stampMs: number): number {
    const { id, stateMachine } = this.#options
    const { voters } = stateMachine().confState
    const firstVoter = voters[0] === id ? own : this.#offsets.get(voters[0]!)
    // A sole voter's clock is undisputed, so it also wins the tie once a learner is promoted.
    if (voters.length === 1 && firstVoter !== undefined) {
      this.#agreedOffset = firstVoter
      return firstVoter
    }
    if (this.#offsets.size === 0) return own
    const offsets = [own, ...this.#offsets.values()].toSorted((a, b) => a - b)
    const low = offsets[(offsets.length - 1) >> 1]!
    const high = offsets[offsets.length >> 1]!
    if (high - low < TOLERANCE_MS) {
      this.#agreedOffset = (low + high) / 2
      return this.#agreedOffset
    }
    if (this.#agreedOffset !== undefined) return this.#agreedOffset <= (low + high) / 2 ? low : high
    // The earlier clock wins unless the log refutes it: a correction forward leaves no ambiguity.
    return this.#options.clock.monotonicMs() + low > stampMs - TOLERANCE_MS ? low : high
  }

  #send(to: MemberId, { asks, echo }: { asks: boolean; echo: number }): void {
    const { clock, transport } = this.#options
    const monotonicMs = clock.monotonicMs()
    // A reading that cannot be sent is made up for by the next interval or connection.
    transport.sendToNode(to, {
      type: 'ClockReading',
      question: asks ? Math.floor(monotonicMs) + 1 : 0,
      echo,
      wallMs: toTime(clock.wallMs()),
      agreedMs: this.#agreedOffset === undefined ? 0 : toTime(monotonicMs + this.#agreedOffset),
    })
  }

  #report(skewMs: number): void {
    const { log, onSkew } = this.#options
    const aheadMs = Math.round(skewMs)
    onSkew(aheadMs)
    const isSkewed = Math.abs(aheadMs) >= (this.#isSkewed ? TOLERANCE_MS / 2 : TOLERANCE_MS)
    if (isSkewed === this.#isSkewed) return
    this.#isSkewed = isSkewed
    if (isSkewed) log.warn({ aheadMs }, LOG_EVENTS.clockSkew)
    else log.info({ aheadMs }, 'the clock agrees with the cluster time again')
  }
}

function toTime(ms: number): number {
  return Math.min(TIME_MS_MAX, Math.max(1, Math.round(ms)))
}
