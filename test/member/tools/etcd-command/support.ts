// Runs programs named etcd, so that tests can give each the same command line: a link to raftbase,
// and the real etcd if it is installed.

import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, onTestFinished } from 'vitest'
import { ETCD, RETRIES, SYSTEM } from '../../../system/etcd-api/support/etcd-cluster.ts'
import { ask } from '../../../system/etcd-api/support/http-client.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePorts } from '../../../support/process-cluster.ts'
import { TestProcess } from '../../../support/test-process.ts'

export const LAUNCHER = join(import.meta.dirname, '../../../../member/raftbase.js')
const WAIT_MS = 60_000

export type Kind = 'raftbase' | 'etcd'
export type Environment = Readonly<Record<string, string>>
export type LogLine = Readonly<Record<string, unknown>>

export function onProgram(define: (kind: Kind) => void): void {
  describe(`on ${SYSTEM}`, { retry: RETRIES }, () => {
    define(SYSTEM)
  })
}

export class Process extends TestProcess {
  /** The parsed log lines. Throws if a line is not JSON. */
  get lines(): readonly LogLine[] {
    return parseLines(this.stderr)
  }
}

/** A working directory for one test. Its processes end with the test. */
export class Machine {
  readonly directory = mkdtempSync(join(tmpdir(), 'raftbase-as-etcd-'))
  readonly #program: readonly string[]
  readonly #processes: Process[] = []

  constructor(kind: Kind) {
    const link = join(this.directory, 'etcd')
    symlinkSync(LAUNCHER, link)
    this.#program = kind === 'etcd' ? [ETCD!] : [process.execPath, link]
    onTestFinished(async () => {
      await Promise.all(this.#processes.map((one) => one.stop('SIGKILL')))
      rmSync(this.directory, { recursive: true, force: true })
    })
  }

  /** Starts the program with only the given environment. */
  start(argv: readonly string[], env: Environment = {}): Process {
    return this.run([...this.#program, ...argv], env)
  }

  run(command: readonly string[], env: Environment = {}): Process {
    const started = new Process(command[0]!, command.slice(1), { cwd: this.directory, env })
    this.#processes.push(started)
    return started
  }
}

export interface Urls {
  readonly client: string
  readonly peer: string
  readonly metrics: string
}

export async function freeUrls(scheme = 'http'): Promise<Urls> {
  const [client, peer, metrics] = await freePorts(3)
  return {
    client: `${scheme}://127.0.0.1:${client}`,
    peer: `${scheme}://127.0.0.1:${peer}`,
    metrics: `http://127.0.0.1:${metrics}`,
  }
}

export function urlFlags({ client, peer }: Urls): readonly string[] {
  return [
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
  ]
}

/** Parses the complete lines as JSON, and ignores a partial last line. */
export function parseLines(text: string): readonly LogLine[] {
  const lines = text.split('\n').slice(0, -1)
  return lines.map((line) => JSON.parse(line) as LogLine)
}

export interface Answer {
  readonly error?: string
  readonly message?: string
  readonly header: { readonly member_id: string }
  readonly member: { readonly ID: string }
  readonly members: readonly Readonly<Record<string, unknown>>[]
  readonly kvs?: readonly { readonly value: string }[]
  readonly alarms?: readonly { readonly alarm: string }[]
}

/** Calls the JSON gateway. */
export async function call(
  url: string,
  request: object = {},
  tls: Parameters<typeof ask>[1] = {},
): Promise<Answer> {
  const { body } = await ask(url, { method: 'POST', body: JSON.stringify(request), ...tls })
  return JSON.parse(body) as Answer
}

/** Retries the call until it succeeds. */
export function callUntilDone(...given: Parameters<typeof call>): Promise<Answer> {
  let last = ''
  const attempt = async (): Promise<Answer | undefined> => {
    const answer = await call(...given)
    last = JSON.stringify(answer)
    return answer.message === undefined ? answer : undefined
  }
  return eventually(given[0], attempt, { timeoutMs: WAIT_MS, everyMs: 200, explain: () => last })
}

/** Resolves with the body once the URL responds with this status. */
export function waitForStatus(url: string, status: number): Promise<string> {
  const attempt = async (): Promise<string | undefined> => {
    const answer = await ask(url)
    return answer.status === status ? answer.body : undefined
  }
  return eventually(`${status} from ${url}`, attempt, { timeoutMs: WAIT_MS, everyMs: 100 })
}
