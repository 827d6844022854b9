// Withholds the server's half of the HTTP/2 handshake. gRPC's clients send no call before they have
// it, and use their other addresses meanwhile. A client that does not wait has already chosen this
// server, and is served at once. Probes and raftbase's own client are of that kind.

import type { Socket } from 'node:net'
import type { Timers } from '../../../../lib/clock.ts'
import { awaitRequest } from './first-bytes.ts'

/** gRPC's clients give up after 20 seconds at first, and after two minutes at the most. */
const HOLD_MS_MAX = 120_000

export class HandshakeGate {
  readonly #timers: Pick<Timers, 'after'>
  /** Each function serves one connection that is being held. */
  readonly #held = new Set<() => void>()
  #isOpen = false

  constructor(timers: Pick<Timers, 'after'>) {
    this.#timers = timers
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  open(): void {
    this.#isOpen = true
    for (const release of this.#held) release()
  }

  close(): void {
    this.#isOpen = false
  }

  /** Calls `serve` once the gate is open or the client has sent a request. */
  pass(socket: Socket, serve: (socket: Socket) => void): void {
    if (this.#isOpen) return serve(socket)
    const deadline = this.#timers.after(HOLD_MS_MAX, () => socket.destroy())
    const waiting = new AbortController()
    const release = (): void => waiting.abort()
    const forget = (): void => {
      deadline.cancel()
      this.#held.delete(release)
      socket.off('close', forget)
    }
    this.#held.add(release)
    socket.on('close', forget)
    awaitRequest(socket, waiting.signal, () => {
      forget()
      serve(socket)
    })
  }
}
