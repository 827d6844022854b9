// Diagnoses an unhealthy member for the on-call engineer. The message gives the most direct cause
// first, by its Kubernetes name if it has one, and the remedy unless that is to wait.

import { moveCommand } from '../../api/move.ts'
import { bytesText } from '../../api/quantity.ts'
import type {
  ClaimFacts,
  MemberReport,
  MemberObservation,
  Observed,
  PodFacts,
} from '../observed.ts'
import type { Roster } from './roster.ts'
import { secondsSince, timeAfter } from './time.ts'

export interface MemberProblem {
  readonly reason: string
  readonly message: string
}

interface MemberEvidence {
  readonly name: string
  readonly pod: PodFacts | undefined
  readonly claim: ClaimFacts | undefined
  readonly observation: MemberObservation | undefined
  readonly report: MemberReport | undefined
  readonly clusterId: string
  readonly roster: Roster
}

/**
 * For this long after an OOM kill, the kill is the most useful explanation for a member that has
 * not recovered.
 */
const KILLED_RECENTLY_SECONDS = 600
/** A pod disappears moments after its grace period, unless no kubelet is there to terminate it. */
const ENDED_SECONDS = 30
/** A deleted claim normally disappears within this time, which includes the stop of its pod. */
const RELEASED_SECONDS = 60
/** A new container normally responds within this time. */
const LISTENS_SECONDS = 20

/** Returns undefined if the member is serving. */
export function diagnoseMember(
  observed: Observed,
  found: MemberEvidence,
): MemberProblem | undefined {
  return (
    nodeProblem(observed, found) ?? podProblem(observed, found) ?? processProblem(observed, found)
  )
}

/** Reports a node that is gone, or has been unready for so long that it counts as dead. */
function nodeProblem(observed: Observed, found: MemberEvidence): MemberProblem | undefined {
  const { pod, claim, report } = found
  if (report !== undefined && pod?.isTerminating !== true) return undefined
  const reason = 'NodeDead'
  if (claim?.stranded !== undefined && pod?.node === undefined) {
    const gone = `${claim.name} is on ${claim.stranded}, which does not exist any more`
    const end = lostAt(observed, claim)
    const isBegun = observed.cluster.status.operation?.volume === claim.uid
    if (isBegun || observed.now >= end || !canMove(observed, found))
      return { reason, message: gone }
    const message =
      `${gone}; unless that node returns, the member is due for replacement at ${end} ` +
      `(spec.selfHeal.unreachableSeconds); to replace it now, run ${moveCommand(observed.cluster, found.name)}`
    return { reason, message }
  }
  const node = failedNodeOf(observed, pod)
  if (node === undefined) return undefined
  if (node.state === 'Gone') return { reason, message: `its node ${node.name} is gone` }
  const { unreachableSeconds } = observed.cluster.spec.selfHeal
  if (secondsSince(observed, node.since) < unreachableSeconds) return undefined
  const message =
    `its node ${node.name} has not been ready since ${node.since}: bring it back or, if it is certain ` +
    `to stay powered off, delete it (\`kubectl delete node ${node.name}\`)`
  return { reason, message }
}

/** Returns the time from which a stranded volume counts as lost. */
export function lostAt({ cluster, now }: Observed, { strandedSince = now }: ClaimFacts): string {
  return timeAfter(strandedSince, cluster.spec.selfHeal.unreachableSeconds)
}

/** True if the member votes, and others serve from which it could copy the data. */
function canMove({ statusCache }: Observed, { name, roster }: MemberEvidence): boolean {
  const isVoter = roster.entries.some((entry) => entry.name === name && entry.role === 'voter')
  return isVoter && statusCache.some((other) => other.name !== name && other.report?.ready === true)
}

/** Returns the pod's node only if it is not ready or gone. */
export function failedNodeOf({ nodes }: Observed, pod: PodFacts | undefined) {
  const node = nodes?.find(({ name }) => name === pod?.node)
  return node?.state === 'Ready' ? undefined : node
}

/** Reports what keeps the member's process from running. */
function podProblem(observed: Observed, found: MemberEvidence): MemberProblem | undefined {
  const { name, pod, claim } = found
  const obstacle = observed.obstacles?.get(name)
  if (pod === undefined) {
    return obstacle === undefined
      ? { reason: 'PodMissing', message: 'its pod does not exist' }
      : { reason: 'PodRefused', message: `Kubernetes refused its pod: ${obstacle}` }
  }
  if (pod.isTerminating) return { reason: 'Terminating', message: terminatingText(observed, pod) }
  if (pod.container === 'running') return undefined
  if (pod.killedForMemoryAt !== undefined && pod.reason === 'OOMKilled') {
    return { reason: 'OOMKilled', message: oomText(pod) }
  }
  const ofClass = claim?.phase === 'Pending' ? whyNoClass(observed.awaitedClass) : undefined
  const unbound = ofClass ?? (claim && observed.obstacles?.get(claim.name))
  const message = unbound ?? obstacle ?? pod.message ?? 'its container does not run yet'
  const mayBeTied = claim?.phase === 'Bound' && claim.nodeTerms?.length !== 0
  if (pod.reason === 'Unschedulable' && mayBeTied && canMove(observed, found)) {
    // The remedy comes first, because the scheduler's message may be long enough to be cut.
    const lower = message.includes('Insufficient')
      ? 'if it requests too much, lower spec.resources; '
      : ''
    const remedy = `it waits until a node that can use its volume accepts it; ${lower}to give it a new volume elsewhere, run ${moveCommand(observed.cluster, name)}`
    return { reason: pod.reason, message: `${remedy}; the scheduler says: ${message}` }
  }
  return { reason: pod.reason ?? 'PodStarting', message: withNode(observed, pod, message) }
}

export function whyNoClass(name: string | undefined): string | undefined {
  return (
    name &&
    `StorageClass ${name} does not exist: create it, or correct spec.storage.storageClassName`
  )
}

/** A pod is terminated by its node, so without the node it stays forever. */
function terminatingText(observed: Observed, pod: PodFacts): string {
  const message = withNode(observed, pod, 'its pod is terminating')
  const { endsBy, node } = pod
  if (failedNodeOf(observed, pod) !== undefined || node === undefined) return message
  if (!isPastGracePeriod(observed, pod)) return message
  return (
    `its pod should have terminated by ${endsBy}, but its node ${node} has not confirmed that: check ` +
    `the node (\`kubectl get node ${node}\`)`
  )
}

/** True if the pod still exists well after its grace period. */
function isPastGracePeriod(observed: Observed, { endsBy }: PodFacts): boolean {
  return endsBy !== undefined && secondsSince(observed, endsBy) >= ENDED_SECONDS
}

/** True if the pod's node cannot terminate or start it. */
export function isStuck(observed: Observed, pod: PodFacts): boolean {
  return failedNodeOf(observed, pod) !== undefined || isPastGracePeriod(observed, pod)
}

/** Says what keeps a deleted claim, unless it can be expected to disappear by itself. */
export function whyClaimStays(observed: Observed, claim: ClaimFacts): string | undefined {
  const { name, ordinal, deletedAt } = claim
  if (deletedAt === undefined) return undefined
  const pod = observed.pods.find((one) => one.ordinal === ordinal)
  if (pod?.node !== undefined) {
    return pod.isTerminating && isStuck(observed, pod) ? terminatingText(observed, pod) : undefined
  }
  if (secondsSince(observed, deletedAt) < RELEASED_SECONDS) return undefined
  return `delete every pod, even a completed one, that \`kubectl describe pvc ${name} -n ${observed.cluster.metadata.namespace}\` lists under "Used By"`
}

function withNode(observed: Observed, pod: PodFacts, message: string): string {
  const node = failedNodeOf(observed, pod)
  if (node === undefined) return message
  return `${message}; its node ${node.name} has not been ready since ${node.since}: the member waits until you bring that node back or delete it`
}

/** Describes an OOM kill. Events use this text too. */
export function oomText({ memoryLimit }: PodFacts): string {
  if (memoryLimit === undefined) {
    return (
      'it was killed because its node had no memory left: set spec.resources.requests.memory and ' +
      'limits.memory to what it needs'
    )
  }
  return (
    `it was killed for using more than its memory limit of ${bytesText(memoryLimit)}: raise ` +
    'spec.resources.limits.memory'
  )
}

/** Reports the problem that the member's process states, or that it does not respond. */
function processProblem(observed: Observed, found: MemberEvidence): MemberProblem | undefined {
  const problem = reportedProblem(observed, found)
  const { pod } = found
  if (problem === undefined || pod === undefined || !wasKilledRecently(observed, pod))
    return problem
  const message = `${oomText(pod)}; it has been started again: ${problem.message}`
  return { reason: 'OOMKilled', message }
}

export function wasKilledRecently(observed: Observed, { killedForMemoryAt }: PodFacts): boolean {
  return (
    killedForMemoryAt !== undefined &&
    secondsSince(observed, killedForMemoryAt) < KILLED_RECENTLY_SECONDS
  )
}

function reportedProblem(observed: Observed, found: MemberEvidence): MemberProblem | undefined {
  const { pod, observation, report, clusterId, roster } = found
  if (report === undefined) {
    const isMissing = observation?.report === undefined && !hasJustStarted(observed, pod)
    const hint = pod?.applicationVersion !== undefined && isMissing ? `; ${START_MEMBER_HINT}` : ''
    const message = `it does not answer the operator: ${observation?.silence ?? 'it was not asked yet'}${hint}`
    return {
      reason: 'Unreachable',
      message: pod === undefined ? message : withNode(observed, pod, message),
    }
  }
  const { dataDirectory, state } = report
  if (state === 'parked') {
    return {
      reason: dataDirectory.state,
      message: dataDirectory.detail ?? 'it is not participating in the cluster',
    }
  }
  if (state !== 'running') {
    return { reason: 'Starting', message: STATE_TEXTS[state] ?? `it is ${state}` }
  }
  if (report.clusterId !== undefined && report.clusterId !== clusterId) {
    return { reason: 'ClusterIdMismatch', message: `it belongs to cluster ${report.clusterId}` }
  }
  if (report.ready) return undefined
  const why = report.notReadyReason ?? ''
  const message = NOT_READY_TEXTS[why] ?? `it does not serve yet${why === '' ? '' : ` (${why})`}`
  const unreached = unreachedBy(observed, report, roster)
  return { reason: 'NotReady', message: unreached === '' ? message : `${message}; ${unreached}` }
}

const START_MEMBER_HINT = 'check that its program calls startMember() or openCluster() early'

export function hasJustStarted(observed: Observed, pod: PodFacts | undefined): boolean {
  const since = pod?.runningSince
  return since !== undefined && secondsSince(observed, since) < LISTENS_SECONDS
}

const STATE_TEXTS: Readonly<Record<string, string>> = {
  starting: 'it is starting',
  recovering: 'it is reading its log',
  stopping: 'its process is exiting',
  failed: 'its process has failed and is exiting: see its log',
}

const NOT_READY_TEXTS: Readonly<Record<string, string>> = {
  learner: 'it has no vote yet',
  noLeader: 'it finds no leader',
  catchingUp: 'it is catching up with the log',
  unconfirmed: 'it has not completed a linearizable read for several seconds',
}

/**
 * Describes which running peers the member cannot reach, and why. Other peers are left out, because
 * the name of a missing pod never resolves, and that explains nothing.
 */
function unreachedBy({ pods }: Observed, { peers }: MemberReport, { entries }: Roster): string {
  return peers
    .flatMap(({ id, problem }) => {
      const name = entries.find(({ raftId }) => raftId === id)?.name
      const pod = pods.find((other) => other.name === name)
      const isUp = pod?.container === 'running' && !pod.isTerminating
      return problem === undefined || !isUp ? [] : [`it does not reach ${name}: ${problem}`]
    })
    .join('; ')
}
