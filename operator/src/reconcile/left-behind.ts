// Deleting a namespace removes the operator's permissions in it along with everything else, in no
// particular order. The RaftCluster may then remain, held by a finalizer that only the operator
// removes, so the operator releases it. There is nothing to wait for: pods and volumes are deleted
// with the namespace, regardless of the RaftCluster's spec.

import type { RaftCluster } from '../api/raft-cluster.ts'
import { NAMESPACES } from '../api/resource-types.ts'
import { isKubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'

/**
 * True if `error` means that the operator lost its permissions because the cluster's namespace is
 * being deleted.
 */
export async function isLeftBehind(
  error: unknown,
  cluster: RaftCluster,
  { api, signal }: { readonly api: KubeApi; readonly signal: AbortSignal },
): Promise<boolean> {
  if (!isKubeError(error, 'forbidden')) return false
  if (cluster.metadata.deletionTimestamp === undefined) return false
  const key = { namespace: '', name: cluster.metadata.namespace }
  const namespace = await api.get(NAMESPACES, key, { signal })
  return namespace?.metadata.deletionTimestamp !== undefined
}
