// The open calls of a guest. While the directory has no host, they wait here in their order. Their
// timeouts are kept here too, because a host that is absent or frozen cannot keep them.

import { WATCH_PATH } from '../../../client/methods.ts'
import { status, type Status } from '../../../net/grpc/status.ts'
import type { Outbox } from '../outbox.ts'
import type { ToMember } from '../port-messages.ts'

export const TICK_MS = 100
/** The host gets this long to report a timeout itself, because it knows the cause. */
const GRACE_MS = 1000
const LOST = status('unavailable', 'the process that ran the member ended before it answered')
const LATE = status('unavailable', 'the process that runs the member did not answer in time')
const UNSENT: Status = {
  ...status('unavailable', 'no process has taken over the member in time'),
  isUndone: true,
}

interface OpenCall {
  readonly message: Extract<ToMember, { type: 'call' }>
  /** It is counted in ticks, so that a blocked event loop reads its answers before they expire. */
  leftMs: number | undefined
  isSent: boolean
}

export class GuestCalls {
  readonly #calls = new Map<number, OpenCall>()
  readonly #end: (id: number, ending: Status) => void
  #outbox: Outbox<ToMember> | undefined
  #isHeld = true

  constructor(end: (id: number, ending: Status) => void) {
    this.#end = end
  }

  /** True if closing the link fails nothing. A watch resumes by itself. */
  get isIdle(): boolean {
    return [...this.#calls.values()].every((one) => !one.isSent || one.message.path === WATCH_PATH)
  }

  send(message: Extract<ToMember, { id: number }>): void {
    if (message.type === 'call') {
      this.#calls.set(message.id, { message, leftMs: message.timeoutMs, isSent: !this.#isHeld })
    }
    if (this.#calls.get(message.id)?.isSent === true) this.#outbox?.send(message)
    if (message.type === 'cancel') this.forget(message.id)
  }

  forget(id: number): void {
    this.#calls.delete(id)
  }

  /** Sends the waiting calls, and all later ones until `hold`. */
  release(outbox: Outbox<ToMember>): void {
    this.#outbox = outbox
    this.#isHeld = false
    for (const call of this.#calls.values()) {
      call.isSent = true
      outbox.send({ ...call.message, timeoutMs: call.leftMs })
    }
    outbox.flush()
  }

  hold(): void {
    this.#isHeld = true
  }

  disconnected(): void {
    this.hold()
    this.#outbox = undefined
    for (const [id, { isSent }] of this.#calls) if (isSent) this.#fail(id, LOST)
  }

  tick(): void {
    for (const [id, call] of this.#calls) {
      if (call.leftMs === undefined) continue
      call.leftMs -= TICK_MS
      if (call.leftMs <= (call.isSent ? -GRACE_MS : 0)) this.#fail(id, call.isSent ? LATE : UNSENT)
    }
  }

  #fail(id: number, ending: Status): void {
    this.send({ type: 'cancel', id })
    this.#end(id, ending)
  }
}
