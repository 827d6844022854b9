// A cluster that delivers messages after a random delay and in any order, for testing the core's
// time bounds.

import { SeededPrng } from '../../../../lib/prng.ts'
import type { PeerMessage } from '../../../../member/src/wire/raft-message.ts'
import { Cluster } from './cluster.ts'
import type { ClusterOptions } from './cluster.ts'

export interface TimedOptions extends ClusterOptions {
  readonly seed: number
  /** Ticks from sending to delivery: uniform in [0, delayTicks]. */
  readonly delayTicks: number
}

/** The election timeout in ticks. As on a real member, a tick is 10 ms and a heartbeat 10 ticks. */
export const ELECTION_TICKS = 100

export class TimedCluster {
  readonly cluster: Cluster
  /** How often a member became leader. */
  elections = 0
  now = 0
  readonly #prng: SeededPrng
  readonly #delayTicks: number
  #inFlight: { readonly at: number; readonly message: PeerMessage }[] = []

  constructor(options: TimedOptions) {
    this.#prng = new SeededPrng(options.seed + 1_000_000)
    this.#delayTicks = options.delayTicks
    this.cluster = new Cluster({
      ...options,
      config: {
        electionTicks: ELECTION_TICKS,
        electionJitterTicks: ELECTION_TICKS / 2,
        heartbeatTicks: ELECTION_TICKS / 10,
      },
      onReady: (_, ready) => {
        for (const event of ready.trace) {
          if (event.type === 'roleChanged' && event.to === 'leader') this.elections++
        }
      },
    })
  }

  run(ticks: number): void {
    for (let i = 0; i < ticks; i++) this.#tick()
  }

  /** Runs until `condition` holds; returns the ticks it took, throws after `ticksMax`. */
  runUntil(condition: () => boolean, ticksMax = 100 * ELECTION_TICKS): number {
    const start = this.now
    while (!condition()) {
      if (this.now - start >= ticksMax) throw new Error(`not after ${ticksMax} ticks`)
      this.#tick()
    }
    return this.now - start
  }

  /** True if a majority follows the leader, so that it can commit. */
  get hasLeader(): boolean {
    const { leader, running, members } = this.cluster
    if (leader === undefined) return false
    const followers = running.filter(({ node }) => node.status().leader === leader.id)
    return followers.length * 2 > members.size
  }

  #tick(): void {
    this.now++
    for (const { number } of this.cluster.running) this.cluster.tick(number)
    this.#collect()
    // A response may arrive within the same tick.
    for (;;) {
      const due = this.#inFlight.filter(({ at }) => at <= this.now)
      if (due.length === 0) return
      this.#inFlight = this.#inFlight.filter(({ at }) => at > this.now)
      while (due.length > 0) {
        const [{ message }] = due.splice(this.#prng.next(due.length), 1) as [(typeof due)[0]]
        this.cluster.deliver(message)
      }
      this.#collect()
    }
  }

  #collect(): void {
    for (const message of this.cluster.network.splice(0)) {
      this.#inFlight.push({ at: this.now + this.#prng.next(this.#delayTicks + 1), message })
    }
  }
}
