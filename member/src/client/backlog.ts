// Holds the calls of a burst that did not fit into the requests of their turn. They wait in lanes,
// which take turns, so that a burst on `cache/` does not hold up the calls on `session/`.

import { isOpen, isRead, keyOf, type QueuedCall } from './queued-call.ts'

/** Further lanes are merged into one, so that keys without a common start still fill batches. */
const LANES_MAX = 32
const FIRST_SEGMENT = /^.[^/:]{0,64}[/:]/

interface Link {
  readonly call: QueuedCall
  next: Link | undefined
}

export class Backlog {
  /** The lane whose turn is next comes first. */
  readonly #lanes = new Map<string, { first: Link; last: Link }>()

  get isEmpty(): boolean {
    return this.#lanes.size === 0
  }

  add(call: QueuedCall): void {
    const own = `${isRead(call) ? 'r' : 'w'}${FIRST_SEGMENT.exec(keyOf(call))?.[0] ?? ''}`
    const name = this.#lanes.size < LANES_MAX || this.#lanes.has(own) ? own : ''
    const lane = this.#lanes.get(name)
    const link = { call, next: undefined }
    if (lane === undefined) this.#lanes.set(name, { first: link, last: link })
    else lane.last = lane.last.next = link
  }

  /** Offers the calls lane by lane, until one is declined. Its lane then goes to the end. */
  offer(maybeTake: (call: QueuedCall) => boolean): void {
    for (const [name, lane] of this.#lanes) {
      let link: Link | undefined = lane.first
      while (link !== undefined && (!isOpen(link.call) || maybeTake(link.call))) link = link.next
      // A lane that got nothing keeps its turn.
      if (link === lane.first) return
      this.#lanes.delete(name)
      if (link === undefined) continue
      this.#lanes.set(name, { first: link, last: lane.last })
      return
    }
  }
}
