// Lets connections share DNS lookups, of which libuv runs only two at once.

import { type LookupAddress, type LookupOptions, lookup } from 'node:dns'
import type { LookupFunction } from 'node:net'

/** Limits the dials that wait for one lookup. */
const WAITERS_MAX = 256

type LookupCallback = Parameters<LookupFunction>[2]

/** The system's DNS lookup, or a test's replacement. */
export type Lookup = (
  hostname: string,
  options: LookupOptions,
  callback: (
    error: NodeJS.ErrnoException | null,
    address: string | LookupAddress[],
    family?: number,
  ) => void,
) => void

/**
 * Limits DNS lookups to one per name and `runningMax` in total. An unresponsive name server blocks a
 * lookup for seconds, so the default leaves one of libuv's two to the program. The queue is bounded
 * by the number of names.
 */
export function sharedLookup(lookupOne: Lookup = lookup, runningMax = 1): LookupFunction {
  const waiting = new Map<string, LookupCallback[]>()
  const queue: (() => void)[] = []
  let running = 0
  const runNext = (): void => {
    if (running >= runningMax) return
    const run = queue.shift()
    if (run === undefined) return
    running++
    run()
  }
  return (hostname: string, options: LookupOptions, callback: LookupCallback) => {
    const key = `${hostname} ${options.family ?? 0} ${options.all === true}`
    const callbacks = waiting.get(key)
    if (callbacks !== undefined) {
      // The oldest callbacks belong to dials that have timed out.
      if (callbacks.length >= WAITERS_MAX) callbacks.shift()
      callbacks.push(callback)
      return
    }
    waiting.set(key, [callback])
    queue.push(() => {
      lookupOne(hostname, options, (error, address, family) => {
        running--
        const answered = waiting.get(key) ?? []
        waiting.delete(key)
        runNext()
        for (const answer of answered) answer(error, address, family)
      })
    })
    runNext()
  }
}
