// Prepares a RaftCluster from the API server for use. The server validates the schema and its rules
// before it stores anything, so the remaining task is to fill in fields that an older schema did
// not have.

import { withDefaults } from './defaults.ts'
import type { KubeObject } from './kube-object.ts'
import type { RaftCluster } from './raft-cluster.ts'
import type { RaftClusterStatus } from './crd-types.gen.ts'

/**
 * Returns the object with all defaults, or undefined if it lacks a field that every stored object
 * has.
 */
export function readRaftCluster(object: KubeObject): RaftCluster | undefined {
  const { metadata } = object
  const { namespace, uid } = metadata
  const spec = withDefaults(object['spec'])
  if (namespace === undefined || uid === undefined || !spec.version) return undefined
  return {
    apiVersion: object.apiVersion,
    kind: object.kind,
    metadata: { ...metadata, namespace, uid, generation: metadata.generation ?? 0 },
    spec,
    status: inOrder(object['status'] ?? {}),
  }
}

/**
 * Restores the order of the members, because the API server keys that list by name and may reorder
 * it.
 */
function inOrder(status: RaftClusterStatus): RaftClusterStatus {
  if (status.members === undefined) return status
  const members = status.members.toSorted(
    (left, right) =>
      left.name.length - right.name.length ||
      (left.name < right.name ? -1 : Number(left.name > right.name)),
  )
  return { ...status, members }
}
