// Runs a `backup` or `archive` command. However the command ends, it prints one result and writes
// the same result as its termination message. Progress and warnings go to standard error.

import { closeSync, openSync, readSync, statSync } from 'node:fs'
import { type BackupProgress, EXIT_REFUSED } from '../../../../../lib/contracts/backup-result.ts'
import { EXIT_CLEAN, EXIT_FAILED, EXIT_USAGE } from '../../../../../lib/process/exit-codes.ts'
import {
  type CommandResult,
  writeTerminationMessage,
} from '../../../../../lib/process/termination-message.ts'
import { printError, printOut } from '../../../../../lib/process/terminal.ts'
import type { Parsed } from '../../../../../lib/config/typed-text.ts'
import { BackupFailure, describeFailure, failureOf } from '../../../server/backup/failure.ts'
import { parseLocalPath } from '../../../server/backup/location.ts'
import { Progress } from '../../../server/backup/progress.ts'
import { HEAD_BYTES } from '../../../server/backup/snapshot-kind.ts'
import type { StorageContext } from '../../../server/backup/storage.ts'
import { type HostPort, parseListenAddress } from '../../../config/address.ts'
import { formatBytes } from '../../../server/display/format.ts'
import { readOutput } from '../client/settings.ts'
import { type CommandFlags, readCommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'

const TEXT_PERIOD_MS = 1000

export interface Context extends StorageContext {
  readonly progress: Progress
}

export interface Work<Result> {
  readonly perform: (context: Context) => Promise<Result>
  /** Renders the result as text. Without it, the command prints only JSON. */
  readonly describe?: (result: Result) => string
}

/** Returns the exit code. */
export async function runStorageCommand<Result extends CommandResult>(
  command: Command,
  argv: readonly string[],
  read: (flags: CommandFlags) => Work<Result>,
): Promise<number> {
  const found = readCommandFlags(command, argv)
  if ('exitCode' in found) return found.exitCode
  const { flags } = found
  const { perform, describe } = read(flags)
  const address = flags.read<HostPort | undefined>('progress-addr', undefined, parseListenAddress)
  const isText = describe !== undefined && readOutput(flags) === 'table'
  const reporter = new Reporter(command, flags, { isText })
  for (const warning of flags.warnings) reporter.note({ warning })
  if (flags.problems.length > 0) return reporter.refuse(flags)
  const progress = new Progress((line) => reporter.note(line), isText ? TEXT_PERIOD_MS : undefined)
  // A signal aborts the work instead of the process, so that the work can clean up.
  const interrupted = new AbortController()
  const onSignal = (name: string): void => {
    const remedy = 'run it again; if the deadline of a Job ended it, allow more time'
    interrupted.abort(new BackupFailure('INTERRUPTED', `stopped by ${name}`, { remedy }))
  }
  process.on('SIGINT', onSignal).on('SIGTERM', onSignal)
  try {
    if (address !== undefined) await progress.listen(address)
    progress.begin('connecting')
    const warn = (warning: string): void => reporter.note({ warning })
    const result = await perform({ progress, signal: interrupted.signal, warn })
    if (isText) printOut(describe(result))
    return reporter.finish(result) ? EXIT_CLEAN : EXIT_FAILED
  } catch (error) {
    return reporter.fail(error)
  } finally {
    progress.close()
    process.off('SIGINT', onSignal).off('SIGTERM', onSignal)
  }
}

/** Prints progress and results, as text or as JSON lines. */
export class Reporter {
  readonly #command: Command
  readonly #isText: boolean
  readonly #terminationLog: string | undefined

  constructor(command: Command, flags: CommandFlags, { isText }: { readonly isText: boolean }) {
    this.#command = command
    this.#isText = isText
    this.#terminationLog = flags.read<string | undefined>(
      'termination-log',
      undefined,
      parseTerminationLog,
    )
  }

  note(line: BackupProgress | { readonly warning: string }): void {
    if (!this.#isText) printError(`${JSON.stringify(line)}\n`)
    else if ('warning' in line) printError(`warning: ${line.warning}\n`)
    else if (line.phase !== 'connecting') printError(`${describeProgress(line)}\n`)
  }

  /** Returns the exit code. */
  refuse(flags: CommandFlags): number {
    const remedy = `correct the command line: see raftbase help ${this.#command.name}`
    const failure = new BackupFailure('CONFIG_INVALID', flags.problems.join('; '), { remedy })
    if (this.#isText) flags.refusal()
    this.finish(describeFailure(failure))
    return EXIT_USAGE
  }

  /** Returns the exit code. */
  fail(error: unknown): number {
    const failure = failureOf(error)
    if (failure.code === 'INTERNAL') {
      this.note({ warning: (failure.cause as Error).stack ?? failure.message })
    }
    const message = describeFailure(failure)
    const { code, detail, cure, retryable } = message
    if (this.#isText) printError(`raftbase ${this.#command.name}: ${detail}; ${cure} (${code})\n`)
    this.finish(message)
    return retryable ? EXIT_FAILED : EXIT_REFUSED
  }

  /** Returns false if a termination message was wanted and could not be written. */
  finish(message: CommandResult): boolean {
    if (!this.#isText) printOut(`${JSON.stringify(message)}\n`)
    if (!this.#command.settings.some(({ name }) => name === 'termination-log')) return true
    const unwritten = writeTerminationMessage(message, this.#terminationLog)
    if (unwritten !== undefined) this.note({ warning: `${unwritten.file} ${unwritten.reason}` })
    return unwritten === undefined
  }
}

/** If the flag's value is forgotten, it takes the backup's path, which the result would overwrite. */
function parseTerminationLog(text: string): Parsed<string> {
  const path = parseLocalPath(text, process.cwd())
  if (!path.ok || !isBinaryFile(path.value)) return path
  return { ok: false, reason: 'would overwrite a file that is not a log: give another path' }
}

function isBinaryFile(path: string): boolean {
  let fd: number | undefined
  try {
    // Opening a pipe would block.
    if (!statSync(path).isFile()) return false
    fd = openSync(path, 'r')
    const head = Buffer.alloc(HEAD_BYTES)
    return head.subarray(0, readSync(fd, head)).includes(0)
  } catch {
    // The file usually does not exist yet. Any other failure is reported when it is written.
    return false
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}

function describeProgress({ phase, bytes, totalBytes = 0 }: BackupProgress): string {
  if (totalBytes === 0) return phase
  return `${phase}: ${Math.floor((100 * bytes) / totalBytes)}% of ${formatBytes(totalBytes)}`
}
