// Tells a program of the states that need a person, whether or not it has a logger. Every process
// warning of the library passes through here, and so has a code.

import { type Clock, systemClock } from '../../../lib/clock.ts'
import {
  type Warn,
  WARNING_REPEAT_MS,
  warningCodeOf,
  type WarningKey,
} from '../client/warning-codes.ts'
import { guarded, type MemberLogger } from './embed/logger.ts'

/** Beyond this many keys, the oldest is forgotten and may be reported again. */
const KEYS_MAX = 1000

/** Returns a function that reports every call: to the logger, or else as a process warning. */
export function warningsTo(logger: Partial<MemberLogger> | undefined): Warn {
  if (logger === undefined) return warnProcess
  const log = guarded(logger)
  return (key, message) => log.warn({ code: warningCodeOf(key) }, message)
}

/** Like `warningsTo`, for callers that may report the same failure again and again. */
export function warner(logger: Partial<MemberLogger> | undefined): Warn {
  return withoutRepeats(warningsTo(logger))
}

export function withoutRepeats(warn: Warn, clock: Clock = systemClock): Warn {
  const isRepeat = repeatDetector(clock)
  return (key, message) => {
    if (!isRepeat(key)) warn(key, message)
  }
}

/** Returns a function that says whether it has seen a key within the last ten minutes. */
export function repeatDetector(clock: Clock = systemClock): (key: string) => boolean {
  const seenAtMs = new Map<string, number>()
  return (key) => {
    const nowMs = clock.monotonicMs()
    const isRepeat = nowMs - (seenAtMs.get(key) ?? -Infinity) <= WARNING_REPEAT_MS
    seenAtMs.delete(key)
    if (seenAtMs.size >= KEYS_MAX) seenAtMs.delete(seenAtMs.keys().next().value!)
    seenAtMs.set(key, nowMs)
    return isRepeat
  }
}

export function warnProcess(key: WarningKey, message: string, detail?: string): void {
  process.emitWarning(message, { type: 'RaftbaseWarning', code: warningCodeOf(key), detail })
}

/** Prints a process warning at once. During the exit, `emitWarning` and many loggers never would. */
export function warnAtExit(key: WarningKey, message: string): void {
  const fields = { name: 'RaftbaseWarning', code: warningCodeOf(key) }
  process.emit('warning', Object.assign(new Error(message), fields))
}
