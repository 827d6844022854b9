// The logger that a program gives its member, and the guard that keeps its errors from the member.

import { RaftbaseError } from '../../../../lib/errors.ts'

/** A structured logger, such as pino. */
export interface MemberLogger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

/** More severe levels are logged with `error`. */
const LOG_METHODS = ['debug', 'info', 'warn', 'error'] as const

export function mustLog(logger: MemberLogger): void {
  const missing = LOG_METHODS.filter((name) => typeof Object(logger)[name] !== 'function')
  if (missing.length === 0) return
  throw new RaftbaseError('INVALID_ARGUMENT', `logger has no ${missing.join(', ')}`, {
    details: { field: 'logger' },
  })
}

/** Forwards a JSON log line from the member's thread to the logger. */
export function logLine(logger: MemberLogger, line: string): void {
  const { level, msg, ...fields } = JSON.parse(line) as Record<string, unknown>
  logger[LOG_METHODS.find((name) => name === level) ?? 'error'](fields, String(msg))
}

/** Returns a logger that never throws. */
export function guarded(logger: Partial<MemberLogger> | undefined): MemberLogger {
  let unreportedCount = 0
  const at = (method: keyof MemberLogger) => (fields: object, message: string) => {
    try {
      logger?.[method]?.(fields, message)
      if (unreportedCount === 0) return
      const droppedCount = unreportedCount
      unreportedCount = 0
      logger?.warn?.({ droppedCount }, 'log lines were dropped: the logger threw an error')
    } catch {
      // The error would end the program and its member. The next line reports the gap.
      unreportedCount++
    }
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}
