// Defines the systems that are compared, and how a member of each is started: with its addresses,
// and otherwise with its defaults.

import { execFileSync } from 'node:child_process'
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { NODE_ENVIRONMENT, NODE_FLAGS } from '../../../../member/src/tools/cli/dev/members.ts'

export const REPOSITORY = join(import.meta.dirname, '../../../..')
/** `make bundle` writes this program, which is the entry point of the image. */
export const BUNDLED = 'dist/member/src/entry.js'

export interface Ports {
  readonly client: number
  readonly peer: number
  /** The port of raftbase's REST API, or of etcd's HTTP API. */
  readonly api: number
  readonly metrics: number
}

export interface System {
  readonly name: string
  /** The name, version and start options. */
  readonly description: string
  readonly environment: Readonly<Record<string, string>>
  /** Returns the program and the flags that only this system has. */
  command(ports: Ports): readonly string[]
  /** The message that a member logs when it has saved a snapshot. */
  readonly snapshotMessage: string
  /** The program takes commands over an IPC channel. */
  readonly hasIpc?: boolean
}

export interface RaftbaseOptions {
  readonly name?: string
  readonly program?: string
  /** Extra Node.js flags, which follow the image's flags. */
  readonly nodeFlags?: readonly string[]
  readonly flags?: readonly string[]
}

/** Returns the bundle of this working copy, with the image's Node.js flags. */
export function raftbase(options: RaftbaseOptions = {}): System {
  const { name = 'raftbase', flags = [] } = options
  const nodeFlags = [...NODE_FLAGS, ...(options.nodeFlags ?? [])]
  const program = options.program ?? join(REPOSITORY, BUNDLED)
  if (!existsSync(program))
    throw new Error(`${program} does not exist: run make bundle in that working copy`)
  const settings = Object.entries(NODE_ENVIRONMENT).map((setting) => setting.join('='))
  return {
    name,
    description: `${name} on Node.js ${process.versions.node} with \`${[...settings, ...nodeFlags, ...flags].join(' ')}\``,
    environment: NODE_ENVIRONMENT,
    command: ({ api }) => [
      process.execPath,
      ...nodeFlags,
      program,
      `--api-addr=127.0.0.1:${api}`,
      ...flags,
    ],
    snapshotMessage: 'snapshot saved',
  }
}

/**
 * Returns the program that ETCD names, or else the first etcd on the PATH, or undefined if there is
 * neither.
 */
export function findEtcd(environment: NodeJS.ProcessEnv): System | undefined {
  const program = findProgram(environment, { name: 'etcd', variable: 'ETCD' })
  if (program === undefined) return undefined
  const output = execFileSync(program, ['--version'], { encoding: 'utf8', timeout: 30_000 })
  const version = /^etcd Version: (\S+)/m.exec(output)?.[1]
  // raftbase can also run under the name etcd.
  if (version === undefined || /raftbase/i.test(output)) {
    throw new Error(`${program} is not etcd: set ETCD to the binary of etcd`)
  }
  return {
    name: 'etcd',
    description: `etcd ${version}`,
    environment: {},
    // etcd recommends a separate HTTP port. On a shared TLS port, gRPC goes through Go's slower HTTP server.
    command: ({ api }) => [program, `--listen-client-http-urls=http://127.0.0.1:${api}`],
    snapshotMessage: 'saved snapshot to disk',
  }
}

/** Returns the program that the variable names, or else the first of its name on the PATH. */
export function findProgram(
  environment: NodeJS.ProcessEnv,
  { name, variable }: { readonly name: string; readonly variable: string },
): string | undefined {
  const named = environment[variable] ?? ''
  const onPath = (environment['PATH'] ?? '')
    .split(delimiter)
    .map((folder) => join(folder, named || name))
  const program = (named.includes('/') ? [named] : onPath).find(isProgram)
  if (program !== undefined || named === '') return program
  throw new Error(
    `${variable}=${named} is not a program: name the binary of ${name}, or unset ${variable}`,
  )
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path).isFile()
  } catch {
    // The file is missing or not executable.
    return false
  }
}
