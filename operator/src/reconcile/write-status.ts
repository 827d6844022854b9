// Writes the status of a RaftCluster, also if its CRD has not been upgraded with the operator.

import { defined } from '../../../lib/defined.ts'
import type { RaftClusterStatus } from '../api/crd-types.gen.ts'
import type { KubeObject } from '../api/kube-object.ts'
import { STATUS_FIELD_MANAGER } from '../api/labels.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { RAFT_CLUSTERS } from '../api/resource-types.ts'
import { isKubeError } from '../kube/errors.ts'
import type { KubeApi } from '../kube/kube-api.ts'

const NOTICES_SINCE_080 = new Set(['ClientCertificateExpiring', 'ExternalAccessLimited'])
const NOTICES_SINCE_070 = new Set(['MemberSlow', 'UserMissing', 'UsersOverlap'])

/**
 * The API server rejects a whole status if the CRD lacks one of its fields or enum values. The write
 * is then repeated without those that the operator can do without, the newest first, so that they
 * never block a reconcile.
 */
export async function writeStatus(
  { apiVersion, kind, metadata: { name, namespace, uid, resourceVersion } }: RaftCluster,
  status: RaftClusterStatus,
  { api, signal }: { readonly api: KubeApi; readonly signal: AbortSignal },
): Promise<KubeObject> {
  const head = {
    apiVersion,
    kind,
    metadata: { name, namespace, uid, ...defined({ resourceVersion }) },
  }
  const options = { fieldManager: STATUS_FIELD_MANAGER, force: true, signal }
  const of070 = withoutNotices(status, NOTICES_SINCE_080)
  const of060 = withoutNewFields(withoutRetry(withoutNotices(of070, NOTICES_SINCE_070)))
  const older = withoutNewestFields(of060)
  const { failingPod: _failingPod, lowSpace: _lowSpace, ...oldest } = older
  for (const attempt of new Set([status, of070, of060, older])) {
    try {
      return await api.applyStatus(RAFT_CLUSTERS, { ...head, status: attempt }, options)
    } catch (error) {
      if (!isUnknownToCrd(error)) throw error
    }
  }
  return await api.applyStatus(RAFT_CLUSTERS, { ...head, status: oldest }, options)
}

function isUnknownToCrd(error: unknown): boolean {
  if (!isKubeError(error)) return false
  const hasUnknownValue = error.causes.some(({ reason }) => reason === 'FieldValueNotSupported')
  return hasUnknownValue || error.refusal === 'unknownField'
}

/** Returns the same object if it has no notice with one of these reasons. */
function withoutNotices(
  status: RaftClusterStatus,
  reasons: ReadonlySet<string>,
): RaftClusterStatus {
  const { notices = [], ...rest } = status
  const known = notices.filter(({ reason }) => !reasons.has(reason))
  if (known.length === notices.length) return status
  return known.length === 0 ? rest : { ...rest, notices: known }
}

/** Leaves out what the CRD of 0.6.0 lacks. */
function withoutNewFields(status: RaftClusterStatus): RaftClusterStatus {
  const { users, usage, ...rest } = status
  return users === undefined && usage === undefined ? status : rest
}

/** The CRD of 0.6.0 lacks the retries of a repair too. */
function withoutRetry(status: RaftClusterStatus): RaftClusterStatus {
  const { placement } = status
  if (placement?.lastRepair?.attempt === undefined) return status
  const { volume, crowding } = placement.lastRepair
  return { ...status, placement: { ...placement, lastRepair: { volume, crowding } } }
}

/** Leaves out what the CRD of 0.5.0 lacks. A restore then gets the flags that it had in 0.5.0. */
function withoutNewestFields(status: RaftClusterStatus) {
  const { placement: _placement, notices: _notices, restore, archive, ...older } = status
  const { time: _time, bumpRevision: _bumpRevision, ...olderRestore } = restore ?? {}
  const { otherHistories: _otherHistories, ...olderArchive } = archive ?? {}
  return defined({ ...older, restore: restore && olderRestore, archive: archive && olderArchive })
}
