// The `raftbase-operator` command. It validates the configuration, and runs the operator until it
// is stopped or loses its leadership.

import { hostname } from 'node:os'
import { systemTimers } from '../../lib/clock.ts'
import { type ConfigProblem, describeProblem } from '../../lib/config/config.ts'
import { EXIT_CLEAN, EXIT_FAILED, EXIT_USAGE } from '../../lib/process/exit-codes.ts'
import { raiseAddressTimeout } from '../../lib/net/far-hosts.ts'
import { runProcess } from '../../lib/process/lifecycle.ts'
import { createLogger } from '../../lib/telemetry/logger.ts'
import { readTextFile } from '../../lib/config/text-file.ts'
import { collectBeforeExit } from '../../lib/process/exit-collection.ts'
import { printError, printOut } from '../../lib/process/terminal.ts'
import { loadOperatorConfig } from './config.ts'
import { startOperator } from './operator.ts'
import { helpText } from './settings.ts'
import { VERSION } from './version.ts'

/** Running requests end within seconds, and the Lease is released after them. */
const STOP_TIMEOUT_MS = 20_000
const CONFIG_BYTES_MAX = 1024 * 1024

/** Returns the exit code for `process.exit`. `argv` excludes the program name. */
export async function main(argv: readonly string[]): Promise<number> {
  collectBeforeExit()
  raiseAddressTimeout()
  const loaded = loadOperatorConfig({
    argv,
    environment: process.env,
    readFile: (path) => readTextFile(path, CONFIG_BYTES_MAX),
    hostName: hostname(),
  })
  if (loaded.kind === 'help') {
    printOut(helpText())
    return EXIT_CLEAN
  }
  if (loaded.kind === 'version') {
    printOut(`raftbase-operator Version: ${VERSION}\n`)
    return EXIT_CLEAN
  }
  if (loaded.kind === 'refused') return refuse(loaded.problems)
  const { config, warnings } = loaded
  const log = createLogger({ level: config.logLevel })
  for (const { field, meant } of warnings) {
    log.warn({ field, meant }, 'environment variable is not a setting')
  }
  log.info({ version: VERSION, node: process.versions.node, ...config }, 'configuration')
  return runProcess({
    log,
    timers: systemTimers,
    start: () => startOperator(config, { log }),
    stopTimeoutMs: STOP_TIMEOUT_MS,
  })
}

/**
 * Usage errors are printed as plain text. Invalid values are logged, unless stderr is a terminal.
 */
function refuse(problems: readonly ConfigProblem[]): number {
  const isUsage = problems.some((problem) => problem.kind === 'usage')
  if (isUsage || process.stderr.isTTY) {
    for (const problem of problems) {
      printError(`raftbase-operator: ${describeProblem(problem)}\n`)
    }
  } else {
    const log = createLogger({ level: 'info' })
    for (const { field, given, reason, accepted } of problems) {
      log.fatal({ field, given, reason, accepted }, 'configuration refused')
    }
  }
  return isUsage ? EXIT_USAGE : EXIT_FAILED
}

if (import.meta.main) process.exit(await main(process.argv.slice(2)))
