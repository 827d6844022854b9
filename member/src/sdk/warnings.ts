// Tells a program of the states that need a person, whether or not it has a logger.

import { guarded, type MemberLogger } from './embed/logger.ts'

/** Beyond this many keys, the oldest is forgotten and may be reported again. */
const KEYS_MAX = 1000

/** The key identifies a state, and the message names its cause and its remedy. */
export type Warn = (key: string, message: string) => void

/** Returns a function that reports each key once: to the logger, or else as a process warning. */
export function warner(logger: Partial<MemberLogger> | undefined): Warn {
  const log = guarded(logger)
  const reported = new Set<string>()
  return (key, message) => {
    if (reported.has(key)) return
    if (reported.size >= KEYS_MAX) reported.delete(reported.values().next().value!)
    reported.add(key)
    if (logger === undefined) process.emitWarning(message, { type: 'RaftbaseWarning' })
    else log.warn({}, message)
  }
}

/** Prints a process warning at once. During the exit, `emitWarning` and many loggers never would. */
export function warnAtExit(message: string): void {
  process.emit('warning', Object.assign(new Error(message), { name: 'RaftbaseWarning' }))
}
