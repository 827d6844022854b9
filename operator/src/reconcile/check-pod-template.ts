// Validates the pods of a StatefulSet before it is written. Before Kubernetes 1.34 the API server
// accepts any pod spec in a StatefulSet, so a rollout would delete a member whose pod can never be
// recreated. Every version validates the pod spec of a Job, which the operator may already create.

import type { KubeObject } from '../api/kube-object.ts'
import { JOBS } from '../api/resource-types.ts'
import { isKubeError, KubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'

/** This is short, because a webhook for Jobs that hangs must not hold up the StatefulSet. */
const TIMEOUT_MS = 3000

interface StatefulSetSpec {
  readonly template: { readonly spec: { readonly volumes?: readonly unknown[] } }
  readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[]
}

/** Throws an `invalid` KubeError that names the fields, as Kubernetes 1.34 does for the StatefulSet. */
export async function checkPodTemplate(
  api: KubeApi,
  statefulSet: KubeObject,
  signal: AbortSignal,
): Promise<void> {
  try {
    await api.dryRunCreate(JOBS, jobWithPodsOf(statefulSet), { signal, timeoutMs: TIMEOUT_MS })
  } catch (error) {
    if (!isKubeError(error)) throw error
    // A quota, policy or webhook that stops the Job says nothing about the StatefulSet. Its own write
    // follows, and reports any failure that the two share.
    const causes = error.causes.filter(({ field }) => field.startsWith('spec.template.spec.'))
    if (error.code !== 'invalid' || causes.length === 0) return
    const fields = causes.map(({ field, message }) => `${field}: ${message}`).join(', ')
    const serverMessage = `its pods would be invalid: ${fields}`
    throw new KubeError('invalid', error.message, { status: error.status, causes, serverMessage })
  }
}

function jobWithPodsOf({ metadata: { name, namespace }, spec }: KubeObject): KubeObject {
  const { template, volumeClaimTemplates = [] } = spec as StatefulSetSpec
  // The claims come last, so that errors name the other volumes by their index in the StatefulSet.
  const claims = volumeClaimTemplates.map(({ metadata }) => ({
    name: metadata.name,
    persistentVolumeClaim: { claimName: metadata.name },
  }))
  const volumes = [...(template.spec.volumes ?? []), ...claims]
  return {
    apiVersion: 'batch/v1',
    kind: JOBS.kind,
    metadata: { name, namespace: namespace! },
    spec: { template: { spec: { ...template.spec, volumes, restartPolicy: 'Never' } } },
  }
}
