// A real S3 server for tests: versitygw, as `make s3-server` builds it. It checks signatures and honours If-None-Match, and
// keeps each bucket in a folder.

import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from './process-cluster.ts'
import { TestProcess } from './test-process.ts'
import { findProgram, unavailable } from './tools.ts'

const BUILT = join(import.meta.dirname, '../../node_modules/.cache/raftbase-s3/versitygw')

/** The path of the static binary, or undefined if it is not installed. */
export const S3_SERVER =
  process.env['RAFTBASE_TEST_S3_SERVER'] ?? (existsSync(BUILT) ? BUILT : findProgram('versitygw'))

export function hasS3Server(what: string): boolean {
  return S3_SERVER !== undefined || unavailable(what, 'install Go and run make s3-server')
}

export const S3_BUCKET = 'backups'
export const S3_KEYS = { accessKeyId: 'test-access', secretAccessKey: 'test/secret+key' } as const

export interface S3Server {
  readonly endpoint: string
  readonly pid: number
  /** The bucket's folder as the server sees it, also on a small disk. It needs Linux. */
  readonly bucketPath: string
  /** Kills the server and starts it again afterwards. A small disk would lose its files. */
  whileDown(during: () => Promise<void>): Promise<void>
  stop(): Promise<void>
}

interface S3ServerOptions {
  readonly tls?: { readonly certificate: string; readonly key: string }
  /** The size limit of the bucket. It requires {@link canMountSmallDisks}. */
  readonly sizeBytes?: number
}

/** True if a process can mount a small private file system here. */
export function canMountSmallDisks(): boolean {
  const [program, ...args] = withSmallDisk(tmpdir(), 4096)
  return (
    spawnSync(program!, [...args, 'true']).status === 0 ||
    unavailable('a full disk', 'run on Linux, with user namespaces allowed')
  )
}

/**
 * Returns a command prefix that gives its program a private file system of this size at `folder`.
 */
export function withSmallDisk(folder: string, sizeBytes: number): readonly string[] {
  const script = `mount -t tmpfs -o size=${sizeBytes} tmpfs "$0" && exec "$@"`
  return ['unshare', '--map-root-user', '--mount', 'sh', '-c', script, folder]
}

export async function startS3Server({ tls, sizeBytes }: S3ServerOptions = {}): Promise<S3Server> {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-s3-'))
  const at = (...names: readonly string[]): string => join(folder, ...names)
  for (const path of [at('data', S3_BUCKET), at('meta')]) mkdirSync(path, { recursive: true })
  if (tls !== undefined) {
    writeFileSync(at('tls.crt'), tls.certificate)
    writeFileSync(at('tls.key'), tls.key)
  }
  const [port] = (await freePorts(1)) as [number]
  const [program, ...args] = [
    ...(sizeBytes === undefined ? [] : withSmallDisk(at('data', S3_BUCKET), sizeBytes)),
    S3_SERVER!,
    `--port=127.0.0.1:${port}`,
    '--quiet',
    ...(tls === undefined ? [] : ['--cert', at('tls.crt'), '--key', at('tls.key')]),
    'posix',
    `--sidecar=${at('meta')}`,
    at('data'),
  ]
  const keys = { ROOT_ACCESS_KEY: S3_KEYS.accessKeyId, ROOT_SECRET_KEY: S3_KEYS.secretAccessKey }
  let server: TestProcess
  const stop = async (): Promise<void> => {
    await server.stop('SIGKILL')
    rmSync(folder, { recursive: true, force: true })
  }
  const start = async (): Promise<void> => {
    server = new TestProcess(program, args, { env: { PATH: process.env['PATH'], ...keys } })
    try {
      await server.until('an S3 server that listens', () => listens(port))
    } catch (error) {
      await stop()
      throw error
    }
  }
  await start()
  return {
    endpoint: `${tls === undefined ? 'http' : 'https'}://127.0.0.1:${port}`,
    get pid() {
      return server.child.pid!
    },
    get bucketPath() {
      return `/proc/${server.child.pid}/root${at('data', S3_BUCKET)}`
    },
    async whileDown(during) {
      await server.stop('SIGKILL')
      await during()
      await start()
    },
    stop,
  }
}

function listens(port: number): Promise<true | undefined> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', () => resolve(undefined))
  })
}
