// The exit codes of our processes.

/** The process succeeded, or stopped on request. */
export const EXIT_CLEAN = 0
/** The process failed, or rejected its configuration, data directory or address. */
export const EXIT_FAILED = 1
/** The command line is malformed. */
export const EXIT_USAGE = 2
