// What the operator watches, and which cluster a change of it is about.

import { readRaftBackup } from './api/backup.ts'
import type { KubeObject, ObjectKey } from './api/kube-object.ts'
import { CLUSTER_LABEL } from './api/labels.ts'
import {
  CONFIG_MAPS,
  DISRUPTION_BUDGETS,
  JOBS,
  PODS,
  RAFT_BACKUP_SCHEDULES,
  RAFT_BACKUPS,
  RAFT_CLUSTERS,
  SERVICE_ACCOUNTS,
  SERVICES,
  STATEFUL_SETS,
  VOLUME_CLAIMS,
} from './api/resource-types.ts'
import { clusterOfLabel, isMoreThanStatus, type WatchSpec } from './controller/controller.ts'
import { keyOf } from './controller/object-store.ts'
import { leanClaim, leanPod } from './reconcile/pod-facts.ts'

/** Labels by which caches can be asked. */
export const INDEXED_LABELS = [CLUSTER_LABEL] as const

/**
 * Only what carries our label is held in memory: a cluster may have thousands of other pods. Of pods and claims, only what is
 * read: they are compared with nothing.
 */
export const WATCHES: readonly WatchSpec[] = [
  { type: RAFT_CLUSTERS, clusterOf: keyOf, isRelevant: isMoreThanStatus },
  ...[STATEFUL_SETS, SERVICES, CONFIG_MAPS, SERVICE_ACCOUNTS, DISRUPTION_BUDGETS].map((type) =>
    labelled({ type }),
  ),
  labelled({ type: PODS, lean: leanPod }),
  labelled({ type: VOLUME_CLAIMS, lean: leanClaim }),
]

/**
 * Of a controller of their own: where their definitions or the rights to them are missing, RaftClusters are served all the same.
 * Every change counts, since a pass goes on from what the one before has written.
 */
export const BACKUP_WATCHES: readonly WatchSpec[] = [
  { type: RAFT_BACKUPS, clusterOf: clusterOfReference },
  { type: RAFT_BACKUP_SCHEDULES, clusterOf: clusterOfReference },
  labelled({ type: JOBS }),
]

function clusterOfReference(object: KubeObject): ObjectKey {
  const { metadata, spec } = readRaftBackup(object)
  return { namespace: metadata.namespace, name: spec.clusterRef.name }
}

function labelled(watch: Pick<WatchSpec, 'type' | 'lean'>): WatchSpec {
  return { ...watch, labelSelector: CLUSTER_LABEL, clusterOf: clusterOfLabel(CLUSTER_LABEL) }
}
