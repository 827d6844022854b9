// Runs clients that are programs of their own.

import { TestProcess } from '../../../support/test-process.ts'

interface Result {
  readonly code: number | null
  readonly said: string
  /** This is only for diagnostics, because a client's threads may log errors while it exits. */
  readonly complaints: string
}

export async function run(
  file: string,
  argv: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<Result> {
  const env = { ...process.env, ...variables, PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION: 'python' }
  const client = new TestProcess(file, argv, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  await client.ended
  return { code: client.child.exitCode, said: client.stdout, complaints: client.stderr }
}
