// Tracks the other Socket.IO servers, and the answers that they still owe.
//
// A server counts as gone once the topic has carried several of our own heartbeats and nothing from
// it. No clock decides that, so an outage or a pause of this process removes no server.

import type { Timers } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'

/** At one heartbeat a second, a crash is noticed before a request's five seconds are over. */
const SILENT_HEARTBEATS_MAX = 4

/** One part of a server's answer to a request. */
export interface Answer {
  readonly requestId: string
  readonly items: readonly unknown[]
  readonly partCount: number
  /** True if the only item is undefined, which JSON has turned into null. */
  readonly isUndefined?: boolean
  /** The reason why the server could not send its answer. */
  readonly failure?: string
}

interface Request {
  /** The number of parts that have arrived from each server whose answer is incomplete. */
  readonly awaited: Map<string, number>
  readonly items: unknown[]
  end(error?: unknown): void
}

export class Peers {
  /** The number of our heartbeats since each server's last message. */
  readonly #silences = new Map<string, number>()
  readonly #requests = new Map<string, Request>()
  readonly #timers: Timers

  constructor(timers: Timers) {
    this.#timers = timers
  }

  get count(): number {
    return this.#silences.size
  }

  add(peer: string): void {
    this.#silences.set(peer, 0)
  }

  /** A server that has said goodbye may still send, so this adds none. */
  heard(peer: string): void {
    if (this.#silences.has(peer)) this.#silences.set(peer, 0)
  }

  heardOwnHeartbeat(): void {
    for (const [peer, silence] of this.#silences) {
      if (silence + 1 < SILENT_HEARTBEATS_MAX) this.#silences.set(peer, silence + 1)
      else this.remove(peer)
    }
  }

  remove(peer: string): void {
    this.#silences.delete(peer)
    for (const request of this.#requests.values()) stopAwaiting(request, peer)
  }

  /** Adds the answers to `items`, and resolves once each current server has answered or is gone. */
  collect(requestId: string, items: unknown[], timeoutMs: number): Promise<void> {
    const awaited = new Map(Array.from(this.#silences.keys(), (peer) => [peer, 0]))
    return new Promise((resolve, reject) => {
      const end = (error?: unknown): void => {
        timer.cancel()
        this.#requests.delete(requestId)
        if (error === undefined) resolve()
        else reject(error)
      }
      const timer = this.#timers.after(timeoutMs, () => end(unanswered(awaited.size, timeoutMs)))
      this.#requests.set(requestId, { awaited, items, end })
    })
  }

  /** Ignores an answer that comes too late, or from a server that started after the request. */
  answer(peer: string, { requestId, items, partCount, isUndefined, failure }: Answer): void {
    const request = this.#requests.get(requestId)
    const arrived = request?.awaited.get(peer)
    if (request === undefined || arrived === undefined) return
    if (failure !== undefined) {
      const message = `another Socket.IO server could not send its answer: ${failure}`
      return request.end(new RaftbaseError('INVALID_ARGUMENT', message))
    }
    request.items.push(...(isUndefined === true ? [undefined] : items))
    if (arrived + 1 < partCount) request.awaited.set(peer, arrived + 1)
    else stopAwaiting(request, peer)
  }

  fail(requestId: string, error: unknown): void {
    this.#requests.get(requestId)?.end(error)
  }
}

function stopAwaiting(request: Request, peer: string): void {
  if (request.awaited.delete(peer) && request.awaited.size === 0) request.end()
}

function unanswered(count: number, timeoutMs: number): RaftbaseError {
  const message = `${count} of the other Socket.IO servers did not answer within ${timeoutMs} ms: check their load, and that each acknowledges the event`
  return new RaftbaseError('TIMEOUT', message, { details: { reason: 'unanswered', count } })
}
