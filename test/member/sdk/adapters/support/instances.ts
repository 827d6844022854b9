// Runs an application in three processes, each with an embedded member, until the test ends. The
// application is a program that imports instance.ts.

import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { BUNDLED_MEMBER } from '../../../../support/bundled-member.ts'
import { eventually } from '../../../../support/eventually.ts'
import {
  freePorts,
  type MemberProcess,
  ProcessCluster,
} from '../../../../support/process-cluster.ts'
import type { InstanceArguments } from './instance.ts'

const COUNT = 3

export class Instances {
  readonly cluster: ProcessCluster
  readonly #ports: readonly number[]
  readonly #given: unknown

  private constructor(cluster: ProcessCluster, ports: readonly number[], given: unknown) {
    this.cluster = cluster
    this.#ports = ports
    this.#given = given
  }

  /** Nothing runs yet. */
  static async created(program: string, given?: unknown): Promise<Instances> {
    const cluster = await ProcessCluster.create(COUNT)
    onTestFinished(() => cluster.destroy())
    cluster.program = program
    cluster.nodeFlags = []
    return new Instances(cluster, await freePorts(COUNT), given)
  }

  /** Resolves once every instance answers HTTP requests and all agree on a leader. */
  static async started(program: string, given?: unknown): Promise<Instances> {
    const instances = await Instances.created(program, given)
    await Promise.all(instances.cluster.members.map((instance) => instances.start(instance)))
    await instances.cluster.agreedLeader()
    return instances
  }

  get running(): MemberProcess[] {
    return this.cluster.running
  }

  /** Returns the URL of a path of the instance's application. */
  url(instance: MemberProcess, path = ''): string {
    return `http://127.0.0.1:${this.#portOf(instance)}${path}`
  }

  /** Starts an instance on its data, and waits until its application answers with any status. */
  async start(instance: MemberProcess): Promise<void> {
    const { cluster } = this
    const argv: InstanceArguments = {
      bundle: join(BUNDLED_MEMBER, '../plain/bundle'),
      port: this.#portOf(instance),
      given: this.#given,
      settings: {
        name: instance.name,
        dataDir: instance.dataDir,
        clientUrl: `http://127.0.0.1:${instance.clientPort}`,
        peerUrl: `http://127.0.0.1:${instance.peerPort}`,
        apiAddr: `127.0.0.1:${instance.apiPort}`,
        initialCluster: cluster.initialCluster,
        initialClusterToken: cluster.token,
      },
    }
    cluster.start(instance, [JSON.stringify(argv)])
    const answers = async (): Promise<boolean> => {
      if (instance.child === undefined) throw new Error(`the instance ended:\n${instance.output}`)
      return fetch(this.url(instance), { method: 'HEAD' }).then(Boolean, () => false)
    }
    await eventually(`${instance.name} answers`, answers, { explain: () => cluster.outputs() })
  }

  /** Kills the leader's process and returns it, without waiting for the election. */
  async killLeader(): Promise<MemberProcess> {
    const leader = await this.cluster.agreedLeader()
    await this.cluster.kill(leader)
    return leader
  }

  /** Kills all instances but one, which it returns. */
  async loseMajority(): Promise<MemberProcess> {
    const [survivor, ...others] = this.running
    await Promise.all(others.map((instance) => this.cluster.kill(instance)))
    return survivor!
  }

  #portOf(instance: MemberProcess): number {
    return this.#ports[this.cluster.members.indexOf(instance)]!
  }
}
