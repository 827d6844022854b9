// Starts the servers of one side, and ends them together with its programs.

import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { freePortOffset, freePorts } from '../../support/free-ports.ts'
import { pollJson } from '../../support/poll.ts'
import { type ProcessOptions, TestProcess } from '../../support/test-process.ts'
import { startRedis } from '../compare/application/redis-servers.ts'
import type { Bench } from '../compare/measures/bench.ts'
import type { Target } from './stores.ts'

export class Servers {
  readonly #directory = mkdtempSync(join(tmpdir(), 'raftbase-queues-'))
  readonly #processes: TestProcess[] = []

  spawn([program, ...args]: readonly string[], options?: ProcessOptions): TestProcess {
    this.#processes.push(new TestProcess(program!, args, options))
    return this.#processes.at(-1)!
  }

  async start(side: string): Promise<Target[]> {
    if (side !== 'plain' && side !== 'durable') return this.#startMembers(resolve(side))
    const spawn: Bench['spawn'] = (command) => this.spawn(command).child
    const { port } = await startRedis(
      { workspace: { directory: this.#directory }, spawn } as Bench,
      {
        program: process.env['REDIS_SERVER'] ?? 'redis-server',
        isDurable: side === 'durable',
      },
    )
    return [{ side, port }]
  }

  /** Starts no server, because the programs themselves form the cluster. */
  async planInstances(side: string, count: number): Promise<Target[]> {
    const ports: number[] = []
    while (ports.length < count) ports.push(2379 + (await freePortOffset()))
    const discover = ports.map((port) => `127.0.0.1:${port}`)
    const secret = randomBytes(32).toString('hex')
    return ports.map((port) => ({
      side: resolve(side),
      port,
      discovery: { discover, secret, basePort: port, dataDir: join(this.#directory, `${port}`) },
    }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map((each) => each.stop('SIGKILL')))
    rmSync(this.#directory, { recursive: true })
  }

  async #startMembers(side: string): Promise<Target[]> {
    const ports = await freePorts(9)
    const url = (index: number) => `http://127.0.0.1:${ports[index]}`
    const peers = [0, 1, 2].map((i) => `n${i}=${url(3 + i)}`)
    return Promise.all(
      peers.map(async (_, i) => {
        const member = this.spawn([
          process.execPath,
          join(side, 'member/raftbase.js'),
          `-name=n${i}`,
          `-data-dir=${this.#directory}/n${i}`,
          `-client-url=${url(i)}`,
          `-peer-url=${url(3 + i)}`,
          `-api-addr=127.0.0.1:${ports[6 + i]}`,
          `-initial-cluster=${peers.join()}`,
        ])
        // Until then, keys with a time to live need leases.
        await member.until('the feature level to rise', async () => {
          const status = await pollJson(`${url(6 + i)}/v1/status`)
          return ((status as { featureLevel?: number } | undefined)?.featureLevel ?? 0) >= 3
        })
        return { side, port: ports[i]! }
      }),
    )
  }
}
