// Keeps a fixed number of calls in flight. Each lane makes one call after another.

import { messageOf, SpoiledRun, WrongResult } from '../errors.ts'
import { IN_FLIGHT, type Tally, type Timed } from './protocol.ts'

/** `step` counts the earlier calls of the lane. */
export type Call = (lane: number, step: number) => Promise<void>

export interface Load {
  readonly call: Call
  /** Replaces the usual closed loop over `call`. */
  run?(seconds: number): Promise<Timed>
  /** Throws WrongResult unless the store has what the acknowledged calls wrote. */
  check(): Promise<void>
  /** A counter that programs share is checked with this instead. */
  tally?(): Promise<Tally>
  close?(): Promise<void>
}

/** A failed call spoils the run. The loop ends only when no call is in flight any more. */
export async function closedLoop(
  call: Call,
  { seconds = Infinity, steps = Infinity, lanes = IN_FLIGHT },
): Promise<Timed> {
  const startMs = performance.now()
  const errors: unknown[] = []
  let calls = 0
  let isOver = false
  // A timer is cheaper than reading the clock for each call.
  const timer = seconds < Infinity ? setTimeout(() => (isOver = true), 1000 * seconds) : undefined
  const isRunning = () => !isOver && errors.length === 0
  const runLane = async (_: unknown, lane: number) => {
    try {
      for (let step = 0; step < steps && isRunning(); step++) {
        await call(lane, step)
        calls++
      }
    } catch (error) {
      errors.push(error)
    }
  }
  await Promise.all(Array.from({ length: lanes }, runLane))
  clearTimeout(timer)
  if (errors.length === 0) return { calls, seconds: (performance.now() - startMs) / 1000 }
  throw (
    errors.find((error) => error instanceof WrongResult) ??
    new SpoiledRun(`a call failed with ${messageOf(errors[0])}`)
  )
}
