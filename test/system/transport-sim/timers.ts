// The timers of one process. They are counted, because none may be left after a stop.

import type { TimerHandle, Timers } from '../../../lib/clock.ts'
import type { SimProcess } from '../../../member/src/simulator/environment/process.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'

export class CountedTimers implements Timers {
  readonly #world: World
  readonly #process: SimProcess
  readonly #open = new Set<object>()

  constructor(world: World, process: SimProcess) {
    this.#world = world
    this.#process = process
  }

  /** The number of pending timers. */
  get count(): number {
    return this.#open.size
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    const key = {}
    const timer = this.#process.after(delayMs, () => {
      if (this.#open.delete(key)) callback()
    })
    return this.#handle(key, timer)
  }

  every(periodMs: number, callback: () => void): TimerHandle {
    return this.#handle(
      {},
      this.#process.every(periodMs, () => this.#world.act(callback)),
    )
  }

  endOfTurn(callback: () => void): void {
    this.#process.endOfTurn(callback)
  }

  #handle(key: object, timer: TimerHandle): TimerHandle {
    this.#open.add(key)
    return {
      cancel: () => {
        this.#open.delete(key)
        timer.cancel()
      },
    }
  }
}
