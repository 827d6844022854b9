// Clients that are programs of their own. `make test-clients` prepares those in Python, Go and Java, and names them in variables.

import { spawn, spawnSync } from 'node:child_process'

export const PYTHON = process.env['RAFTBASE_TEST_PYTHON']
export const GO_CLIENT = process.env['RAFTBASE_TEST_GO_CLIENT']
/** A folder with jetcd and what it needs. */
export const JAVA_LIBRARIES = process.env['RAFTBASE_TEST_JAVA_LIBRARIES']
export const HAS_CURL = /\bHTTP2\b/.test(spawnSync('curl', ['-V'], { encoding: 'utf8' }).stdout)

for (const [language, found] of Object.entries({
  Python: PYTHON,
  Go: GO_CLIENT,
  Java: JAVA_LIBRARIES,
})) {
  if (found === undefined)
    console.log(`skipped, the client in ${language}: make test-clients prepares it`)
}
if (!HAS_CURL) console.log('skipped, curl: there is none that speaks HTTP/2')

interface Result {
  readonly code: number | null
  readonly said: string
  /** Read by people only: the clients' own threads may complain while the program ends. */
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
