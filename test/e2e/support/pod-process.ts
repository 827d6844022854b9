// Disrupts a pod's process from its node. It can be paused, as by a hypervisor, or cut off from an
// address or port, as by a firewall. A kind node is a container from which its pods' processes and
// networks can be reached.

import { getObject } from './kubectl.ts'
import { onNode } from './nodes.ts'
import type { PodObject } from './raft-cluster.ts'

interface Inspected {
  readonly info: {
    readonly pid: number
    readonly runtimeSpec: {
      readonly linux: {
        readonly namespaces: readonly { readonly type: string; readonly path?: string }[]
      }
    }
  }
}

export class PodProcess {
  readonly pod: string
  readonly #node: string
  readonly #pid: string
  /**
   * The pod's network namespace. It outlives the process, so a restarted container is in it too.
   */
  readonly #network: string

  private constructor(pod: string, where: { node: string; pid: string; network: string }) {
    this.pod = pod
    this.#node = where.node
    this.#pid = where.pid
    this.#network = where.network
  }

  /** Finds the process of the named or first container, which must be running. */
  static async of(namespace: string, name: string, container?: string): Promise<PodProcess> {
    const pod = await getObject<PodObject>(namespace, 'pod', name)
    const node = pod?.spec.nodeName
    const [, id] = /^containerd:\/\/(.+)/.exec(containerOf(pod, container)?.containerID ?? '') ?? []
    if (node === undefined || id === undefined) throw new Error(`${name} does not run`)
    const { info } = JSON.parse(await onNode(node, ['crictl', 'inspect', id])) as Inspected
    const network = info.runtimeSpec.linux.namespaces.find(({ type }) => type === 'network')?.path
    if (network === undefined || info.pid === 0)
      throw new Error(`${name} has no process of its own`)
    return new PodProcess(name, { node, pid: String(info.pid), network })
  }

  /** Pauses the process until {@link thaw}. Its sockets stay open. */
  async freeze(): Promise<void> {
    await onNode(this.#node, ['sh', '-c', `kill -STOP ${this.#pid}`])
  }

  async thaw(): Promise<void> {
    await onNode(this.#node, ['sh', '-c', `kill -CONT ${this.#pid}`])
  }

  async kill(): Promise<void> {
    await onNode(this.#node, ['sh', '-c', `kill -KILL ${this.#pid}`])
  }

  /** Silently drops everything that the pod sends to this address. */
  async cutOff(address: string): Promise<void> {
    await this.#filter('--insert', ['OUTPUT', '--destination', address])
  }

  async reconnect(address: string): Promise<void> {
    await this.#filter('--delete', ['OUTPUT', '--destination', address])
  }

  /** Drops the pod's new connections to this port. Existing connections continue. */
  async stopDialling(port: number): Promise<void> {
    await this.#filter('--insert', ['OUTPUT', ...dialling(port)])
  }

  async dialAgain(port: number): Promise<void> {
    await this.#filter('--delete', ['OUTPUT', ...dialling(port)])
  }

  async #filter(how: '--insert' | '--delete', rule: readonly string[]): Promise<void> {
    const inside = ['nsenter', `--net=${this.#network}`]
    await onNode(this.#node, [...inside, 'iptables', '--wait', how, ...rule, '--jump', 'DROP'])
  }
}

function dialling(port: number): readonly string[] {
  return ['--protocol', 'tcp', '--destination-port', String(port), '--syn']
}

/** Returns the status of a pod's named or first container, including how its previous run ended. */
export function containerOf(pod: PodObject | undefined, name?: string) {
  return pod?.status.containerStatuses?.find((one) => name === undefined || one.name === name)
}
