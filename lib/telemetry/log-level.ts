// The log levels. They are separate so that reading a configuration does not load the logger.

/** In order: a single step, a state change, a handled problem, a problem for a person, an exit. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'fatal'] as const

export type LogLevel = (typeof LOG_LEVELS)[number]
