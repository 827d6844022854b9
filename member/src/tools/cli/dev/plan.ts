// Plans the names, ports and data directories of the members and clients of `raftbase dev`, and
// checks that they are available. It starts nothing.

import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmdirSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join, relative } from 'node:path'
import { whyUnwritable } from '../../../../../lib/config/text-file.ts'
import { MEMBER_ARGS_VARIABLE } from '../../../../../lib/contracts/application.ts'
import { CLIENT_VARIABLE, type ClientSettings } from '../../../../../lib/contracts/client-pod.ts'
import { httpUrl } from '../../../config/address.ts'
import { DEV_MEMBER_COUNTS } from '../../../config/settings.ts'
import { certificateFlags, type DevCertificates } from './certificates.ts'

const LOOPBACK = '127.0.0.1'
/**
 * `localhost` may resolve to either, so another process on one of them could get a member's
 * traffic.
 */
const LOOPBACKS = [LOOPBACK, '::1']
const CLIENT_PORT = 2379
const PEER_PORT = 2380
const API_PORT = 8080
const PROGRAM_PORT = 3000

/** A program of the user's that embeds the member, or is a client. */
export interface PlannedProgram {
  readonly command: string
  readonly args: readonly string[]
  /** The program gets this as the variable PORT. */
  readonly port: number
  /** These variables hold the settings of its member or client. */
  readonly variables: Readonly<Record<string, string>>
}

export interface PlannedProcess {
  readonly name: string
  readonly ports: readonly { readonly port: number; readonly use: string }[]
  /** The member's flags. A client has none. */
  readonly argv: readonly string[] | undefined
  readonly program: PlannedProgram | undefined
}

export interface PlannedMember extends PlannedProcess {
  readonly clientUrl: string
  readonly peerUrl: string
  readonly apiUrl: string
  /** The absolute path. */
  readonly dataDir: string
  /** The path as a user would write it. */
  readonly displayDataDir: string
  readonly argv: readonly string[]
}

export function planMembers(options: {
  readonly count: number
  /** The absolute path. */
  readonly dataDir: string
  readonly workingDirectory: string
  /** This is added to every port. */
  readonly portOffset: number
  readonly isSecure: boolean
  /** The command line of the user's program, if there is one. */
  readonly program?: readonly string[]
}): readonly PlannedMember[] {
  const numbers = Array.from({ length: options.count }, (_, position) => position)
  const { portOffset, isSecure } = options
  const [command, ...args] = options.program ?? []
  const url = (port: number): string => httpUrl({ host: LOOPBACK, port, isSecure })
  const peerPort = (i: number) => PEER_PORT + portOffset + 2 * i
  const cluster = numbers.map((i) => `n${i + 1}=${url(peerPort(i))}`).join(',')
  return numbers.map((i) => {
    const name = `n${i + 1}`
    const client = CLIENT_PORT + portOffset + 2 * i
    const peer = peerPort(i)
    const api = API_PORT + portOffset + i
    const port = PROGRAM_PORT + portOffset + i
    const dataDir = join(options.dataDir, name)
    const relativePath = relative(options.workingDirectory, dataDir)
    const flags = {
      name,
      'data-dir': dataDir,
      'client-url': url(client),
      'peer-url': url(peer),
      'api-addr': `${LOOPBACK}:${api}`,
      'initial-cluster': cluster,
      'initial-cluster-token': 'raftbase-dev',
      ...(isSecure ? certificateFlags(options.dataDir) : {}),
    }
    const argv = Object.entries(flags).map(([flag, value]) => `-${flag}=${value}`)
    const variables = { [MEMBER_ARGS_VARIABLE]: JSON.stringify(argv) }
    const program = command === undefined ? undefined : { command, args, port, variables }
    return {
      name,
      clientUrl: url(client),
      peerUrl: url(peer),
      apiUrl: url(api),
      ports: [
        { port: client, use: `client port of ${name}` },
        { port: peer, use: `peer port of ${name}` },
        { port: api, use: `API port of ${name}` },
        ...(program === undefined ? [] : [{ port, use: `PORT of ${name}` }]),
      ],
      program,
      dataDir,
      displayDataDir: relativePath.startsWith('..') ? dataDir : relativePath,
      argv,
    }
  })
}

/** Clients run the same program as the members, on the ports that follow theirs. */
export function planClients(
  members: readonly PlannedMember[],
  count: number,
  certificates: DevCertificates | undefined,
): readonly PlannedProcess[] {
  const last = members.at(-1)?.program
  if (last === undefined) return []
  const endpoints = members.map(({ clientUrl }) => clientUrl)
  const tls = certificates && {
    caFile: certificates.caFile,
    certFile: certificates.client.certificate,
    keyFile: certificates.client.key,
  }
  return Array.from({ length: count }, (_, i) => {
    const [name, port] = [`c${i + 1}`, last.port + 1 + i]
    const settings: ClientSettings = { name, endpoints, ...tls }
    const program = { ...last, port, variables: { [CLIENT_VARIABLE]: JSON.stringify(settings) } }
    return { name, ports: [{ port, use: `PORT of ${name}` }], argv: undefined, program }
  })
}

/**
 * Returns one line that says why the members cannot be started, or undefined if they can. Creates
 * the data directory.
 */
export async function findObstacle(
  members: readonly PlannedMember[],
  dataDir: string,
  clients: readonly PlannedProcess[] = [],
): Promise<string | undefined> {
  const taken: string[] = []
  for (const { port, use } of [...members, ...clients].flatMap(({ ports }) => ports)) {
    for (const host of LOOPBACKS) {
      const refusal = await whyRefused(host, port)
      if (refusal === undefined) continue
      taken.push(`${port} (${use}${refusal === 'EADDRINUSE' ? '' : `: ${refusal}`})`)
      break
    }
  }
  if (taken.length > 0) {
    const ports = taken.length === 1 ? 'port is' : 'ports are'
    const which = taken.length === 1 ? 'this' : 'these'
    return `${which} ${ports} taken: ${taken.join(', ')}; --port-offset moves them all`
  }
  return whyUnusable(dataDir) ?? otherCluster(members, dataDir)
}

/**
 * Returns the error code of an attempt to listen. It is undefined if the port is free, or if this
 * machine lacks the address family.
 */
async function whyRefused(host: string, port: number): Promise<string | undefined> {
  const server = createServer()
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject)
      server.listen({ host, port, exclusive: true }, resolve)
    })
    return undefined
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? String(error.code) : String(error)
    return code === 'EADDRNOTAVAIL' || code === 'EAFNOSUPPORT' ? undefined : code
  } finally {
    if (server.listening) await new Promise((resolve) => server.close(resolve))
  }
}

/**
 * Tries to write as a member will, because permissions alone prove nothing for root or on a
 * read-only disk.
 */
function whyUnusable(dataDir: string): string | undefined {
  try {
    makeDirectory(dataDir)
    accessSync(dataDir, constants.R_OK | constants.W_OK | constants.X_OK)
    rmdirSync(mkdtempSync(join(dataDir, '.probe-')))
    return undefined
  } catch (error) {
    return `the directory ${dataDir} ${whyUnwritable((error as NodeJS.ErrnoException).code)}`
  }
}

/**
 * Creates the parents first. `recursive` would loop forever below a directory such as /proc, where
 * nothing can be created.
 */
function makeDirectory(path: string): void {
  if (existsSync(path)) return
  makeDirectory(dirname(path))
  mkdirSync(path, { mode: 0o700 })
}

/**
 * Detects the data of a cluster of another size, whose members would wait for each other in vain.
 */
function otherCluster(members: readonly PlannedMember[], dataDir: string): string | undefined {
  const names = readdirSync(dataDir)
  const count = DEV_MEMBER_COUNTS.findLast((size) => names.includes(`n${size}`)) ?? 0
  if (count === 0 || count === members.length) return undefined
  return `${dataDir} holds a cluster of ${count}: use --members ${count} or another --data-dir`
}
