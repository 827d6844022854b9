// The hooks through which the clock of a test cluster follows a client's machines, mirrors and
// schedules. Other clients have no observer.

import type { CallOptions } from './channel.ts'

export interface ObservedMachine {
  /** Applies the timers up to `untilMs`, and returns the time of the next or Infinity. */
  runTimers(untilMs: number, options: CallOptions): Promise<number>
  close(): void
  readonly ended: AbortSignal
}

export interface ObservedMirror {
  /** Catches up with the store. Never rejects. */
  confirm(): Promise<void>
  readonly ended: AbortSignal
}

export interface TimeObserver {
  addMirror(mirror: ObservedMirror): void
  addMachine(machine: ObservedMachine): void
  /** Returns the function to call when the schedule has ended. */
  addSchedule(name: string): () => void
  /** Runs a schedule's `pause` before the tick at `dueMs`. `wake` aborts when the clock moves. */
  sleep(name: string, dueMs: number, pause: (wake: AbortSignal) => Promise<void>): Promise<void>
}
