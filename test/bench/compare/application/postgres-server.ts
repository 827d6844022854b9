// Finds postgres, and starts one server with its defaults, which fsync every commit.

import { type ChildProcess, execFileSync } from 'node:child_process'
import { chmodSync, chownSync, closeSync, mkdtempSync, openSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { freePorts } from '../../../support/free-ports.ts'
import { findProgram } from '../cluster/systems.ts'
import type { Bench, ServerProgram } from '../measures/bench.ts'
import { untilLogged } from './redis-servers.ts'

const NOBODY = 65_534

/** Returns the program that POSTGRES names, or else the one on the PATH, if there is one. */
export function findPostgres(environment: NodeJS.ProcessEnv): ServerProgram | undefined {
  const program = findProgram(environment, { name: 'postgres', variable: 'POSTGRES' })
  if (program === undefined) return undefined
  const output = execFileSync(program, ['--version'], { encoding: 'utf8', timeout: 30_000 })
  return { program: realpathSync(program), version: /\d\S*/.exec(output)?.[0] ?? output.trim() }
}

export async function startPostgres(bench: Bench): Promise<{ port: number; server: ChildProcess }> {
  const { program } = bench.application.postgres!
  const cwd = mkdtempSync(join(bench.workspace.directory, 'postgres-'))
  // PostgreSQL requires an unprivileged user.
  const user = process.getuid!() === 0 ? { uid: NOBODY, gid: NOBODY } : undefined
  if (user !== undefined) {
    chmodSync(bench.workspace.directory, 0o711)
    chownSync(cwd, user.uid, user.gid)
  }
  const options = { ...user, cwd, env: {} }
  const flags = ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8']
  execFileSync(join(dirname(program), 'initdb'), flags, { ...options, timeout: 120_000 })
  const port = (await freePorts(1))[0]!
  const log = openSync(join(cwd, 'log'), 'a')
  const command = [program, '-D', 'data', '-h', '127.0.0.1', '-p', `${port}`, '-k', '']
  const server = bench.spawn(command, { ...options, stdio: ['ignore', log, log] })
  closeSync(log)
  await untilLogged(server, join(cwd, 'log'))
  return { port, server }
}
