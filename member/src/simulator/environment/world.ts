// Simulated time. Events run from one queue, ordered by time and then by creation. All pending
// promise continuations run between two events. An event may belong to a process: it is dropped if
// the process is dead, and deferred while the process is paused. Nothing here reads a real clock.

import { afterDrain } from './drain.ts'

/** The process to which an event belongs. */
export interface Owner {
  readonly isAlive: boolean
  readonly isPaused: boolean
  /** Takes an event that fell due during a pause. */
  defer(run: () => void): void
}

export interface Scheduled {
  /** Cancels the event. It has no effect once the event has run. */
  cancel(): void
}

interface Event {
  readonly atMs: number
  readonly order: number
  readonly owner: Owner | undefined
  run: (() => void) | undefined
}

export interface ScheduleOptions {
  readonly delayMs: number
  readonly owner?: Owner | undefined
  readonly run: () => void
}

/** More events than this at one instant are taken for an endless loop. */
const STANDSTILL_MAX = 20_000

export class World {
  #nowMs = 0
  #order = 0
  readonly #queue = new EventQueue()
  #mustDrain = false
  #failure: unknown
  readonly #observers: ((owner: Owner | undefined) => void)[] = []
  #sameMomentCount = 0

  /** Milliseconds since the run began. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** The error that a callback threw, which ends the run. */
  get failure(): unknown {
    return this.#failure
  }

  get eventCount(): number {
    return this.#order
  }

  /**
   * Registers an observer. It is called with the owner of each event that may have changed
   * something, after promise continuations have run.
   */
  observe(onEvent: (owner: Owner | undefined) => void): void {
    this.#observers.push(onEvent)
  }

  schedule({ delayMs, owner, run }: ScheduleOptions): Scheduled {
    const event: Event = {
      atMs: this.#nowMs + Math.max(0, delayMs),
      order: this.#order++,
      owner,
      run,
    }
    this.#queue.push(event)
    return {
      cancel: () => {
        event.run = undefined
      },
    }
  }

  sleep(delayMs: number, owner?: Owner): Promise<void> {
    return new Promise((resolve) => {
      this.schedule({ delayMs, owner, run: () => this.act(resolve) })
    })
  }

  /**
   * Runs an action that may change state, so that promise continuations and observers run after the
   * event. Every event except a tick uses this.
   */
  act(action: () => void): void {
    this.#mustDrain = true
    action()
  }

  /** Works like `act`, for a callback whose kind of event rarely changes anything but just did. */
  touch(): void {
    this.#mustDrain = true
  }

  fail(error: unknown): void {
    this.#failure ??= error
  }

  /**
   * Runs events until `untilMs`, until `isDone` returns true after an event, or until a failure.
   */
  run(untilMs: number, isDone: () => boolean = () => false): Promise<void> {
    // Callbacks cost less than a promise for each event.
    return new Promise((resolve, reject) => {
      let last: Event | undefined
      const resume = (): void => {
        try {
          if (last !== undefined) this.#notifyObservers(last.owner)
          last = last !== undefined && isDone() ? undefined : this.#runUntilDrain(untilMs)
          if (last === undefined) resolve()
          else afterDrain(resume)
        } catch (error) {
          reject(error)
        }
      }
      afterDrain(resume)
    })
  }

  /**
   * Returns the event after which promise continuations must run, or undefined if the run is over.
   */
  #runUntilDrain(untilMs: number): Event | undefined {
    while (this.#failure === undefined) {
      const event = this.#queue.peek()
      if (event === undefined || event.atMs > untilMs) break
      this.#queue.pop()
      this.#sameMomentCount = event.atMs === this.#nowMs ? this.#sameMomentCount + 1 : 0
      if (this.#sameMomentCount > STANDSTILL_MAX)
        this.fail(new Error('time stands still: something spins'))
      this.#nowMs = event.atMs
      if (this.#dispatch(event) && this.#mustDrain) return event
    }
    if (this.#failure === undefined) this.#nowMs = Math.max(this.#nowMs, untilMs)
    return undefined
  }

  #notifyObservers(owner: Owner | undefined): void {
    this.#mustDrain = false
    for (const observer of this.#observers) this.#guard(() => observer(owner))
  }

  /** Returns whether anything was run. */
  #dispatch({ owner, run }: Event): boolean {
    if (run === undefined) return false
    if (owner !== undefined) {
      if (!owner.isAlive) return false
      if (owner.isPaused) {
        owner.defer(run)
        return false
      }
    }
    this.#guard(run)
    return true
  }

  #guard(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.fail(error)
    }
  }
}

/** A binary heap by time, then order. */
class EventQueue {
  readonly #events: Event[] = []

  peek(): Event | undefined {
    return this.#events[0]
  }

  push(event: Event): void {
    const events = this.#events
    let at = events.length
    events.push(event)
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!isBefore(event, events[parent]!)) break
      events[at] = events[parent]!
      at = parent
    }
    events[at] = event
  }

  pop(): void {
    const events = this.#events
    const last = events.pop()
    if (last === undefined || events.length === 0) return
    const { length } = events
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= length) break
      if (child + 1 < length && isBefore(events[child + 1]!, events[child]!)) child++
      if (!isBefore(events[child]!, last)) break
      events[at] = events[child]!
      at = child
    }
    events[at] = last
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
}
