// Keeps track of the machines and schedules of a test cluster's clients, so that the test clock can
// make them do what is due and learn when they are due next.

import type { Clock } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { ObservedMachine, ObservedMirror, TimeObserver } from '../../client/time-observer.ts'
import { realTimers } from './real-time.ts'

interface Sleeper {
  readonly name: string
  readonly dueMs: number
  readonly wake: AbortController
}

export class TimedWork implements TimeObserver {
  readonly #clock: Clock
  readonly #machines = new Set<ObservedMachine>()
  readonly #mirrors = new Set<ObservedMirror>()
  /** It has one item for each running call of `schedule`. */
  readonly #schedules = new Set<{ readonly name: string }>()
  /** The leader of each schedule is here while it waits for its next tick. */
  readonly #sleepers = new Set<Sleeper>()
  #onChange: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  addMachine(machine: ObservedMachine): void {
    this.#machines.add(machine)
    machine.ended.addEventListener('abort', () => this.#machines.delete(machine))
  }

  addMirror(mirror: ObservedMirror): void {
    this.#mirrors.add(mirror)
    mirror.ended.addEventListener('abort', () => this.#mirrors.delete(mirror))
  }

  async updateMirrors(): Promise<void> {
    await Promise.all([...this.#mirrors].map((mirror) => mirror.confirm()))
  }

  /** Otherwise their timers would remain until the machines notice that their client has gone. */
  closeMachines(): void {
    for (const machine of this.#machines) machine.close()
  }

  addSchedule(name: string): () => void {
    const schedule = { name }
    this.#schedules.add(schedule)
    return () => {
      this.#schedules.delete(schedule)
      this.#onChange?.()
    }
  }

  async sleep(
    name: string,
    dueMs: number,
    pause: (wake: AbortSignal) => Promise<void>,
  ): Promise<void> {
    const sleeper = { name, dueMs, wake: new AbortController() }
    this.#sleepers.add(sleeper)
    this.#onChange?.()
    await pause(sleeper.wake.signal)
    this.#sleepers.delete(sleeper)
  }

  /** Makes every schedule read the clock again. */
  wakeSchedules(): void {
    for (const { wake } of this.#sleepers) wake.abort(null)
    this.#sleepers.clear()
  }

  /** Applies the timers that are due, and returns the time of the next one. */
  async runTimers(timeoutMs: number): Promise<number> {
    const nowMs = this.#clock.wallMs()
    const due = [...this.#machines].map((machine) => machine.runTimers(nowMs, { timeoutMs }))
    return Math.min(...(await Promise.all(due)))
  }

  /** Waits until no schedule has a tick to run, and returns the time of the next tick. */
  async waitForSchedules(timeoutMs: number): Promise<number> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = realTimers.after(timeoutMs, resolve)
    this.#onChange = () => {
      if (this.#busySchedule() === undefined) resolve()
    }
    this.#onChange()
    await promise
    timer.cancel()
    this.#onChange = undefined
    const schedule = this.#busySchedule()
    if (schedule === undefined) return Math.min(...[...this.#sleepers].map(({ dueMs }) => dueMs))
    const message = `the schedule ${schedule} was still busy after ${timeoutMs} ms: let its work finish or raise timeoutMs, and run it only through the test cluster's own clients`
    throw new RaftbaseError('TIMEOUT', message, { details: { schedule, timeoutMs } })
  }

  #busySchedule(): string | undefined {
    const sleeping = new Set([...this.#sleepers].map(({ name }) => name))
    return [...this.#schedules].find(({ name }) => !sleeping.has(name))?.name
  }
}
