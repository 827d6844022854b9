// Creates the root logger, and is the only importer of pino. It writes one JSON object per line to
// standard error. The keys are `level` (a word), `ts` (ISO 8601, UTC), `msg`, and `err` for an
// error.
//
// Lines are written synchronously where possible, so that the last one survives an exit. This is
// cheap, because there is only one line per state change.

import { type DestinationStream, type Logger, pino } from 'pino'
import { defined } from '../defined.ts'
import { systemClock } from '../clock.ts'
import { RaftbaseError } from '../errors.ts'
import type { LogLevel } from './log-level.ts'
import { standardErrorWriter } from './log-writer.ts'

export type { Logger } from 'pino'

const CAUSES_MAX = 5

/** Fields with user data or credentials. They are redacted at the top level and one level below. */
const REDACTED = [
  'key',
  'value',
  'keys',
  'values',
  'password',
  'secret',
  'token',
  'authorization',
  'privateKey',
]

interface LoggerOptions {
  readonly level: LogLevel | 'silent'
  /** Allows changing the level of this logger and all its children later. */
  readonly levels?: LogLevels
  /** Receives one line at a time; standard error unless given. */
  readonly destination?: DestinationStream
}

/** Sets one level for a logger and all its children, which otherwise keep their initial level. */
export class LogLevels {
  /** The references are weak, so that the loggers of stopped parts can be collected. */
  #loggers: WeakRef<Logger>[] = []

  add(logger: Logger): void {
    this.#loggers = this.#loggers.filter((known) => known.deref() !== undefined)
    this.#loggers.push(new WeakRef(logger))
  }

  set(level: LogLevel): void {
    for (const known of this.#loggers) {
      const logger = known.deref()
      if (logger !== undefined) logger.level = level
    }
  }
}

/** Bind `memberId` and `cluster` with `.child` as soon as they are known. */
export function createLogger(options: LoggerOptions): Logger {
  const { levels } = options
  const logger = pino(
    {
      level: options.level,
      ...(levels === undefined ? {} : { onChild: (child: Logger) => levels.add(child) }),
      base: null,
      timestamp: () => `,"ts":"${new Date(systemClock.wallMs()).toISOString()}"`,
      formatters: { level: (label) => ({ level: label }) },
      serializers: { err: (error: unknown) => describeError(error) },
      redact: { paths: REDACTED.flatMap((name) => [name, `*.${name}`]), censor: '[redacted]' },
    },
    options.destination ?? standardErrorWriter(),
  )
  levels?.add(logger)
  return logger
}

/** Serializes an error with its type, code, message, details and causes, and a bug's stack. */
export function describeError(error: unknown, depth = 0): unknown {
  if (!(error instanceof Error)) return error
  const { name, message, stack, cause } = error
  const details = 'details' in error ? error.details : undefined
  const code = 'code' in error ? error.code : undefined
  return {
    type: name,
    ...defined({ code }),
    message,
    ...defined({ details }),
    // An operational error's stack adds nothing to its code and details.
    ...(isBug(error, depth) ? { stack } : {}),
    ...(cause === undefined || depth >= CAUSES_MAX
      ? {}
      : { cause: describeError(cause, depth + 1) }),
  }
}

/**
 * True if the error needs a stack: it is neither one of ours nor a cause from the operating system
 * or SQLite.
 */
function isBug(error: Error, depth: number): boolean {
  const { name, message, stack } = error
  // Our other error classes, which this file does not import, have removed their stack frames.
  if (error instanceof RaftbaseError || stack === `${name}: ${message}`) return false
  return depth === 0 || !('errno' in error || 'errcode' in error)
}
