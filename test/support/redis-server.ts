// Starts a real redis-server, as the control of a test. It keeps nothing on disk. The test file
// first asks `hasPrograms(what, 'redis-server')`.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts } from './free-ports.ts'
import { TestProcess } from './test-process.ts'
import { findProgram } from './tools.ts'

export interface RedisServer {
  readonly host: string
  readonly port: number
  readonly url: string
  stop(): Promise<void>
}

export async function startRedisServer(): Promise<RedisServer> {
  const host = '127.0.0.1'
  const port = (await freePorts(1))[0]!
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-redis-'))
  const flags = ['--bind', host, '--port', `${port}`, '--dir', directory, '--save', '']
  const server = new TestProcess(findProgram('redis-server') ?? 'redis-server', flags)
  const stop = async (): Promise<void> => {
    await server.stop('SIGKILL')
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    await server.until('redis-server accepts connections', () =>
      server.output.includes('Ready to accept connections'),
    )
  } catch (error) {
    await stop()
    throw error
  }
  return { host, port, url: `redis://${host}:${port}`, stop }
}
