// Compares `spec.storage` with the existing volumes and with the StatefulSet's claim template,
// which is immutable.

import { defined } from '../../../../lib/defined.ts'
import type { KubeObject } from '../../api/kube-object.ts'
import { STORAGE_ANNOTATION } from '../../api/labels.ts'
import { bytesOf, isSameQuantity } from '../../api/quantity.ts'
import type { Quantity } from '../../api/raft-cluster.ts'
import type { RaftClusterSpec } from '../../api/crd-types.gen.ts'
import type { ClaimFacts } from '../observed.ts'
import type { Facts } from './facts.ts'
import type { MemberView } from './members.ts'
import { needsCompany } from '../placement/due-moves.ts'

type Storage = RaftClusterSpec['storage']

/** A kubelet expands a mounted file system within two minutes, if the driver supports it. */
const ONLINE_RESIZE_SECONDS = 180

export type VolumeNeed =
  /** The claim must request a larger size. */
  | 'Enlarge'
  /** The claim has requested it, and Kubernetes is expanding the volume. */
  | 'Wait'
  /** The file system grows only when it is mounted again. */
  | 'Restart'
  /** For this value and the next, the member must move to a new volume. */
  | 'OtherClass'
  | 'NotExpandable'

/** Returns the value of the storage annotation. */
export function storageText({ size, storageClassName }: Storage): string {
  return storageClassName === undefined ? String(size) : `${size} ${storageClassName}`
}

/**
 * Returns `spec.storage` as the StatefulSet has it. The StatefulSet must be rendered with these
 * values for as long as it exists.
 */
export function storageIn({ cluster, statefulSet }: Facts): Storage {
  const { storage } = cluster.spec
  if (statefulSet === undefined) return storage
  const [size = storage.size, storageClassName] =
    statefulSet.metadata.annotations?.[STORAGE_ANNOTATION]?.split(' ') ?? templateOf(statefulSet)
  const { storageClassName: _wanted, ...rest } = storage
  return {
    ...rest,
    size: isSameQuantity(size, storage.size) ? storage.size : size,
    ...defined({ storageClassName }),
  }
}

/** Returns the size and class from a StatefulSet that an older operator wrote. */
function templateOf(statefulSet: KubeObject): readonly (string | undefined)[] {
  const { volumeClaimTemplates } = statefulSet['spec'] as {
    readonly volumeClaimTemplates?: readonly {
      readonly spec?: {
        readonly storageClassName?: string
        readonly resources?: { readonly requests?: { readonly storage?: string } }
      }
    }[]
  }
  const spec = volumeClaimTemplates?.[0]?.spec
  return [spec?.resources?.requests?.storage, spec?.storageClassName]
}

/** True if new volumes would not match the spec. */
export function isClaimTemplateOutdated(facts: Facts): boolean {
  const { size, storageClassName } = facts.cluster.spec.storage
  const live = storageIn(facts)
  return (
    live.size !== size ||
    (storageClassName !== undefined && live.storageClassName !== storageClassName)
  )
}

/** Returns undefined if the member's volume needs no change. */
export function needOf(
  facts: Facts,
  { claim, pod }: Pick<MemberView, 'claim' | 'pod'>,
): VolumeNeed | undefined {
  const { size, storageClassName } = facts.cluster.spec.storage
  if (claim === undefined || claim.clusterUid !== facts.token) return undefined
  const isOfOtherClass =
    storageClassName !== undefined && claim.storageClassName !== storageClassName
  if (isOfOtherClass && isOfEarlierTemplate(facts, claim)) return 'OtherClass'
  if (!isLess(claim.capacity ?? claim.request, size)) return undefined
  if (claim.isNotExpandable === true || claim.phase !== 'Bound') {
    return isOfEarlierTemplate(facts, claim) ? 'NotExpandable' : undefined
  }
  if (isLess(claim.request, size)) return 'Enlarge'
  // Some provisioners give a little less than a claim asks for.
  if (claim.isEnlarged !== true) return undefined
  // The user has withdrawn a size that the driver rejected.
  if (!isSameQuantity(claim.request, size)) return 'Enlarge'
  const since = Date.parse(claim.fileSystemPendingSince ?? '')
  const isLate = Date.parse(facts.observed.now) - since >= ONLINE_RESIZE_SECONDS * 1000
  const isSameMount = pod?.isTerminating === false && Date.parse(pod.createdAt ?? '') < since
  return isLate && isSameMount ? 'Restart' : 'Wait'
}

export function needsNewVolume(facts: Facts, member: Pick<MemberView, 'claim' | 'pod'>): boolean {
  const need = needOf(facts, member)
  return need === 'OtherClass' || need === 'NotExpandable'
}

/** True if the claim has never had a volume, so deleting it loses no data. */
export function isUnbound({ phase, volume }: ClaimFacts): boolean {
  return phase === 'Pending' && volume === undefined
}

/** True if the claim is waiting for a volume that the spec no longer requests. */
export function isObsoletePendingClaim(facts: Facts, claim: ClaimFacts): boolean {
  const { size, storageClassName = claim.storageClassName } = facts.cluster.spec.storage
  if (!isUnbound(claim) || claim.clusterUid !== facts.token || claim.request === undefined)
    return false
  const differs =
    !isSameQuantity(claim.request, size) || claim.storageClassName !== storageClassName
  return differs && isOfEarlierTemplate(facts, claim)
}

/**
 * A claim from the current template is never abandoned, because an admission policy would mutate
 * the next one in the same way.
 */
function isOfEarlierTemplate(facts: Facts, { createdAt }: ClaimFacts): boolean {
  const templateAt = facts.statefulSet?.metadata.creationTimestamp
  if (templateAt === undefined || isClaimTemplateOutdated(facts)) return true
  return Date.parse(createdAt ?? '') < Date.parse(templateAt)
}

function isLess(left: Quantity | undefined, right: Quantity): boolean {
  return left !== undefined && (bytesOf(left) ?? 0) < (bytesOf(right) ?? 0)
}

/** Returns the size of the members' smallest volume. */
export function volumeSizeOf({ members }: Facts): string | undefined {
  const sizes = members.flatMap(({ claim }) => claim?.capacity ?? [])
  return sizes.toSorted((left, right) => (bytesOf(left) ?? 0) - (bytesOf(right) ?? 0))[0]
}

/**
 * A single-member cluster grows to this size during a move, so that other members hold the data.
 */
const MOVING_REPLICAS = 3

/** Returns how many members the cluster should have now. */
export function wantedReplicas(facts: Facts): number {
  const { replicas } = facts.cluster.spec
  const [first] = facts.views
  if (replicas !== 1 || first === undefined || !mayMove(facts)) return replicas
  return needsNewVolume(facts, first) || needsCompany(facts, first) ? MOVING_REPLICAS : replicas
}

/** True if a new volume would match the spec. */
export function mayMove(facts: Facts): boolean {
  const { statefulSet, observed } = facts
  return (
    statefulSet !== undefined && observed.isClassMissing !== true && !isClaimTemplateOutdated(facts)
  )
}
