// The keepalive pings of one connection, in both directions: when a silent client is pinged and
// disconnected, and when a client pings too often. It uses the socket's byte counts, so it adds no
// cost to calls and works alike for both HTTP/2 implementations.

import type { PingTimes } from '../../config/grpc-config.ts'

/** A socket has these counts, but an in-memory stream does not. */
export interface ByteCounts {
  readonly bytesRead?: number
  readonly bytesWritten?: number
}

const PING_FRAME_BYTES = 17
/** The number of pings that may arrive too early, as in gRPC for Go. */
const EARLY_PINGS_MAX = 2
/** The limit on pings between two checks, whatever the configured spacing. */
const FLOOD_PINGS_MAX = 1000

export class Pings {
  readonly #socket: ByteCounts
  readonly #times: PingTimes
  #readBytes = 0
  #silentMs = 0
  /** The time since the member's ping, or undefined if none is outstanding. */
  #waitedMs: number | undefined
  /** The bytes written for pings and their acknowledgements, and all other bytes written. */
  #pingBytes = 0
  #otherBytes = 0
  #pingedAtMs = Number.NEGATIVE_INFINITY
  #earlyCount = 0
  #floodCount = 0

  constructor(socket: ByteCounts, times: PingTimes) {
    this.#socket = socket
    this.#times = times
  }

  /**
   * Returns the action that is due. It counts ticks rather than clock time, so that a pause of the
   * member does not count as the client's silence.
   */
  tick(tickMs: number): 'ping' | 'cut' | undefined {
    const { bytesRead = 0 } = this.#socket
    if (bytesRead !== this.#readBytes) {
      this.#readBytes = bytesRead
      this.#silentMs = 0
      this.#waitedMs = undefined
      return undefined
    }
    if (this.#waitedMs !== undefined) {
      this.#waitedMs += tickMs
      return this.#waitedMs >= this.#times.timeoutMs ? 'cut' : undefined
    }
    this.#silentMs += tickMs
    if (this.#silentMs < this.#times.intervalMs) return undefined
    this.#waitedMs = 0
    this.#pingBytes += PING_FRAME_BYTES
    return 'ping'
  }

  /** Restarts the count that detects a flood. */
  check(): void {
    this.#floodCount = 0
  }

  /** Records a ping from the client. Returns true if the client has sent too many. */
  pinged(nowMs: number): boolean {
    const otherBytes = (this.#socket.bytesWritten ?? 0) - this.#pingBytes
    const isEarly = nowMs - this.#pingedAtMs < this.#times.spacingMs
    this.#pingBytes += PING_FRAME_BYTES
    this.#pingedAtMs = nowMs
    // Go clients ping whenever data arrives, to estimate the bandwidth.
    if (otherBytes > this.#otherBytes) {
      this.#otherBytes = otherBytes
      this.#earlyCount = 0
      this.#floodCount = 0
      return false
    }
    if (isEarly) this.#earlyCount++
    return this.#earlyCount > EARLY_PINGS_MAX || ++this.#floodCount > FLOOD_PINGS_MAX
  }
}
