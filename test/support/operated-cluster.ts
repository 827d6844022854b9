// Real members that read their cluster from a membership file, as under the operator. The file is
// updated like a mounted ConfigMap.

import { mkdir, rename, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { clusterIdOf, describeInitialCluster } from '../../lib/contracts/identity.ts'
import type { Status } from '../../member/src/wire/rest-contract.ts'
import { eventually } from './eventually.ts'
import { pollJson } from './poll.ts'
import { freePorts, type MemberProcess, ProcessCluster } from './process-cluster.ts'

/** The cluster token. */
export const TOKEN = 'b7f0c2de-uid'

/** Members that read their cluster from a file, each with a probe port of its own. */
export class OperatedCluster {
  readonly cluster: ProcessCluster
  readonly probePorts: readonly number[]
  epoch = 0

  constructor(made: ProcessCluster, probePorts: readonly number[]) {
    this.cluster = made
    this.probePorts = probePorts
  }

  static async create(count: number): Promise<OperatedCluster> {
    return new OperatedCluster(await ProcessCluster.create(count), await freePorts(count))
  }

  get file(): string {
    return join(this.cluster.directory, 'config', 'membership.json')
  }

  get initialCluster(): string {
    const initialMembers = this.cluster.members.map(({ name, peerPort }) => ({
      name,
      peerUrls: [`http://127.0.0.1:${peerPort}`],
    }))
    return describeInitialCluster(initialMembers)
  }

  document(changed: object = {}, entries: Readonly<Record<string, object>> = {}): object {
    const members = this.cluster.members.map(({ name, peerPort }, ordinal) => ({
      name,
      ordinal,
      incarnation: 1,
      state: 'Voter',
      peerUrl: `http://127.0.0.1:${peerPort}`,
      ...entries[name],
    }))
    return {
      schema: 1,
      cluster: 'test/demo',
      token: TOKEN,
      phase: 'Bootstrapping',
      clusterId: clusterIdOf(TOKEN, this.initialCluster),
      epoch: ++this.epoch,
      initialCluster: this.initialCluster,
      members,
      ...changed,
    }
  }

  /** Updates the file as the kubelet does: it writes a new directory, then replaces the symlink. */
  async publish(document: object): Promise<void> {
    const volume = join(this.cluster.directory, 'config')
    const data = `..data_${this.epoch}`
    await mkdir(join(volume, data), { recursive: true })
    await writeFile(join(volume, data, 'membership.json'), JSON.stringify(document))
    await symlink(data, join(volume, '..data_tmp'))
    await rename(join(volume, '..data_tmp'), join(volume, '..data'))
    await symlink('..data/membership.json', this.file).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error
    })
  }

  flags(member: MemberProcess): string[] {
    const flags = this.cluster.flags(member).filter((flag) => !flag.startsWith('-initial-cluster'))
    const port = this.probePorts[this.cluster.members.indexOf(member)]!
    return [
      ...flags,
      `-membership-file=${this.file}`,
      `-listen-metrics-urls=http://127.0.0.1:${port}`,
      `-termination-log=${this.terminationLog(member)}`,
    ]
  }

  terminationLog(member: MemberProcess): string {
    return join(this.cluster.directory, `${member.name}.end`)
  }

  start(...members: readonly MemberProcess[]): void {
    for (const member of members) this.cluster.start(member, this.flags(member))
  }

  status(member: MemberProcess): Promise<Status | undefined> {
    return pollJson(`${member.api}/v1/status`)
  }

  /** Resolves with the member's status once `condition` holds for it. */
  until(
    member: MemberProcess,
    what: string,
    condition: (status: Status) => boolean,
  ): Promise<Status> {
    return eventually(
      `${member.name} ${what}`,
      async () => {
        const status = await this.status(member)
        return status !== undefined && condition(status) ? status : undefined
      },
      { everyMs: 20, explain: () => this.cluster.outputs() },
    )
  }

  parked(member: MemberProcess, state: Status['dataDirectory']['state']): Promise<Status> {
    return this.until(member, `parked as ${state}`, (status) => {
      return status.state === 'parked' && status.dataDirectory.state === state
    })
  }

  /**
   * Returns the status codes of the startup, liveness and readiness probes, from the plaintext
   * listener.
   */
  async probes(member: MemberProcess): Promise<number[]> {
    const port = this.probePorts[this.cluster.members.indexOf(member)]!
    return Promise.all(
      ['startupz', 'livez', 'readyz'].map(async (probe) => {
        return (await fetch(`http://127.0.0.1:${port}/${probe}`)).status
      }),
    )
  }
}
