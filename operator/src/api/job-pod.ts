// A service mesh may inject a container that never exits into the pod of a Job. Kubernetes then
// neither completes the Job nor retries it, so the operator has to end such a pod.

import type { KubeObject } from './kube-object.ts'

/** A pod whose own container has ended while another one still runs. */
export interface LingeringPod {
  readonly name: string
  readonly uid: string
}

/**
 * With this patch the kubelet stops the pod and marks it as failed. Unlike a deletion, that keeps
 * its log and termination message, and the Job still applies its failure policy to the exit code.
 */
export const STOP_POD_PATCH = { spec: { activeDeadlineSeconds: 1 } } as const

interface Pod {
  readonly spec?: { readonly activeDeadlineSeconds?: number }
  readonly status?: {
    readonly containerStatuses?: readonly {
      readonly name: string
      readonly state?: { readonly terminated?: object }
    }[]
  }
}

/** Pods that are being stopped already do not count. */
export function lingeringPodOf(
  pods: readonly KubeObject[],
  container: string,
): LingeringPod | undefined {
  for (const pod of pods) {
    const { name, uid = '', deletionTimestamp } = pod.metadata
    const { spec, status } = pod as Pod
    if (deletionTimestamp !== undefined) continue
    if (spec?.activeDeadlineSeconds === STOP_POD_PATCH.spec.activeDeadlineSeconds) continue
    const containers = status?.containerStatuses ?? []
    const ending = containers.find((one) => one.name === container)?.state?.terminated
    if (ending !== undefined && containers.some(({ state }) => state?.terminated === undefined)) {
      return { name, uid }
    }
  }
  return undefined
}
