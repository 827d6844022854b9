// A member as a service unit runs it: the same flags at every start, and some more on occasion.

import {
  type Answer,
  callUntilDone,
  freeUrls,
  LAUNCHER,
  type Machine,
  type Process,
  type Urls,
  urlFlags,
} from './support.ts'

export class Unit {
  readonly name: string
  readonly urls: Urls
  readonly #machine: Machine

  static async on(machine: Machine, name: string): Promise<Unit> {
    return new Unit(machine, name, await freeUrls())
  }

  private constructor(machine: Machine, name: string, urls: Urls) {
    this.#machine = machine
    this.name = name
    this.urls = urls
  }

  get flags(): readonly string[] {
    return [`--name=${this.name}`, ...urlFlags(this.urls)]
  }

  /** The REST API uses the metrics port, which is free because the unit has no metrics listener. */
  get apiFlag(): string {
    return `--api-addr=${new URL(this.urls.metrics).host}`
  }

  start(...more: readonly string[]): Process {
    return this.#machine.start([...this.flags, '--strict-reconfig-check=false', ...more])
  }

  async serve(...more: readonly string[]): Promise<Process> {
    const run = this.start(...more)
    await run.prints('ready to serve client requests')
    return run
  }

  ask(path: string, request: object = {}): Promise<Answer> {
    return callUntilDone(`${this.urls.client}/v3/${path}`, request)
  }

  async put(value: string): Promise<void> {
    await this.ask('kv/put', { key: btoa('k'), value: btoa(value) })
  }

  async get(): Promise<string> {
    return atob((await this.ask('kv/range', { key: btoa('k') })).kvs?.[0]?.value ?? '')
  }

  async memberNames(): Promise<readonly string[]> {
    const { members } = await this.ask('cluster/member/list')
    return members.map(({ name }) => String(name)).toSorted()
  }
}

/** Runs a command, and rejects unless it exits with 0. */
export async function succeeds(machine: Machine, command: readonly string[]): Promise<Process> {
  const run = machine.run(command, { PATH: process.env['PATH']! })
  if ((await run.ended) !== 0) throw new Error(`${command.join(' ')}: ${run.stderr}`)
  return run
}

export function raftbase(machine: Machine, line: string): Promise<Process> {
  return succeeds(machine, [process.execPath, LAUNCHER, ...line.split(' ')])
}
