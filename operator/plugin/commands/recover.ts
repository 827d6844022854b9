// `recover` shows what is left of a cluster that has lost its majority, and what a recovery would
// lose. It requests one only with --accept-data-loss, and only if the survivors are still those
// that it displayed.

import { randomUUID } from 'node:crypto'
import { EXIT_CLEAN } from '../../../lib/process/exit-codes.ts'
import type { RecoverySpec } from '../../src/api/crd-types.gen.ts'
import type { KubeObject } from '../../src/api/kube-object.ts'
import { withoutManualLink } from '../../src/api/manual-links.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import { RAFT_CLUSTERS } from '../../src/api/resource-types.ts'
import { clusterOf, findCluster, statusHint } from '../cluster.ts'
import type { Command, Invocation } from '../command.ts'
import { Failure, isFailure, orFailure } from '../failure.ts'
import { OUTPUT_FLAG } from '../flags.ts'
import type { KubeApi } from '../kube/api.ts'
import { describeRecovery, planRecovery, type RecoveryPlan } from '../status/recovery.ts'
import { WAIT_FLAGS, waitFor, waitMsOf } from '../wait.ts'

export const RECOVER: Command = {
  name: 'recover',
  argument: '[NAME]',
  summary: 'Recover a cluster that has lost its quorum',
  description:
    'Shows the survivors of a cluster that has lost its majority, and what a recovery would lose. It changes nothing ' +
    'without --accept-data-loss. With it, one survivor becomes the cluster and all others are replaced.',
  examples: ['demo', 'demo --accept-data-loss', 'demo --survivor demo-2 --accept-data-loss'],
  flags: [
    { name: 'accept-data-loss', help: 'perform the recovery; this cannot be undone' },
    {
      name: 'survivor',
      value: 'MEMBER',
      help: 'member to recover from, even if the archive has more (default: the most up-to-date)',
    },
    ...WAIT_FLAGS,
    OUTPUT_FLAG,
  ],
  permissions: 'to perform the recovery, patch raftclusters',
  run,
}

const ATTEMPTS_MAX = 5
const ENDS: readonly string[] = ['Completed', 'Refused', 'Cancelled']

/** People copy the last command in an outage, so it never gives up the archive's writes unasked. */
function nextStepOf(plan: RecoveryPlan, survivor: string | undefined, where: string): string[] {
  if (plan.hasArchiveMore && survivor === undefined) {
    return [
      'Nothing was changed.',
      `Restore the archive with the command above, or give up its writes with --survivor ${plan.survivor}.`,
    ]
  }
  const choice = survivor === undefined ? '' : ` --survivor ${survivor}`
  const loss = plan.hasArchiveMore ? ' and give up the writes that only the archive has' : ''
  return [
    `Nothing was changed. To recover${loss}:`,
    `  kubectl raftbase recover ${plan.name} ${where}${choice} --accept-data-loss`,
  ]
}

async function run(invocation: Invocation): Promise<number> {
  const { api, name, flags, output } = invocation
  const timeoutMs = waitMsOf(flags)
  const cluster = await findCluster(api, name)
  const survivor = flags.text('survivor')
  const plan = planRecovery(cluster, { survivor, nowMs: api.nowMs() })
  const format = flags.text('output')
  if (format === undefined)
    await output.lines(describeRecovery(plan, { nowMs: api.nowMs(), width: output.width }))
  if (!flags.isSet('accept-data-loss')) {
    if (format === undefined) await output.lines(['', ...nextStepOf(plan, survivor, api.where)])
    else await output.data(plan, format)
    return EXIT_CLEAN
  }
  if (survivor === undefined && plan.hasArchiveMore) {
    const remedy = `restore it, or give those writes up with --survivor ${plan.survivor}`
    throw new Failure('refused', `the archive has writes that ${plan.survivor} lacks: ${remedy}`)
  }
  const requestId = randomUUID()
  const object = await requestRecovery(api, cluster, {
    requestId,
    acceptDataLoss: true,
    survivor: survivor ?? 'auto',
  })
  output.remark(`\nRecovery ${requestId} was requested.`)
  if (timeoutMs === undefined) {
    if (format !== undefined) await output.data({ ...plan, recovery: { requestId } }, format)
    return EXIT_CLEAN
  }
  const { status } = await waitFor(invocation, {
    type: RAFT_CLUSTERS,
    object,
    timeoutMs,
    read: clusterOf,
    stepOf: ({ spec, status: { recovery } }) => {
      if (recovery?.requestId === requestId) {
        return ENDS.includes(recovery.phase)
          ? undefined
          : `${recovery.phase}: ${withoutManualLink(recovery.message)}`
      }
      if (spec.recovery?.requestId === requestId) return 'waiting for the operator'
      throw new Failure(
        'refused',
        `somebody has changed spec.recovery meanwhile: ${statusHint(api, cluster)}`,
      )
    },
  })
  const recovery = status.recovery!
  if (format !== undefined) await output.data({ ...plan, recovery }, format)
  if (recovery.phase !== 'Completed') {
    throw new Failure(
      'refused',
      `the recovery is ${recovery.phase.toLowerCase()}: ${recovery.message}`,
    )
  }
  if (format === undefined)
    await output.lines([`${plan.name} is recovered from ${recovery.survivor}. Take a backup now.`])
  return EXIT_CLEAN
}

/**
 * The operator may write the status at any time, so a conflict is retried as long as the basis of
 * the decision is unchanged.
 */
async function requestRecovery(
  api: KubeApi,
  displayed: RaftCluster,
  recovery: RecoverySpec,
): Promise<KubeObject> {
  let seen = displayed
  for (
    let attempt = 0;
    attempt < ATTEMPTS_MAX && decisionBasisOf(seen) === decisionBasisOf(displayed);
    attempt += 1
  ) {
    const { name, resourceVersion } = seen.metadata
    const patch = { metadata: { resourceVersion }, spec: { recovery } }
    const object = await orFailure(api.patch<KubeObject>(RAFT_CLUSTERS, name, patch))
    if (!isFailure(object)) return object
    if (object.kind === 'broken') {
      const doubt = `the recovery may have been requested: ${statusHint(api, displayed)}`
      throw new Failure('broken', `${object.message}; ${doubt}`)
    }
    if (object.kind !== 'conflict') throw object
    seen = await findCluster(api, name)
  }
  throw new Failure(
    'conflict',
    'the cluster changed in the meantime, so no recovery was requested: run the command again',
  )
}

function decisionBasisOf({ metadata, status }: RaftCluster): string {
  const survivors = status.survivors?.map(({ name, term, index }) => [name, term, index])
  return JSON.stringify([metadata.uid, metadata.generation, survivors])
}
