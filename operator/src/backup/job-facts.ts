// Extracts the state of a RaftBackup's Job from the Job and its pods: whether it has ended, with
// which message, or what it is waiting for.

import { type BackupMessage, parseBackupMessage } from '../../../lib/contracts/backup-result.ts'
import { type LingeringPod, lingeringPodOf } from '../api/job-pod.ts'
import { isHeapFull } from '../api/crash-log.ts'
import type { KubeObject } from '../api/kube-object.ts'
import type { JobObstacles } from '../kube/obstacles.ts'

export interface JobFacts {
  readonly name: string
  readonly uid: string
  readonly createdAt: string
  /** The UID of the RaftBackup that controls the Job. */
  readonly ownerUid: string | undefined
  readonly state: 'active' | 'complete' | 'failed' | 'deleting'
  readonly lingering?: LingeringPod | undefined
  /** True if the Job failed by exceeding its deadline. */
  readonly isOverdue: boolean
  /** How the newest finished pod ended. A success takes precedence over later failures. */
  readonly ending?: Ending | undefined
  /** Why none of the Job's containers is running. */
  readonly waitsFor?: string | undefined
  /** This says why Kubernetes refused its next pod. */
  readonly refusal?: string | undefined
}

export interface Ending {
  readonly finishedAt: string | undefined
  readonly exitCode: number
  readonly isOutOfMemory: boolean
  /** Undefined if the command did not get as far as writing one. */
  readonly message: BackupMessage | undefined
  /** The raw termination message, which is the end of the log if the command wrote none. */
  readonly text: string
}

interface KubeCondition {
  readonly type: string
  readonly status: string
  readonly reason?: string
  readonly message?: string
}

interface PodStatus {
  readonly conditions?: readonly KubeCondition[]
  readonly containerStatuses?: readonly {
    readonly name: string
    readonly state?: {
      readonly running?: object
      readonly waiting?: { readonly reason?: string; readonly message?: string }
      readonly terminated?: {
        readonly exitCode: number
        readonly reason?: string
        readonly message?: string
        readonly finishedAt?: string | null
      }
    }
  }[]
}

export const JOB_CONTAINER = 'backup'

export function jobFactsOf(job: KubeObject, pods: readonly KubeObject[]): JobFacts {
  const { name, uid = '', ownerReferences, deletionTimestamp } = job.metadata
  const { conditions = [] } = (job['status'] ?? {}) as { conditions?: readonly KubeCondition[] }
  const holds = (type: string) =>
    conditions.find((one) => one.type === type && one.status === 'True')
  const ended = holds('Complete') ? 'complete' : holds('Failed') ? 'failed' : 'active'
  const own = pods
    .filter(({ metadata }) => metadata.ownerReferences?.some((owner) => owner.uid === uid))
    .toSorted((left, right) => (createdAt(left) < createdAt(right) ? 1 : -1))
  const endings = own.flatMap((pod) => endingOf(pod) ?? [])
  return {
    name,
    uid,
    createdAt: createdAt(job),
    ownerUid: ownerReferences?.find(({ controller }) => controller === true)?.uid,
    state: deletionTimestamp === undefined ? ended : 'deleting',
    lingering: lingeringPodOf(own, JOB_CONTAINER),
    isOverdue: holds('Failed')?.reason === 'DeadlineExceeded',
    ending: endings.find(({ exitCode }) => exitCode === 0) ?? endings[0],
    waitsFor: own[0] === undefined ? `Job ${name} has no pod` : waitOf(own[0]),
  }
}

export function withObstacles(job: JobFacts, { refusal, warning }: JobObstacles): JobFacts {
  if (refusal !== undefined) {
    return { ...job, refusal: `Kubernetes refused the pod of Job ${job.name}: ${refusal}` }
  }
  if (warning === undefined) return job
  return { ...job, waitsFor: `the pod of Job ${job.name} has not started: ${warning}` }
}

function createdAt({ metadata }: KubeObject): string {
  return metadata.creationTimestamp ?? ''
}

function statusOf(pod: KubeObject): PodStatus {
  return pod['status'] ?? {}
}

function stateOf(pod: KubeObject) {
  return statusOf(pod).containerStatuses?.find(({ name }) => name === JOB_CONTAINER)?.state
}

function endingOf(pod: KubeObject): Ending | undefined {
  const terminated = stateOf(pod)?.terminated
  if (terminated === undefined) return undefined
  const { exitCode, reason, message = '', finishedAt } = terminated
  return {
    finishedAt: finishedAt ?? undefined,
    exitCode,
    isOutOfMemory: reason === 'OOMKilled' || isHeapFull(message),
    message: parseBackupMessage(message),
    text: message.trim(),
  }
}

function waitOf(pod: KubeObject): string | undefined {
  const state = stateOf(pod)
  if (state?.running !== undefined || state?.terminated !== undefined) return undefined
  const unplaced = statusOf(pod).conditions?.find(
    ({ type, status }) => type === 'PodScheduled' && status === 'False',
  )
  const { reason = 'Pending', message } = unplaced ?? state?.waiting ?? {}
  const why = message === undefined ? reason : `${reason}: ${message}`
  return `pod ${pod.metadata.name} has not started (${why})`
}
