// `restart` recreates a cluster's pods by changing an annotation of the pod template. The operator
// rolls that out like any other change of the template.

import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import type { KubeObject } from '../../src/api/kube-object.ts'
import { RESTARTED_AT_ANNOTATION } from '../../src/api/labels.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { RAFT_CLUSTERS } from '../../src/api/resource-types.ts'
import { clusterOf, findCluster, instancesOf, statusHint } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import type { KubeApi } from '../kube/api.ts'
import { WAIT_FLAGS, waitFor, waitMsOf } from '../wait.ts'

export const RESTART: Command = {
  name: 'restart',
  argument: '[NAME]',
  summary: 'Restart all pods in a safe order',
  description:
    'Recreates the pods of the members and of the application, for example after a Secret has ' +
    'changed. The members restart one at a time, the leader last.',
  examples: ['demo', 'demo --wait=false'],
  flags: [...WAIT_FLAGS, OUTPUT_FLAG],
  permissions: 'patch raftclusters; list pods',
  run,
}

async function run(invocation: Invocation): Promise<number> {
  const { api, flags, output } = invocation
  const timeoutMs = waitMsOf(flags)
  const cluster = await findCluster(api, invocation.name)
  const { name, uid } = cluster.metadata
  const refusal = refusalOf(cluster)
  if (refusal !== undefined) throw new Failure('refused', `${name} cannot restart: ${refusal}`)
  // A missing permission must fail the command before it changes anything.
  if (timeoutMs !== undefined) await instancesOf(api, cluster)
  const restartedAt = new Date().toISOString()
  const podMetadata = { annotations: { [RESTARTED_AT_ANNOTATION]: restartedAt } }
  const patch = { metadata: { uid }, spec: { podMetadata } }
  const object = await api.patch<KubeObject>(RAFT_CLUSTERS, name, patch)
  output.remark(`The restart of ${name} was requested.`)
  if (timeoutMs !== undefined) {
    const stepOf = (seen: RaftCluster) => progressOf(api, seen)
    await waitFor(invocation, { type: RAFT_CLUSTERS, object, timeoutMs, read: clusterOf, stepOf })
  }
  const format = flags.text('output')
  if (format !== undefined) await output.data({ name, restartedAt }, format)
  else if (timeoutMs !== undefined) await output.lines([`${name} has restarted.`])
  return EXIT_CLEAN
}

function refusalOf({ spec, status }: RaftCluster): string | undefined {
  if (spec.paused) return 'it is paused; set spec.paused to false first'
  if (spec.replicas === 0) return 'it is hibernated, and gets new pods when it wakes'
  if (spec.update.strategy !== 'Rolling') {
    return `spec.update.strategy is ${spec.update.strategy}; set it to Rolling, or delete the pods one at a time`
  }
  // A restarted program loads a snapshot, which hides the divergence that holds the rollout.
  if (status.application?.divergence !== undefined) {
    return 'its new image has diverged, and a restart would roll it out further; change spec.application.image first'
  }
  return undefined
}

/** Returns undefined once every pod is new and ready. A later restart counts as this one. */
async function progressOf(api: KubeApi, cluster: RaftCluster): Promise<string | undefined> {
  const { spec, status } = cluster
  const wanted = spec.podMetadata.annotations?.[RESTARTED_AT_ANNOTATION]
  const refusal = wanted === undefined ? 'its annotation has been removed' : refusalOf(cluster)
  if (refusal !== undefined) {
    throw new Failure('refused', `the restart has stopped: ${refusal}; ${statusHint(api, cluster)}`)
  }
  const pods = await orFailure(instancesOf(api, cluster))
  if (isFailure(pods)) return `${pods.message}; trying again`
  const done = pods.filter(({ restartedAt, isReady }) => isReady && restartedAt === wanted).length
  const expected = spec.replicas + (status.application?.clients?.replicas ?? 0)
  if (done === Math.max(pods.length, expected) && status.operation === undefined) return undefined
  const detail = status.operation?.message ?? 'waiting for the operator'
  return `${Math.min(done, expected)} of ${expected} pods have restarted; ${detail}`
}
