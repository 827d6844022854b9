// Runs a program three times under `raftbase dev`, on free ports, until the test ends.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { ROOT } from '../support/documents.ts'
import { eventually } from '../support/eventually.ts'

const PRELOAD = new URL('from-sources.ts', import.meta.url).href
const API_PORTS = [8080, 8081, 8082]

export class DevRun {
  output = ''
  /** Stops the command as Ctrl-C does, and resolves with its exit code. */
  readonly stop: () => Promise<unknown>
  /** The ports stay below the range of ephemeral ports. */
  readonly #portOffset = 1000 + Math.floor(Math.random() * 20_000)
  #hasEnded = false

  static async start(program: string): Promise<DevRun> {
    for (let attempt = 1; ; attempt++) {
      const run = new DevRun(program)
      await run.until('a leader', () => run.#hasEnded || run.leader !== undefined)
      if (!run.#hasEnded) return run
      if (attempt === 5 || !run.output.includes('taken')) throw new Error(run.output)
    }
  }

  private constructor(program: string) {
    const cwd = mkdtempSync(join(tmpdir(), 'raftbase-dev-run-'))
    const dev = ['dev', `--port-offset=${this.#portOffset}`]
    const command = [process.execPath, '--import', PRELOAD, program]
    const argv = [join(ROOT, 'member/raftbase.js'), ...dev, '--', ...command]
    const child = spawn(process.execPath, argv, { cwd, env: { ...process.env, HOST: '127.0.0.1' } })
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => (this.output += chunk.toString()))
    }
    const closed = once(child, 'close').finally(() => (this.#hasEnded = true))
    this.stop = async () => {
      child.kill('SIGINT')
      return (await closed)[0]
    }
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
    await eventually(`${target} to lead`, leads, { explain: () => this.output })
  }

  /** Returns the matches among the lines that this instance has printed. */
  printed(name: string, pattern: RegExp): RegExpExecArray[] {
    return [...this.output.matchAll(new RegExp(`^${name}\\W+${pattern.source}$`, 'gm'))]
  }

  until<T>(what: string, probe: () => T | undefined | false): Promise<T> {
    return eventually(what, probe, { explain: () => this.output })
  }
}
