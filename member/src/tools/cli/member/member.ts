// `raftbase` without a command reads and validates the configuration, and runs a member until it is
// asked to stop.

import {
  type ConfigProblem,
  describeProblem,
  quoteGiven,
} from '../../../../../lib/config/config.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { etcdVersionProblems } from '../../../config/etcd-version.ts'
import { EXIT_CLEAN, EXIT_FAILED, EXIT_USAGE } from '../../../../../lib/process/exit-codes.ts'
import { createLogger, LogLevels } from '../../../../../lib/telemetry/logger.ts'
import { readTextFile } from '../../../../../lib/config/text-file.ts'
import {
  terminationMessage,
  writeTerminationMessage,
} from '../../../../../lib/process/termination-message.ts'
import { printError, printOut } from '../../../../../lib/process/terminal.ts'
import { loadMemberConfig } from '../../../config/config.ts'
import { CONFIG_BYTES_MAX } from '../../../config/limits.ts'
import { adoptConfig } from '../../../server/boot/process-duties.ts'
import { MEMBER_SETTINGS } from '../../../config/settings.ts'
import { isInInstance } from '../ignored-variables.ts'
import { serveMember } from './serve-member.ts'

/** Returns the exit code. Does not return before the member has stopped. */
export async function runMember(argv: readonly string[]): Promise<number> {
  const sources = { argv, environment: process.env, workingDirectory: process.cwd() }
  const loaded = loadMemberConfig({ ...sources, readFile: readConfig })
  if (loaded.kind === 'help') {
    const { memberHelp } = await import('../overview.ts')
    const { COMMAND_TABLE } = await import('../commands.ts')
    printOut(memberHelp(COMMAND_TABLE))
    return EXIT_CLEAN
  }
  if (loaded.kind === 'version') {
    const { versionText } = await import('../version.ts')
    printOut(versionText(process.env))
    return EXIT_CLEAN
  }
  if (loaded.kind === 'refused') {
    return refuse(await describeMisplaced(loaded.problems), loaded.terminationLog)
  }
  const { config } = loaded
  const ofVersion = etcdVersionProblems()
  if (ofVersion.length > 0) return refuse(ofVersion, config.terminationLog)
  const levels = new LogLevels()
  const log = createLogger({ level: config.logLevel, levels })
  if (isInInstance(process.env)) {
    log.warn(
      'RAFTBASE_DISCOVER and RAFTBASE_SECRET have no effect on this member, because discovery is for programs that call openCluster(): start your program instead, or unset them and give -initial-cluster',
    )
  }
  const live = adoptConfig({ ...sources, loaded, log, levels })
  return serveMember(config, log, async (signal) => {
    const { startMember } = await import('../../../server/boot/server.ts')
    return startMember(config, { log, signal, live })
  })
}

function readConfig(path: string): string {
  return readTextFile(path, CONFIG_BYTES_MAX)
}

/**
 * Explains a command that follows its flags, as in `raftbase --endpoints URL member list`. etcdctl
 * accepts that order, and "unknown flag" would be misleading.
 */
async function describeMisplaced(
  problems: readonly ConfigProblem[],
): Promise<readonly ConfigProblem[]> {
  const [{ COMMAND_TABLE }, { topLevelNames }] = await Promise.all([
    import('../commands.ts'),
    import('../find-command.ts'),
  ])
  const mistyped = new Set(
    problems.filter(({ kind }) => kind === 'usage').map(({ field }) => field),
  )
  const command = topLevelNames(COMMAND_TABLE).find((name) => mistyped.has(quoteGiven(name)))
  if (command !== undefined) {
    const reason = `is a command, and commands come before their flags: raftbase ${command} …`
    return [{ kind: 'usage', field: quoteGiven(command), reason }]
  }
  const flags = COMMAND_TABLE.commands.flatMap(({ settings }) => settings)
  const own = new Set<string>(MEMBER_SETTINGS.map(({ name }) => name))
  const flag = flags.find(({ name }) => mistyped.has(`-${name}`) && !own.has(name))
  if (flag === undefined || !problems.some(({ field }) => field.startsWith('"'))) return problems
  const reason = 'is a flag of a command, so put the command first: see raftbase --help'
  return [{ kind: 'usage', field: `-${flag.name}`, reason }]
}

/**
 * Prints a malformed command line as plain text. Refused values become log lines, unless standard
 * error is a terminal.
 */
function refuse(problems: readonly ConfigProblem[], terminationLog: string | undefined): number {
  const detail = problems.map((problem) => describeProblem(problem)).join('; ')
  const message = terminationMessage(new RaftbaseError('CONFIG_INVALID', detail))
  const failed = writeTerminationMessage(message, terminationLog)
  if (failed !== undefined) {
    createLogger({ level: 'error' }).error(failed, 'termination message not written')
  }
  const isUsage = problems.some((problem) => problem.kind === 'usage')
  if (isUsage || process.stderr.isTTY) {
    for (const problem of problems) printError(`raftbase: ${describeProblem(problem)}\n`)
  } else {
    const log = createLogger({ level: 'info' })
    for (const { field, given, reason, accepted } of problems) {
      log.fatal({ field, given, reason, accepted }, 'configuration refused')
    }
  }
  return isUsage ? EXIT_USAGE : EXIT_FAILED
}
