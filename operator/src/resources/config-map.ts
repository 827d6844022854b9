// The ConfigMap with membership.json, which describes the cluster to its members. It is mounted as
// a file, so that it can change without a restart. Once a member has data, its log is authoritative
// and this file is only a hint.

import { defined } from '../../../lib/defined.ts'
import type { MembershipDocument } from '../../../lib/contracts/membership-file.ts'
import { initialMembers, membershipName } from '../api/names.ts'
import { type Builder, childMeta, type RenderContext } from './render.ts'

export const MEMBERSHIP_FILE = 'membership.json'

/**
 * The lowest epoch of each phase. Members ignore a document that is older than the one they have.
 */
export const FIRST_EPOCHS = { Bootstrapping: 1, Completing: 2, Running: 3, Recovering: 3 } as const

export const buildMembership: Builder = (context) => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: childMeta(context, {
    name: membershipName(context.cluster.metadata.name),
    component: 'member',
  }),
  data: { [MEMBERSHIP_FILE]: `${JSON.stringify(membershipDocument(context), undefined, 2)}\n` },
})

export function membershipDocument(context: RenderContext): MembershipDocument {
  const { cluster, token, phase, clusterId, initialCount, membership } = context
  const isFirstStart = phase === 'Bootstrapping' || phase === 'Completing'
  return {
    schema: 1,
    cluster: `${cluster.metadata.namespace}/${cluster.metadata.name}`,
    token,
    phase: isFirstStart ? 'Bootstrapping' : phase,
    ...(phase === 'Completing' ? { formed: true } : {}),
    ...(isFirstStart && cluster.spec.bootstrap?.restore !== undefined ? { restored: true } : {}),
    ...defined({ clusterId, recovery: membership.recovery, draining: membership.draining }),
    ...defined({ replaced: membership.replaced, exposure: membership.exposure }),
    epoch: membership.epoch,
    initialCluster: initialMembers(cluster, initialCount)
      .map(({ name, peerUrl }) => `${name}=${peerUrl}`)
      .join(','),
    members: membership.entries,
  }
}
