// Keeps background work out of traces. The library's own calls are marked in their options, because
// a mark in the asynchronous context would spread to the program's callbacks and hide their calls.

import { channel } from 'node:diagnostics_channel'

/** An adapter and its cluster may come from different copies of the package. */
const IS_BACKGROUND = Symbol.for('raftbase.isBackground')

/** This channel is private. A tracer replaces `run` with a function that leaves the current trace. */
export const DETACHMENTS = channel('raftbase:internal:detach')

export interface Detachment<T = unknown> {
  run: () => T
}

/** Returns the options for a call that the library makes by itself, which is not traced. */
export function inBackground<Options extends object>(options: Options): Options {
  return { ...options, [IS_BACKGROUND]: true }
}

/** The options have not been checked yet. */
export function isBackground(options: unknown): boolean {
  return IS_BACKGROUND in Object(options)
}

/**
 * Runs a callback of the program outside the trace of the request that happened to set it up.
 * The program's own AsyncLocalStorage keeps its values.
 */
export function outsideTrace<T>(run: () => T): T {
  if (!DETACHMENTS.hasSubscribers) return run()
  const detachment: Detachment<T> = { run }
  DETACHMENTS.publish(detachment)
  return detachment.run()
}
