// Runs clients that are programs of their own.

import { spawn } from 'node:child_process'

interface Result {
  readonly code: number | null
  readonly said: string
  /** This is only for diagnostics, because a client's threads may log errors while it exits. */
  readonly complaints: string
}

export function run(
  file: string,
  argv: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): Promise<Result> {
  const env = { ...process.env, ...variables, PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION: 'python' }
  const child = spawn(file, argv, { env, stdio: ['ignore', 'pipe', 'pipe'] })
  let said = ''
  let complaints = ''
  child.stdout.on('data', (chunk: Buffer) => (said += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (complaints += chunk.toString()))
  return new Promise((resolve, reject) => {
    child.once('error', reject)
    child.once('close', (code) => resolve({ code, said, complaints }))
  })
}
