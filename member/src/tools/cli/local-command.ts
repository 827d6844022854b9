// The common part of the commands that work on local files. They have an output flag and no client.

import type { EtcdFileOptions } from '../../server/backup/etcd/load.ts'
import type { CommandFlags } from './command-flags.ts'
import { readCommandFlags } from './command-flags.ts'
import { type Printed, printOutcome, printWarning } from './client/command.ts'
import { readOutput } from './client/settings.ts'
import type { Command } from './command.ts'

export interface FileRequest extends EtcdFileOptions {
  readonly file: string
}

/** Reads the argument that names a snapshot file, and the flag that says how to check it. */
export function readFileRequest(flags: CommandFlags): FileRequest {
  const hashCheck = flags.isGiven('skip-hash-check') ? 'skipped' : 'required'
  return { file: flags.readPath(0), hashCheck, warn: printWarning }
}

/**
 * Reads the command's flags with `read`, and runs `run`. Returns the exit code, as
 * `runClientCommand` does.
 */
export async function runLocalCommand<Own>(options: {
  readonly command: Command
  readonly argv: readonly string[]
  readonly read: (flags: CommandFlags) => Own
  readonly run: (own: Own) => Promise<Printed>
}): Promise<number> {
  const { command, argv } = options
  const found = readCommandFlags(command, argv)
  if ('exitCode' in found) return found.exitCode
  const output = readOutput(found.flags)
  const own = options.read(found.flags)
  for (const warning of found.flags.warnings) printWarning(warning)
  const refusal = found.flags.refusal()
  if (refusal !== undefined) return refusal
  return printOutcome({ command, output }, () => options.run(own))
}
