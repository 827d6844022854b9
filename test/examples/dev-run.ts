// Runs a program three times under `raftbase dev`, on free ports, until the test ends.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { ROOT } from '../support/documents.ts'
import { freePortOffset } from '../support/free-ports.ts'
import { TestProcess } from '../support/test-process.ts'

const PRELOAD = new URL('from-sources.ts', import.meta.url).href
const API_PORTS = [8080, 8081, 8082]

export class DevRun extends TestProcess {
  readonly #portOffset: number

  static async start(program: string): Promise<DevRun> {
    const run = new DevRun(program, await freePortOffset())
    await run.until('a leader', () => run.leader)
    return run
  }

  private constructor(program: string, portOffset: number) {
    const cwd = mkdtempSync(join(tmpdir(), 'raftbase-dev-run-'))
    const dev = ['dev', `--port-offset=${portOffset}`]
    const command = [process.execPath, '--import', PRELOAD, program]
    const argv = [join(ROOT, 'member/raftbase.js'), ...dev, '--', ...command]
    super(process.execPath, argv, { cwd, env: { ...process.env, HOST: '127.0.0.1' } })
    this.#portOffset = portOffset
    onTestFinished(async ({ task }) => {
      await this.stop()
      rmSync(cwd, { recursive: true, maxRetries: 5 })
      if (task.result?.state === 'fail') console.info(this.output)
    })
  }

  /** The Raft leader in the latest table. */
  get leader(): string | undefined {
    return [...this.output.matchAll(/^(n\d) +leader /gm)].at(-1)?.[1]
  }

  /** Transfers leadership to this instance. Only the leader accepts that, so all are asked. */
  async makeLeader(target: string): Promise<void> {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ target }),
    }
    const ask = (port: number) =>
      fetch(`http://127.0.0.1:${port + this.#portOffset}/cluster/leader`, request)
    const leads = async () => {
      const responses = await Promise.all(API_PORTS.map(ask))
      return responses.some(({ ok }) => ok) && this.leader === target
    }
    await this.until(`${target} to lead`, leads)
  }

  /** Returns the matches among the lines that this instance has printed. */
  printed(name: string, pattern: RegExp): RegExpExecArray[] {
    return [...this.output.matchAll(new RegExp(`^${name}\\W+${pattern.source}$`, 'gm'))]
  }

  /** Stops the command as Ctrl-C does, and resolves with its exit code. */
  override stop(): Promise<number | NodeJS.Signals> {
    return super.stop('SIGINT')
  }
}
