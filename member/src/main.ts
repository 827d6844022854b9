// The command line. It runs the given command, or a member if there is none. It loads only the code
// that is needed, and returns the exit code.

import { EXIT_FAILED } from '../../lib/process/exit-codes.ts'
import { raiseAddressTimeout } from '../../lib/net/far-hosts.ts'
import { endsWithTerminal } from '../../lib/process/hang-up.ts'
import { plainArguments } from '../../lib/config/typed-text.ts'
import { collectBeforeExit } from '../../lib/process/exit-collection.ts'
import { printError } from '../../lib/process/terminal.ts'

/**
 * Runs the command line `argv`, which excludes the program, and returns the code for
 * `process.exit`.
 */
export async function main(argv: readonly string[]): Promise<number> {
  // Under nohup, every command keeps running after SIGHUP.
  if (!endsWithTerminal() && process.listenerCount('SIGHUP') === 0) process.on('SIGHUP', () => {})
  collectBeforeExit()
  raiseAddressTimeout()
  if (!hasDirectory()) {
    const remedy = 'change to one that exists'
    printError(`raftbase: the working directory was removed: ${remedy}\n`)
    return EXIT_FAILED
  }
  const [word] = plainArguments(argv)
  if (word === undefined || word.startsWith('-')) {
    const { runMember } = await import('./tools/cli/member/member.ts')
    return runMember(argv)
  }
  // A member does not need the table of commands.
  if (word === 'etcd') {
    return (await import('./tools/etcd-command/run.ts')).runEtcd(argv.slice(1))
  }
  const [{ runCommand }, { withStandardOutput }] = await Promise.all([
    import('./tools/cli/run.ts'),
    import('./tools/cli/output/standard-output.ts'),
  ])
  return withStandardOutput(() => runCommand(argv))
}

/** True if the working directory exists. Without it, no relative path can be resolved. */
function hasDirectory(): boolean {
  try {
    return process.cwd() !== ''
  } catch {
    return false
  }
}

if (import.meta.main) process.exit(await main(process.argv.slice(2)))
