// Keeps the operator's pods on different nodes. After drains they may share one, and Kubernetes
// never moves a running pod. The leading operator therefore deletes a standby pod once another node
// can take it. This needs permission to read nodes.

import { backoffLimitMs } from '../../lib/backoff.ts'
import { pause, type Timers } from '../../lib/clock.ts'
import type { Logger } from '../../lib/telemetry/logger.ts'
import type { KubeObject } from './api/kube-object.ts'
import { NODES, PODS } from './api/resource-types.ts'
import { isKubeError } from './kube/errors.ts'
import type { KubeApi } from './kube/kube-api.ts'
import {
  CORDON,
  isReady,
  isTolerated,
  matchesAny,
  readNode,
  type Toleration,
} from './api/kube-node.ts'

/** The interval between checks. */
const ROUND_MS = 60_000
/**
 * The pause after moving a pod. It doubles while pods still share a node, because the scheduler may
 * have constraints that this module does not know. Only the leader moves pods, so there is no jitter.
 */
const REST = { baseMs: 10 * 60_000, maxMs: 24 * 60 * 60_000 }
/** Only one page is read. One of this many nodes should be free, or the next check finds one. */
const NODES_MAX = 500
const PODS_MAX = 50

interface SpreadOptions {
  readonly api: KubeApi
  readonly timers: Timers
  readonly log: Logger
  /** These identify this process's own pod. */
  readonly namespace: string
  readonly podName: string
}

interface PodSpec {
  readonly nodeName?: string
  readonly nodeSelector?: Readonly<Record<string, string>>
  readonly tolerations?: readonly Toleration[]
}

/** Runs until `signal` is aborted. */
export async function keepSpread(options: SpreadOptions, signal: AbortSignal): Promise<void> {
  const { timers, log } = options
  let moveCount = 0
  let waitMs = ROUND_MS
  while (!signal.aborted) {
    await pause(timers, waitMs, signal)
    if (signal.aborted) return
    waitMs = ROUND_MS
    try {
      const found = await spreadOnce(options, signal)
      if (found === 'apart') moveCount = 0
      if (found === 'moved') waitMs = backoffLimitMs(++moveCount, REST)
    } catch (error) {
      if (!isKubeError(error)) throw error
      if (!signal.aborted)
        log.warn({ err: error }, 'checking the placement of the operator pods failed')
    }
  }
}

/** `shared` means that two pods are on one node and stay there for now. */
export async function spreadOnce(
  { api, log, namespace, podName }: SpreadOptions,
  signal: AbortSignal,
): Promise<'apart' | 'shared' | 'moved'> {
  const own = await api.get(PODS, { namespace, name: podName }, { signal })
  const owner = ownerOf(own)
  const hash = own?.metadata.labels?.['pod-template-hash']
  // The operator runs outside Kubernetes, or was not deployed by the chart.
  if (own === undefined || owner === undefined || hash === undefined) return 'apart'
  const labelSelector = `pod-template-hash=${hash}`
  const page = await api.list(PODS, { namespace, labelSelector, limit: PODS_MAX, signal })
  const pods = page.items.filter((pod) => ownerOf(pod) === owner)
  const taken = new Map<string | undefined, number>()
  for (const pod of pods) taken.set(nodeOf(pod), (taken.get(nodeOf(pod)) ?? 0) + 1)
  const moved = pods.find(
    (pod) => pod.metadata.name !== podName && (taken.get(nodeOf(pod)) ?? 0) > 1,
  )
  if (moved === undefined) return 'apart'
  // A drain or rollout is in progress, and another operator must stay available to take over.
  if (!pods.every(isReady)) return 'shared'
  const nodes = await api.list(NODES, { limit: NODES_MAX, signal })
  const free = nodes.items.find((node) => !taken.has(node.metadata.name) && isFor(node, moved))
  if (free === undefined) return 'shared'
  const { name, uid } = moved.metadata
  await api.delete(PODS, { namespace, name }, { preconditions: { uid }, signal })
  log.info({ pod: name, from: nodeOf(moved) }, 'moved an operator that shared its node')
  return 'moved'
}

function ownerOf(pod: KubeObject | undefined): string | undefined {
  return pod?.metadata.ownerReferences?.find(({ controller }) => controller === true)?.uid
}

function specOf(pod: KubeObject): PodSpec {
  return pod['spec'] ?? {}
}

function nodeOf(pod: KubeObject): string | undefined {
  return specOf(pod).nodeName
}

/** Checks only what the Node object shows. Capacity and affinities are left to the scheduler. */
function isFor(object: KubeObject, pod: KubeObject): boolean {
  const node = readNode(object)
  const { nodeSelector = {}, tolerations } = specOf(pod)
  return (
    node.isReady &&
    matchesAny(node, [{ matchLabels: nodeSelector }]) &&
    node.taints.every((taint) => taint !== CORDON && isTolerated(taint, tolerations))
  )
}
