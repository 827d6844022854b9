// The logger of simulated members. Lines go to the run's trace and to the checkers. It implements
// only the methods that the member's code calls.

import type { Logger } from '../../../../lib/telemetry/logger.ts'

export type LogLevelName = 'debug' | 'info' | 'warn' | 'error' | 'fatal'

export type LogSink = (level: LogLevelName, fields: object, message: string) => void

export function simLogger(sink: LogSink): Logger {
  const method =
    (level: LogLevelName) =>
    (fields: object | string, message?: string): void => {
      if (typeof fields === 'string') sink(level, {}, fields)
      else sink(level, fields, message ?? '')
    }
  const logger = {
    level: 'debug',
    debug: method('debug'),
    info: method('info'),
    warn: method('warn'),
    error: method('error'),
    fatal: method('fatal'),
    child: () => logger,
  }
  return logger as unknown as Logger
}
