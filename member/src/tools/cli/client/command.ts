// The common part of the commands that contact a running cluster: their flags, their client and
// their error output.

import { InvariantViolation } from '../../../../../lib/assert.ts'
import { escapeControls } from '../../../../../lib/config/config.ts'
import { reasonOf } from '../../../../../lib/net/connection-reason.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { EXIT_CLEAN, EXIT_FAILED } from '../../../../../lib/process/exit-codes.ts'
import { printError, printOut } from '../../../../../lib/process/terminal.ts'
import { type ClientFlags, readClientFlags } from './settings.ts'
import { ClusterClient, GaveUpError } from '../../../client/rest-client/cluster-client.ts'
import { type CommandFlags, readCommandFlags } from '../command-flags.ts'
import type { Command } from '../command.ts'
import { findInstances, type Instances, mustHaveEndpoints } from '../discovery/instances.ts'
import { ProblemError } from '../../../client/rest-client/member-client.ts'
import {
  describeRefusal,
  type Failure,
  type KnownNodes,
} from '../../../client/rest-client/refusals.ts'

/** A command's result, as JSON and as text. */
export interface Printed {
  readonly json: object
  readonly text: string | Uint8Array
}

/** An error of the command itself, rather than a member's refusal. */
export class CommandError extends Error {
  readonly code: string

  constructor(message: string, code = 'INVALID_ARGUMENT') {
    super(message)
    this.name = 'CommandError'
    this.code = code
  }
}

/**
 * Reads the common client flags and then the command's own, and runs `run` with both. Returns the
 * exit code: 0 if `run` resolves, 1 if it rejects, and 2 if the command line is malformed.
 */
export async function runClientCommand<Own>(options: {
  readonly command: Command
  readonly argv: readonly string[]
  readonly read: (flags: CommandFlags) => Own
  /** If true, `run` is also called if discovery finds instances of which none runs a member. */
  readonly worksWithoutMembers?: boolean
  readonly run: (
    client: ClusterClient,
    own: Own,
    access: ClientFlags & { readonly instances: Instances | undefined },
  ) => Promise<Printed>
}): Promise<number> {
  const { command, argv } = options
  const found = readCommandFlags(command, argv)
  if ('exitCode' in found) return found.exitCode
  const client = readClientFlags(found.flags)
  const own = options.read(found.flags)
  for (const warning of found.flags.warnings) printWarning(warning)
  const refusal = found.flags.refusal()
  if (refusal !== undefined) return refusal
  let cluster: ClusterClient | undefined
  const { output, names, tls } = client
  try {
    const outlet = { command, output, nodes: () => cluster?.knownNodes ?? [] }
    return await printOutcome(outlet, async () => {
      const instances = names && (await findInstances(names, tls))
      if (instances && options.worksWithoutMembers !== true) mustHaveEndpoints(instances)
      cluster = new ClusterClient({ ...client, endpoints: (instances ?? client).endpoints })
      return options.run(cluster, own, { ...client, instances })
    })
  } finally {
    cluster?.close()
  }
}

export function printWarning(text: string): void {
  printError(`raftbase: warning: ${escapeControls(text)}\n`)
}

interface Outlet {
  readonly command: Command
  readonly output: ClientFlags['output']
  /** Returns the members, if the client has learned them. */
  readonly nodes?: () => KnownNodes
}

/** Prints the result or the error of `run`. Returns the exit code. */
export async function printOutcome(to: Outlet, run: () => Promise<Printed>): Promise<number> {
  try {
    const { json, text } = await run()
    printOut(to.output === 'json' ? `${JSON.stringify(json, null, 2)}\n` : text)
    return EXIT_CLEAN
  } catch (error) {
    printError(describeFailure(error, to))
    return EXIT_FAILED
  }
}

/** Returns one line. With `-o json`, it is an object whose `code` is from docs/errors.md. */
export function describeFailure(error: unknown, { command, output, nodes }: Outlet): string {
  const failure = failureOf(error)
  if (output === 'json') return `${JSON.stringify(failure)}\n`
  const sentence = describeRefusal(failure, nodes?.())
  return escapeControls(`raftbase ${command.name}: ${sentence} (${failure.code})`) + '\n'
}

function failureOf(error: unknown): Failure {
  if (error instanceof ProblemError) return error.problem
  if (error instanceof CommandError) return { code: error.code, detail: error.message }
  if (error instanceof RaftbaseError) {
    return { ...error.details, code: error.code, detail: error.message }
  }
  const isInDoubt = error instanceof GaveUpError && error.isInDoubt
  if (isInDoubt) return { code: 'OUTCOME_UNKNOWN', detail: reasonOf(error) }
  const isBug = error instanceof TypeError || error instanceof InvariantViolation
  return { code: isBug ? 'INTERNAL' : 'PEER_UNREACHABLE', detail: reasonOf(error) }
}
