// Runs an external command to completion, with a deadline and a limit on the output that is kept.

import { TestProcess } from './test-process.ts'

export interface CommandResult {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export interface CommandOptions {
  /** After this the command is killed and the call rejects. */
  readonly timeoutMs: number
  readonly cwd?: string
  readonly env?: Readonly<Record<string, string>>
  /** The standard input. The default is empty. */
  readonly input?: string
}

/** Resolves with any exit code. Rejects if the command cannot start or does not exit in time. */
export async function runCommand(
  command: string,
  args: readonly string[],
  { timeoutMs, cwd, env, input }: CommandOptions,
): Promise<CommandResult> {
  const running = new TestProcess(command, args, {
    cwd,
    env: { ...process.env, ...env },
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  })
  running.child.stdin!.end(input ?? '')
  const code = await running.ended
  const { stdout, stderr } = running
  if (typeof code === 'number') return { code, stdout, stderr }
  throw new Error(
    `${command} ${args.join(' ')} ended by ${code} (limit ${timeoutMs} ms)\n${stderr}`,
  )
}
