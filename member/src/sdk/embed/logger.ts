// The logger that a program gives its member, and the guard that keeps its errors from the member.

import { RaftbaseError } from '../../../../lib/errors.ts'
import { WARNING_CODES, type WarningCode } from '../../client/warning-codes.ts'

/** A structured logger, such as pino. */
export interface MemberLogger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

const LOG_METHODS = ['debug', 'info', 'warn', 'error'] as const

export function mustLog(logger: MemberLogger): void {
  const missing = LOG_METHODS.filter((name) => typeof Object(logger)[name] !== 'function')
  if (missing.length === 0) return
  throw new RaftbaseError('INVALID_ARGUMENT', `logger has no ${missing.join(', ')}`, {
    details: { field: 'logger' },
  })
}

/** A logger whose warnings need a code. */
export interface CodedLogger extends MemberLogger {
  warn(
    fields: { readonly code: WarningCode; readonly [name: string]: unknown },
    message: string,
  ): void
}

/** Returns a logger that never throws. */
export function guarded(logger: Partial<MemberLogger> | undefined): CodedLogger {
  let unreportedCount = 0
  const at = (method: keyof MemberLogger) => (fields: object, message: string) => {
    try {
      logger?.[method]?.(fields, message)
      if (unreportedCount === 0) return
      const droppedCount = unreportedCount
      unreportedCount = 0
      logger?.warn?.(
        { code: WARNING_CODES.notice, droppedCount },
        'log lines were dropped: the logger threw an error',
      )
    } catch {
      // The error would end the program and its member. The next line reports the gap.
      unreportedCount++
    }
  }
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') }
}
