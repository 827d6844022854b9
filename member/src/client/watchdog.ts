// Measures for how long the member at one connection has not responded, and probes it while calls
// are waiting. Any byte from the member counts as a response, so a slow call is no silence.
//
// Time is counted in ticks. A blocked event loop runs one tick however long it was blocked, and
// reads its sockets before the next, so the program's own pauses never count against the member.

import type { TimerHandle, Timers } from '../../../lib/clock.ts'

export const TICK_MS = 40
/** A member is probed after this many ticks without a byte from it. */
const QUIET_TICKS = 2
/** The connection is closed if nothing arrives for this long during its handshake or a ping. */
const DEAD_TICKS = 2000 / TICK_MS

export interface WatchedConnection {
  readonly receivedBytes: number
  /** True if a call or a stream is open. */
  readonly isBusy: boolean
  /** Sends a request that a running member answers at once. Returns false if it cannot. */
  probe(): boolean
  close(): void
}

export class Watchdog {
  readonly #connection: WatchedConnection
  readonly #timers: Timers
  readonly #onTick: () => void
  #ticker: TimerHandle | undefined
  #receivedBytes = 0
  #quietTicks = 0
  /** The ticks since a probe after which nothing has arrived, or undefined if there is none. */
  #silentTicks: number | undefined
  /** For how long the outstanding handshake or ping has waited without a byte arriving. */
  #pingTicks: number | undefined

  constructor(connection: WatchedConnection, timers: Timers, onTick: () => void) {
    this.#connection = connection
    this.#timers = timers
    this.#onTick = onTick
  }

  /** For how many ticks the member has owed a response and sent nothing. */
  get silentTicks(): number {
    if (this.#silentTicks !== undefined) this.#listen()
    return this.#silentTicks ?? 0
  }

  /** True if the member has sent something since the last probe or ping. */
  get isHeard(): boolean {
    this.#listen()
    return this.#silentTicks === undefined
  }

  /** True if the member has not been heard for a whole tick, so it may have stopped unnoticed. */
  get isQuiet(): boolean {
    return this.#quietTicks > 0 && !this.#listen()
  }

  get isPingOutstanding(): boolean {
    return this.#pingTicks !== undefined
  }

  /** Starts the ticks. They stop when the connection is idle. */
  wake(): void {
    this.#ticker ??= this.#timers.every(TICK_MS, () => this.#tick())
  }

  /** Returns false if the member cannot be probed now. */
  probe(): boolean {
    this.#listen()
    if (!this.#connection.probe()) return false
    this.#silentTicks ??= 0
    return true
  }

  /** Records the start of the handshake or of a ping. */
  pingSent(): void {
    this.#listen()
    this.#silentTicks ??= 0
    this.#pingTicks = 0
    this.wake()
  }

  pingAnswered(): void {
    this.#pingTicks = undefined
  }

  stop(): void {
    this.#ticker?.cancel()
    this.#ticker = undefined
  }

  #tick(): void {
    if (!this.#listen()) {
      this.#quietTicks++
      if (this.#silentTicks !== undefined) this.#silentTicks++
    }
    if (this.#pingTicks !== undefined && ++this.#pingTicks >= DEAD_TICKS) {
      this.#connection.close()
      return
    }
    if (this.#silentTicks === undefined && this.#quietTicks > 0) {
      if (!this.#connection.isBusy && this.#pingTicks === undefined) this.stop()
      else if (this.#quietTicks >= QUIET_TICKS) this.probe()
    }
    this.#onTick()
  }

  /** Returns true if bytes have arrived since the last look. */
  #listen(): boolean {
    const { receivedBytes } = this.#connection
    if (receivedBytes === this.#receivedBytes) return false
    this.#receivedBytes = receivedBytes
    this.#quietTicks = 0
    this.#silentTicks = undefined
    // On a slow link, the response to a ping waits behind the data.
    if (this.#pingTicks !== undefined) this.#pingTicks = 0
    return true
  }
}
