// A cluster of raftbase or etcd that grows and shrinks through etcd's Cluster service. Both systems
// get the same flags. An initial member has a cluster token, but a joining member has none, because
// no command prints it.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as wire from '../../../../member/src/wire/cluster.gen.ts'
import { BUNDLED_MEMBER } from '../../../support/bundled-member.ts'
import { eventually } from '../../../support/eventually.ts'
import { freePorts } from '../../../support/process-cluster.ts'
import { QUICK_GO } from '../../../support/quick-go.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { memberList, memberStatus } from './administration-client.ts'
import { EtcdClient, Refused } from './etcd-client.ts'
import { ETCD } from './etcd-cluster.ts'

const SERVICE = 'etcdserverpb.Cluster'
const WAIT_MS = 60_000

const TOKEN = 'only-founders-know'

export type Program = 'raftbase' | 'raftbase etcd' | 'etcd'

const COMMANDS: Readonly<Record<Program, readonly (string | undefined)[]>> = {
  raftbase: [process.execPath, BUNDLED_MEMBER],
  'raftbase etcd': [process.execPath, BUNDLED_MEMBER, 'etcd'],
  etcd: [ETCD],
}

/** The directory and ports on which one member can run. */
export class Machine {
  readonly name: string
  readonly dataDir: string
  readonly clientUrl: string
  readonly peerUrl: string
  readonly apiAddress: string
  /** The latest process. */
  process: TestProcess | undefined

  constructor(name: string, directory: string, [client, peer, api]: readonly number[]) {
    this.name = name
    this.dataDir = join(directory, name)
    this.clientUrl = `http://127.0.0.1:${client}`
    this.peerUrl = `http://127.0.0.1:${peer}`
    this.apiAddress = `127.0.0.1:${api}`
  }

  /** Runs the call on a new connection. */
  async ask<Answer>(call: (client: EtcdClient) => Promise<Answer>): Promise<Answer> {
    const client = new EtcdClient(this.clientUrl)
    try {
      return await call(client)
    } finally {
      client.close()
    }
  }

  async list(): Promise<readonly wire.Member[]> {
    return (await this.ask(memberList)).members
  }

  async id(): Promise<bigint> {
    return (await this.ask(memberStatus)).header!.memberId
  }

  async add(peerURLs: readonly string[], isLearner: boolean): Promise<wire.MemberAddResponse> {
    const request = wire.encodeMemberAddRequest({ peerURLs, isLearner })
    return wire.decodeMemberAddResponse(await this.#change('MemberAdd', request))
  }

  async update(ID: bigint, peerURLs: readonly string[]): Promise<wire.MemberUpdateResponse> {
    const request = wire.encodeMemberUpdateRequest({ ID, peerURLs })
    return wire.decodeMemberUpdateResponse(await this.#change('MemberUpdate', request))
  }

  async promote(ID: bigint): Promise<wire.MemberPromoteResponse> {
    const request = wire.encodeMemberPromoteRequest({ ID })
    return wire.decodeMemberPromoteResponse(await this.#change('MemberPromote', request))
  }

  async remove(ID: bigint): Promise<wire.MemberRemoveResponse> {
    const request = wire.encodeMemberRemoveRequest({ ID })
    return wire.decodeMemberRemoveResponse(await this.#change('MemberRemove', request))
  }

  get output(): string {
    return this.process?.stderr ?? ''
  }

  get ended(): TestProcess['ended'] {
    return this.process!.ended
  }

  async kill(): Promise<void> {
    await this.process?.kill()
  }

  #change(method: string, request: Uint8Array): Promise<Uint8Array> {
    return this.ask((client) => client.ask(`${SERVICE}/${method}`, request))
  }
}

interface StartOptions {
  /** These flags override the defaults. */
  readonly flags?: Readonly<Record<string, string>>
  readonly environment?: Readonly<Record<string, string>>
}

export class ChangingCluster {
  readonly machines: readonly Machine[]
  readonly #program: Program
  readonly #directory: string

  private constructor(program: Program, directory: string, machines: readonly Machine[]) {
    this.#program = program
    this.#directory = directory
    this.machines = machines
  }

  /** Allocates the machines without starting any. */
  static async create(program: Program, count: number): Promise<ChangingCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'raftbase-changing-'))
    const ports = await freePorts(3 * count)
    const machines = Array.from(
      { length: count },
      (_, i) => new Machine(`m${i + 1}`, directory, ports.slice(3 * i)),
    )
    return new ChangingCluster(program, directory, machines)
  }

  /** Bootstraps a cluster, and resolves once all initial members are listed as started. */
  async bootstrap(
    initialMembers: readonly Machine[],
    flags: StartOptions['flags'] = {},
  ): Promise<void> {
    const initial = { 'initial-cluster': listOf(initialMembers), 'initial-cluster-token': TOKEN }
    for (const machine of initialMembers) this.#start(machine, { flags: { ...initial, ...flags } })
    for (const machine of initialMembers) await this.started(machine, machine)
  }

  join(machine: Machine, initialCluster: string, options: StartOptions = {}): void {
    const initial = { 'initial-cluster': initialCluster, 'initial-cluster-state': 'existing' }
    this.#start(machine, { ...options, flags: { ...initial, ...options.flags } })
  }

  /** Resolves with the machine's entry once `asked` lists it with its client URL. */
  started(machine: Machine, asked: Machine): Promise<wire.Member> {
    return this.until(`${machine.name} has started`, async () => {
      const members = await asked.list().catch(unlessRefused)
      return members?.find(({ clientURLs }) => clientURLs.includes(machine.clientUrl))
    })
  }

  /** Resolves with the machine that reports itself as the leader. */
  leaderOf(machines: readonly Machine[]): Promise<Machine> {
    return this.until('a leader', async () => {
      const all = await Promise.all(machines.map((one) => one.ask(memberStatus)))
      return machines.find((_, i) => all[i]!.leader === all[i]!.header!.memberId)
    })
  }

  /** Retries the call while it fails with one of these errors, as kubeadm does. */
  retryOn<Answer>(refusals: readonly string[], call: () => Promise<Answer>): Promise<Answer> {
    return this.until(`an answer other than ${refusals.join(', ')}`, () =>
      call().catch((error: unknown) => {
        const isPassing =
          error instanceof Refused && refusals.includes(`${error.code} ${error.message}`)
        if (isPassing) return undefined
        throw error
      }),
    )
  }

  until<T>(what: string, probe: () => Promise<T | undefined>): Promise<T> {
    const explain = (): string =>
      this.machines.map(({ name, output }) => `--- ${name}\n${output.slice(-3000)}`).join('\n')
    return eventually(what, probe, { timeoutMs: WAIT_MS, everyMs: 100, explain })
  }

  async destroy(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.kill()))
    await rm(this.#directory, { recursive: true, force: true })
  }

  #start(machine: Machine, { flags, environment }: StartOptions): void {
    const all = {
      name: machine.name,
      'data-dir': machine.dataDir,
      'listen-client-urls': machine.clientUrl,
      'advertise-client-urls': machine.clientUrl,
      'listen-peer-urls': machine.peerUrl,
      'initial-advertise-peer-urls': machine.peerUrl,
      ...(this.#program === 'raftbase' ? { 'api-addr': machine.apiAddress } : {}),
      ...flags,
    }
    const [program, ...args] = [
      ...COMMANDS[this.#program],
      ...Object.entries(all).map(([name, value]) => `--${name}=${value}`),
    ]
    const { PATH, TMPDIR } = process.env
    const env = { PATH, TMPDIR, ...QUICK_GO, ...environment }
    machine.process = new TestProcess(program!, args as string[], { env })
  }
}

/** Formats the machines as a value for -initial-cluster. */
export function listOf(machines: readonly Machine[]): string {
  return machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',')
}

/** Ignores the refusal or reset from a member that is not up yet, and rethrows other errors. */
export function unlessRefused(error: unknown): undefined {
  if (error instanceof Refused) return undefined
  throw error
}
