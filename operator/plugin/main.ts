// The entry point of `kubectl raftbase`. It finds and runs the command, and turns a failure into
// one error message and an exit code. build.ts bundles it into one file, together with the manual's
// advice.

import { EXIT_CLEAN, EXIT_FAILED } from '../../lib/process/exit-codes.ts'
import { raiseAddressTimeout } from '../../lib/net/far-hosts.ts'
import { suggest } from '../../lib/config/suggest.ts'
import { collectBeforeExit } from '../../lib/process/exit-collection.ts'
import { VERSION } from '../src/version.ts'
import type { Advice, Command } from './command.ts'
import { ARCHIVE } from './commands/archive.ts'
import { BACKUP } from './commands/backup.ts'
import { COMPACT } from './commands/compact.ts'
import { CONSOLE } from './commands/console.ts'
import { LOGS } from './commands/logs.ts'
import { MIGRATE } from './commands/migrate.ts'
import { MOVE } from './commands/move.ts'
import { RECOVER } from './commands/recover.ts'
import { REPORT } from './commands/report.ts'
import { RESTART } from './commands/restart.ts'
import { RESTORE } from './commands/restore.ts'
import { SHELL } from './commands/shell.ts'
import { STATUS } from './commands/status.ts'
import { TRANSFER_LEADER } from './commands/transfer-leader.ts'
import { Failure, isFailure } from './failure.ts'
import { type Flag, parseArguments } from './flags.ts'
import { helpOf, overviewOf, permissionsOf } from './help.ts'
import { KubeApi } from './kube/api.ts'
import { connect, KUBECTL_FLAGS } from './kube/connection.ts'
import { Output } from './output.ts'

export const COMMANDS: readonly Command[] = [
  STATUS,
  LOGS,
  SHELL,
  CONSOLE,
  RESTART,
  MOVE,
  TRANSFER_LEADER,
  COMPACT,
  BACKUP,
  ARCHIVE,
  RESTORE,
  MIGRATE,
  RECOVER,
  REPORT,
]

const HELP_FLAG: Flag = { name: 'help', short: 'h', help: 'this text' }
const REQUEST_TIMEOUT_MS = 60_000

export async function main(advice: Advice): Promise<void> {
  collectBeforeExit()
  raiseAddressTimeout()
  const output = new Output()
  // EPIPE is not an error, because a reader such as `head` has what it wants.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') output.remark(`error: cannot write the output: ${error.message}`)
    process.exit(error.code === 'EPIPE' ? EXIT_CLEAN : EXIT_FAILED)
  })
  let code: number
  try {
    code = await dispatch(process.argv.slice(2), { output, advice })
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    output.remark(`error: ${error.message}`)
    code = error.exitCode
  }
  // Exit explicitly, because open tunnels would keep the process alive, but first let any pipe
  // drain.
  process.stderr.write('', () => process.stdout.write('', () => process.exit(code)))
}

async function dispatch(
  args: readonly string[],
  { output, advice }: { readonly output: Output; readonly advice: Advice },
): Promise<number> {
  const [first = '--help', ...rest] = args
  const print = (lines: readonly string[]) => output.lines(lines).then(() => EXIT_CLEAN)
  if (first === 'version' || first === '--version') return print([`kubectl-raftbase ${VERSION}`])
  if (['help', '--help', '-h'].includes(first)) {
    const [about] = rest
    return print(about === undefined ? overviewOf(COMMANDS, KUBECTL_FLAGS) : helpOf(named(about)))
  }
  const { command, others } = findCommand(args)
  try {
    const { name, flags } = readArguments(command, others)
    if (flags.isSet('help')) return await print(helpOf(command))
    const timeoutMs = flags.durationMs('request-timeout') ?? REQUEST_TIMEOUT_MS
    const api = new KubeApi(await connect(flags, timeoutMs), timeoutMs)
    return await command.run({ name, flags, api, output, advice })
  } catch (error) {
    if (!isFailure(error, 'usage', 'forbidden')) throw error
    const hint =
      error.kind === 'usage'
        ? `See "kubectl raftbase ${command.name} --help".`
        : `Ask an administrator for what ${command.name} needs: ${permissionsOf(command)}.`
    throw new Failure(error.kind, `${error.message}\n${hint}`)
  }
}

export function readArguments(command: Command, args: readonly string[]) {
  const { words, flags } = parseArguments(args, [...command.flags, ...KUBECTL_FLAGS, HELP_FLAG])
  if (words.length > 1 && !flags.isSet('help')) {
    throw new Failure('usage', `${command.name} takes one name, and has got ${words.join(', ')}`)
  }
  return { name: words[0], flags }
}

/** kubectl's flags may come before the command. */
export function findCommand(args: readonly string[]) {
  let at = 0
  while (args[at]?.startsWith('-') === true) at += takesNext(args[at]!) ? 2 : 1
  return { command: named(args[at] ?? ''), others: args.toSpliced(at, 1) }
}

function named(name: string): Command {
  const command = COMMANDS.find((one) => one.name === name)
  if (command !== undefined) return command
  const names = COMMANDS.map((one) => one.name)
  const meant = suggest(name, names)
  const what = name === '' ? 'a command is missing' : `unknown command "${name}"`
  const hint = meant === undefined ? `give one of ${names.join(', ')}` : `did you mean ${meant}?`
  throw new Failure('usage', `${what}: ${hint}`)
}

function takesNext(arg: string): boolean {
  return KUBECTL_FLAGS.some(({ name, short, value }) => {
    return value !== undefined && (arg === `--${name}` || arg === `-${short}`)
  })
}
