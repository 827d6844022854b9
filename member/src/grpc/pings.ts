// The pings of one connection, both ways: when a silent client is pinged and given up, and when a client pings too often. It
// goes by the byte counts of the socket, so calls pay nothing for it and both kinds of HTTP/2 behave alike.

import type { PingTimes } from '../config/grpc-config.ts'

/** A socket counts them; a stream in memory does not. */
export interface ByteCounts {
  readonly bytesRead?: number
  readonly bytesWritten?: number
}

const PING_FRAME_BYTES = 17
/** Pings that may come too early, as in gRPC for Go. */
const EARLY_PINGS_MAX = 2
/** Between two looks, whatever the spacing. */
const FLOOD_PINGS_MAX = 1000

export class Pings {
  readonly #socket: ByteCounts
  readonly #times: PingTimes
  #readBytes = 0
  #silentMs = 0
  /** Since our ping; undefined while none is open. */
  #waitedMs: number | undefined
  /** Of the bytes written: our pings and our answers to pings, and all others. */
  #pingBytes = 0
  #otherBytes = 0
  #pingedAtMs = Number.NEGATIVE_INFINITY
  #earlyCount = 0
  #floodCount = 0

  constructor(socket: ByteCounts, times: PingTimes) {
    this.#socket = socket
    this.#times = times
  }

  /** What is due. Ticks count and the clock does not: a pause of the member is not the client's silence. */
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

  /** A flood is counted anew. */
  look(): void {
    this.#floodCount = 0
  }

  /** Takes a ping of the client. Returns whether it was one too many. */
  pinged(nowMs: number): boolean {
    const otherBytes = (this.#socket.bytesWritten ?? 0) - this.#pingBytes
    const isEarly = nowMs - this.#pingedAtMs < this.#times.spacingMs
    this.#pingBytes += PING_FRAME_BYTES
    this.#pingedAtMs = nowMs
    // Clients in Go ping whenever data comes, to measure the line.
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
