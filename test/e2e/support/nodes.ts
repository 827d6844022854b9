// Lists and disrupts the nodes that members may run on. A scenario that takes one away needs
// several.

import { runCommand } from '../../support/command.ts'
import { kubectl, tryKubectl } from './kubectl.ts'
import { RUN } from './run.ts'
import { waitFor } from './wait.ts'

/** These differ from kind's defaults, which another cluster on the same host may use. */
export const SUBNETS = { podSubnet: '10.112.0.0/16', serviceSubnet: '10.113.0.0/16' } as const

interface NodeObject {
  readonly metadata: { readonly name: string }
  readonly spec: {
    readonly taints?: readonly { readonly effect: string }[]
    readonly unschedulable?: boolean
  }
}

/** Returns the names of the nodes that accept any pod. */
export async function workerNodes(): Promise<readonly string[]> {
  const { items } = JSON.parse(await kubectl(['get', 'nodes', '--output', 'json'])) as {
    items: readonly NodeObject[]
  }
  return items
    .filter(({ spec }) => spec.unschedulable !== true)
    .filter(({ spec }) => !spec.taints?.some(({ effect }) => effect !== 'PreferNoSchedule'))
    .map(({ metadata }) => metadata.name)
}

/**
 * Prints and returns the reason to skip a scenario that disrupts nodes, or returns undefined if it
 * can run.
 */
export async function cannotTakeNodes(
  scenario: string,
  needed: number,
): Promise<string | undefined> {
  const reason = await whyNot(needed)
  if (reason !== undefined) console.warn(`!!! SKIPPED: ${scenario}: ${reason}`)
  return reason
}

async function whyNot(needed: number): Promise<string | undefined> {
  if (RUN.cluster === 'current') return 'it takes hold of nodes, and others may use this cluster'
  const { length } = await workerNodes()
  return length >= needed ? undefined : `it needs ${needed} nodes that take pods, not ${length}`
}

export async function cordon(node: string): Promise<void> {
  await kubectl(['cordon', node])
}

export async function uncordon(node: string): Promise<void> {
  await kubectl(['uncordon', node])
}

/** Returns whether the node was drained in time, and kubectl's output. */
export async function drain(
  node: string,
  seconds: number,
): Promise<{ readonly done: boolean; readonly said: string }> {
  const { code, stdout, stderr } = await tryKubectl(
    [
      'drain',
      node,
      '--ignore-daemonsets',
      '--delete-emptydir-data',
      '--force',
      `--timeout=${seconds}s`,
    ],
    { timeoutMs: (seconds + 15) * 1000 },
  )
  return { done: code === 0, said: stdout + stderr }
}

/** Stops a node as a power failure would. A kind node is a container of the same name. */
export async function stopWorker(node: string): Promise<void> {
  await engine(['stop', '--time', '0', node])
}

export async function startWorker(node: string): Promise<void> {
  const since = new Date().toISOString()
  await engine(['start', node])
  // A command that enters the node before its init runs can spoil its control groups.
  await waitFor({ what: `${node} to boot`, timeoutMs: 90_000, periodMs: 250 }, async () => {
    const log = await engine(['logs', '--since', since, node])
    return /Reached target .*Multi-User/i.test(log) || { notYet: log.slice(-300) }
  })
  await fence(node)
}

/**
 * Keeps the cluster's traffic inside. A packet for a pod or Service that is gone would take the node's default route, to whatever
 * has that address outside. Filters see a packet after the address of a Service is translated. A restart of the node undoes this.
 */
export async function fence(node: string): Promise<void> {
  await onNode(node, ['ip', 'route', 'replace', 'unreachable', SUBNETS.podSubnet])
  const reject = ['--destination', SUBNETS.serviceSubnet, '--jump', 'REJECT']
  for (const chain of ['FORWARD', 'OUTPUT']) {
    await onNode(node, ['iptables', '--wait', '--insert', chain, ...reject])
  }
}

/** Destroys a node with its disks, and deletes its Node object. */
export async function removeWorker(node: string): Promise<void> {
  await engine(['rm', '--force', '--volumes', node])
  await kubectl(['delete', 'node', node])
}

/** Runs a command on a node as root, and returns its output. */
export async function onNode(node: string, command: readonly string[]): Promise<string> {
  return engine(['exec', node, ...command])
}

async function engine(args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runCommand('docker', args, { timeoutMs: 60_000 })
  if (code !== 0) throw new Error(`docker ${args.join(' ')} ended with ${code}\n${stdout}${stderr}`)
  return stdout
}
