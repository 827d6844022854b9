// Counts what a process retains after garbage collection, to find connections that leak.

import { Stream } from 'node:stream'
import { queryObjects } from 'node:v8'

export interface HeldObjects {
  /** Sockets, HTTP/2 streams, requests and responses. */
  readonly streams: number
  readonly timers: number
  readonly heapBytes: number
}

/** The normal variation in an idle process. */
const AT_REST: HeldObjects = { streams: 8, timers: 8, heapBytes: 2 * 1024 ** 2 }

const timer = setTimeout(() => undefined, 0)
const Timeout = timer.constructor
clearTimeout(timer)

export function heldObjects(): HeldObjects {
  return {
    streams: queryObjects(Stream, { format: 'count' }),
    timers: queryObjects(Timeout, { format: 'count' }),
    heapBytes: process.memoryUsage().heapUsed,
  }
}

export function isNoMore(after: HeldObjects, before: HeldObjects): boolean {
  const names = Object.keys(AT_REST) as (keyof HeldObjects)[]
  return names.every((name) => after[name] - before[name] <= AT_REST[name])
}
