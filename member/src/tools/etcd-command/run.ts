// `raftbase etcd` runs a member from etcd's flags, environment or file. It behaves like an etcd
// process: it has etcd's log lines and exit codes, and re-raises the signal that stopped it.

import { describeProblem } from '../../../../lib/config/config.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { isFoundAtStart } from '../../config/etcd-phrases.ts'
import { etcdVersionProblems } from '../../config/etcd-version.ts'
import { EXIT_CLEAN, EXIT_FAILED, EXIT_USAGE } from '../../../../lib/process/exit-codes.ts'
import type { Running } from '../../../../lib/process/lifecycle.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import {
  terminationMessage,
  writeTerminationMessage,
} from '../../../../lib/process/termination-message.ts'
import { printError, printOut } from '../../../../lib/process/terminal.ts'
import { serveMember } from '../cli/member/serve-member.ts'
import type { MemberConfig } from '../../config/config.ts'
import { isSecretFlag } from '../../server/metrics/secret-flags.ts'
import { VERSION } from '../../version.ts'
import { readCommandLine } from './command-line.ts'
import { configure, gather } from './configure.ts'
import type { Findings, Given } from './given.ts'
import { openLog } from './log.ts'
import { logReady, whenReady } from './ready.ts'
import { type StartContext, startFollowingDns } from './rediscovery.ts'

const NOTIFY_ACCESS =
  'a child process reports readiness to systemd: add NotifyAccess=all to the unit unless it has that, or its start times out'
const FILE_LOADED =
  'loaded server configuration, other configuration command line flags and environment variables will be ignored if provided'

/** Returns the exit code. Does not return before the member has stopped, and not at all if a signal has stopped it. */
export async function runEtcd(argv: readonly string[]): Promise<number> {
  const line = readCommandLine(argv)
  switch (line.kind) {
    case 'help':
    case 'version': {
      const { helpText, versionText } = await import('./help.ts')
      printOut(line.kind === 'help' ? helpText() : versionText(process.env))
      return EXIT_CLEAN
    }
    case 'malformed':
      printError(`${line.problem}\nUsage: "raftbase etcd --help" lists the flags.\n`)
      return EXIT_USAGE
    case 'stray':
      return refuse(
        openLog(new Map(), { notices: [], problems: [] }).log,
        [line.problem],
        new Map(),
      )
    default:
      return start(line.given)
  }
}

async function start(flags: Given): Promise<number> {
  const place = { environment: process.env, workingDirectory: process.cwd() }
  const found: Findings = { notices: [], problems: etcdVersionProblems().map(describeProblem) }
  const { given, file } = await gather(flags, place, found)
  const { log, flush } = openLog(given, found)
  process.once('exit', flush)
  const { config, isInitialized } = await configure(given, place, found)
  if (file !== undefined && config !== undefined) log.info({ path: file }, FILE_LOADED)
  if (config !== undefined) log.info({ args: argumentsOf(given), raftbase: VERSION }, 'Running: ')
  for (const { message, fields } of found.notices) log.warn(fields, message)
  if (config === undefined) return refuse(log, found.problems, given)
  if (isInitialized) log.info({ 'data-dir': config.dataDir }, 'server has already been initialized')
  // Only root may send a notification in the name of another process.
  if (process.env['NOTIFY_SOCKET'] && process.getuid?.() !== 0) log.warn(NOTIFY_ACCESS)
  const { code, signal } = await serve(config, { given, place, log })
  // The kernel ignores a signal that process 1 sends to itself.
  if (code !== EXIT_CLEAN || signal === undefined || process.pid === 1) return code
  flush()
  process.removeAllListeners(signal)
  process.kill(process.pid, signal)
  return code
}

async function serve(
  config: MemberConfig,
  context: StartContext,
): Promise<{ readonly code: number; readonly signal: NodeJS.Signals | undefined }> {
  const { log } = context
  let signal: NodeJS.Signals | undefined
  for (const name of ['SIGINT', 'SIGTERM'] as const) process.on(name, () => (signal ??= name))
  const code = await serveMember(config, log, async (stopping) => {
    const member = await open(config, context, stopping)
    return { ...member, failed: member.failed.then((error) => logIfRemoved(error, log)) }
  })
  return { code, signal }
}

async function open(
  config: MemberConfig,
  context: StartContext,
  signal: AbortSignal,
): Promise<Running> {
  const { log } = context
  const { startMember } = await import('../../server/boot/server.ts')
  try {
    const member = await startFollowingDns(config, (one) => startMember(one, { log, signal }), {
      ...context,
      signal,
    })
    const ready = whenReady(member.node, config)
    return { ...member, serving: ready.then(() => logReady(log, config, member.clientPorts)) }
  } catch (error) {
    if (!hasCode(error, 'MEMBER_REMOVED')) throw error
    // etcd treats removal as a clean exit too, so a unit that restarts on failure leaves it
    // stopped.
    const never = new Promise<void>(() => {})
    return {
      stop: () => Promise.resolve(),
      failed: Promise.resolve(error as Error),
      serving: never,
    }
  }
}

function logIfRemoved(error: Error, log: Logger): Error {
  if (hasCode(error, 'MEMBER_REMOVED')) {
    log.warn({ error: 'the member has been permanently removed from the cluster' }, 'server error')
    log.warn('data-dir used by this member must be removed')
  }
  return error
}

/** Returns the effective flags from all sources. Values that may hold a password are masked. */
function argumentsOf(given: Given): readonly string[] {
  return [...given].map(([name, { text }]) => `--${name}=${isSecretFlag(name) ? '***' : text}`)
}

function refuse(log: Logger, problems: readonly string[], given: Given): number {
  for (const error of problems) {
    log.fatal({ error }, isFoundAtStart(error) ? 'discovery failed' : 'failed to verify flags')
  }
  const message = terminationMessage(new RaftbaseError('CONFIG_INVALID', problems.join('; ')))
  const failed = writeTerminationMessage(message, given.get('termination-log')?.text || undefined)
  if (failed !== undefined) log.error(failed, 'termination message not written')
  return EXIT_FAILED
}
