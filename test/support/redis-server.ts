// Starts a real redis-server, as the control of a test. It keeps nothing on disk. The test file
// first asks `hasPrograms(what, 'redis-server')`.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from './eventually.ts'
import { freePorts } from './free-ports.ts'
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
  const server = spawn(findProgram('redis-server') ?? 'redis-server', flags, {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const closed = new Promise((resolve) => server.once('close', resolve))
  let log = ''
  server.stdout.on('data', (chunk: Buffer) => {
    log = `${log}${chunk.toString()}`.slice(-4000)
  })
  const stop = async (): Promise<void> => {
    server.kill('SIGKILL')
    await closed
    rmSync(directory, { recursive: true, force: true })
  }
  try {
    await once(server, 'spawn')
    await eventually('redis-server accepts connections', () => {
      if (server.exitCode !== null) throw new Error(`redis-server did not start:\n${log}`)
      return log.includes('Ready to accept connections')
    })
  } catch (error) {
    await stop()
    throw error
  }
  return { host, port, url: `redis://${host}:${port}`, stop }
}
