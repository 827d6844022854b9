// Gathers what `status` shows. The RaftCluster alone is enough to assess the health. Pods and
// members add detail if the user's permissions and the network allow, and a note says what is
// missing.

import type { Status } from '../../../member/src/wire/rest-contract.ts'
import type { RaftCluster } from '../../src/api/raft-cluster.ts'
import type { MemberStatus } from '../../src/api/crd-types.gen.ts'
import { clientPodsOf, type MemberPod } from '../cluster.ts'
import type { Advice } from '../command.ts'
import { isFailure, orFailure } from '../failure.ts'
import type { KubeApi } from '../kube/api.ts'
import type { Members } from '../members/members.ts'
import { type Assessment, assessHealth } from './health.ts'

export interface MemberOverview {
  readonly name: string
  /** The member as the operator last observed it. */
  readonly observed: MemberStatus | undefined
  readonly pod: MemberPod | undefined
  /** The member's own response to GET /v1/status. */
  readonly answer: Status | undefined
}

export interface Overview extends Assessment {
  readonly name: string
  readonly namespace: string
  readonly members: readonly MemberOverview[]
  /** The client pods of an application, those that are not ready first. */
  readonly clients: readonly MemberPod[]
  readonly notes: readonly string[]
  readonly status: RaftCluster['status']
}

interface Sources {
  readonly api: KubeApi
  readonly cluster: RaftCluster
  readonly members: Members
  readonly advice: Advice
  readonly nowMs: number
}

export async function overviewOfCluster({
  api,
  cluster,
  members,
  advice,
  nowMs,
}: Sources): Promise<Overview> {
  const listed = await orFailure(members.pods())
  const pods = isFailure(listed) ? [] : listed
  const responses = await members.statuses(pods.filter(({ isRunning }) => isRunning))
  const failures = [listed, ...responses.values()].filter((one) => isFailure(one))
  const forbidden = failures.find(({ kind }) => kind === 'forbidden')
  const notes =
    forbidden === undefined
      ? [...new Set(failures.map(({ message }) => `Not asked directly: ${message}`))]
      : [`The members were not asked directly: ${forbidden.message}`]
  const clientPods = isFailure(listed) ? [] : await orFailure(clientPodsOf(api, cluster))
  if (isFailure(clientPods)) notes.push(`The client pods were not listed: ${clientPods.message}`)
  const clients = isFailure(clientPods) ? [] : clientPods
  const observed = cluster.status.members ?? []
  const overviews = [...new Set([...observed, ...pods].map(({ name }) => name))].map((name) => {
    const answer = responses.get(name)
    return {
      name,
      observed: observed.find((one) => one.name === name),
      pod: pods.find((one) => one.name === name),
      answer: isFailure(answer) ? undefined : answer,
    }
  })
  const answers = overviews.flatMap(({ answer }) => answer ?? [])
  const { name, namespace } = cluster.metadata
  const assessment = assessHealth({ cluster, answers, nowMs, advice })
  const { status } = cluster
  return { name, namespace, ...assessment, members: overviews, clients, notes, status }
}
