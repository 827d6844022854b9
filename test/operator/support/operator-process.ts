// A real operator process under test. It starts from a bundle of the sources by default, is
// observed through its log and health port, and is stopped by signals. It must not outlive its
// test.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { COMPILE_CACHE } from '../../support/quick-node.ts'
import { TestProcess } from '../../support/test-process.ts'
import { bundledOperator } from './bundled-operator.ts'

const NODE = process.execPath
const BUNDLED = [await bundledOperator()]
const CACHED = { NODE_COMPILE_CACHE: COMPILE_CACHE }

export interface LogLine {
  readonly level: string
  readonly msg: string
  readonly [field: string]: unknown
}

export class OperatorProcess {
  readonly name: string
  readonly log: LogLine[] = []
  readonly exited: Promise<number | string>
  readonly #process: TestProcess
  #exit: number | string | undefined
  #rest = ''

  constructor(options: {
    readonly name: string
    readonly kubeconfig: string
    readonly args?: readonly string[]
    /** The arguments of Node.js: its own flags, then a file. */
    readonly program?: readonly string[]
    readonly environment?: Readonly<Record<string, string>>
  }) {
    const { name, kubeconfig, args = [], program = BUNDLED, environment = {} } = options
    this.name = name
    const own = ['-kubeconfig', kubeconfig, '-metrics-addr', '127.0.0.1:0', '-identity', name]
    this.#process = new TestProcess(NODE, [...program, ...own, ...args], {
      stdio: ['ignore', 'inherit', 'pipe'],
      env: { PATH: process.env['PATH'], HOME: process.env['HOME'], ...CACHED, ...environment },
      onOutput: (text) => this.#read(text),
    })
    this.exited = this.#process.ended.then((exit) => (this.#exit = exit))
  }

  get pid(): number | undefined {
    return this.#process.child.pid
  }

  /** The exit code or signal, or undefined while the process runs. */
  get exit(): number | string | undefined {
    return this.#exit
  }

  get identity(): string {
    const identity = this.find('started')?.['identity']
    return typeof identity === 'string' ? identity : 'not started'
  }

  find(message: string): LogLine | undefined {
    return this.log.find(({ msg }) => msg === message)
  }

  get isLeading(): boolean {
    return this.#exit === undefined && this.find('leading') !== undefined
  }

  async hasStarted(): Promise<void> {
    await this.#process.until(`${this.name} has started`, () => this.find('caches synced'))
  }

  /** Fetches a path from the health port. */
  async get(path: string): Promise<{ readonly status: number; readonly text: string }> {
    const port = String(this.find('started')?.['port'])
    const answer = await fetch(`http://127.0.0.1:${port}${path}`)
    return { status: answer.status, text: await answer.text() }
  }

  /** Returns a metric's values, keyed by their labels in Prometheus' text format. */
  async metric(name: string): Promise<ReadonlyMap<string, number>> {
    const { text } = await this.get('/metrics')
    const lines = text.split('\n').filter((line) => line.startsWith(name) && !line.startsWith('#'))
    return new Map(
      lines.map((line) => {
        const at = line.lastIndexOf(' ')
        return [line.slice(name.length, at), Number(line.slice(at + 1))]
      }),
    )
  }

  signal(signal: 'SIGTERM' | 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
    this.#process.child.kill(signal)
  }

  async end(): Promise<void> {
    await this.#process.stop('SIGKILL')
  }

  #read(text: string): void {
    const lines = (this.#rest + text).split('\n')
    this.#rest = lines.pop() ?? ''
    for (const line of lines) {
      if (line.startsWith('{')) this.log.push(JSON.parse(line) as LogLine)
      else if (line !== '') this.log.push({ level: 'none', msg: line })
    }
  }
}

/** A kubeconfig for an API server that speaks plain HTTP; `remove` deletes it. */
export function plainKubeconfig(server: string): { path: string; remove: () => void } {
  const folder = mkdtempSync(join(tmpdir(), 'raftbase-kubeconfig-'))
  const path = join(folder, 'kubeconfig')
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    'current-context': 'test',
    clusters: [{ name: 'test', cluster: { server, 'insecure-skip-tls-verify': true } }],
    users: [{ name: 'test', user: {} }],
    contexts: [
      { name: 'test', context: { cluster: 'test', user: 'test', namespace: 'operators' } },
    ],
  }
  writeFileSync(path, JSON.stringify(config))
  return { path, remove: () => rmSync(folder, { recursive: true, force: true }) }
}
