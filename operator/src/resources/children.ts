// Lists a cluster's child objects in order of creation, so that names and identities exist before
// the first pod.

import type { KubeObject, ResourceType } from '../api/kube-object.ts'
import {
  applicationServiceName,
  clientServiceName,
  configName,
  leaderServiceName,
  membershipName,
  peerServiceName,
  serviceAccountName,
} from '../api/names.ts'
import {
  CONFIG_MAPS,
  DISRUPTION_BUDGETS,
  SERVICE_ACCOUNTS,
  SERVICES,
  STATEFUL_SETS,
} from '../api/resource-types.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import { buildApplicationService } from './application.ts'
import { buildMembership } from './config-map.ts'
import { buildConfiguration } from './configuration.ts'
import { buildDisruptionBudget } from './disruption-budget.ts'
import { type Builder, CONFIG_FILE_RENDERER, type RenderContext, stamped } from './render.ts'
import { buildServiceAccount } from './service-account.ts'
import { buildClientService, buildLeaderService, buildPeerService } from './services.ts'
import { buildStatefulSet } from './stateful-set.ts'

export interface ChildKind {
  /** The name used in messages, such as `peer Service`. */
  readonly title: string
  readonly type: ResourceType
  readonly nameOf: (clusterName: string) => string
  readonly build: Builder
  /** Returns true if the spec needs the object. One that exists but is not needed is deleted. */
  readonly isWanted: (
    cluster: RaftCluster,
    size: { readonly voters: number; readonly renderer: number },
  ) => boolean
  /**
   * If set, the object is kept even when it is not needed, because running pods may still use it.
   */
  readonly isKept?: true
}

const always = (): boolean => true
const itself = (clusterName: string): string => clusterName

export const STATEFUL_SET: ChildKind = {
  title: 'StatefulSet',
  type: STATEFUL_SETS,
  nameOf: itself,
  build: buildStatefulSet,
  isWanted: always,
}

export const MEMBERSHIP: ChildKind = {
  title: 'membership ConfigMap',
  type: CONFIG_MAPS,
  nameOf: membershipName,
  build: buildMembership,
  isWanted: always,
}

export const CONFIGURATION: ChildKind = {
  title: 'configuration ConfigMap',
  type: CONFIG_MAPS,
  nameOf: configName,
  build: buildConfiguration,
  isWanted: (_, { renderer }) => renderer >= CONFIG_FILE_RENDERER,
  isKept: true,
}

export const SERVICE_ACCOUNT: ChildKind = {
  title: 'ServiceAccount',
  type: SERVICE_ACCOUNTS,
  nameOf: serviceAccountName,
  build: buildServiceAccount,
  isWanted: always,
}

export const PEER_SERVICE: ChildKind = {
  title: 'peer Service',
  type: SERVICES,
  nameOf: peerServiceName,
  build: buildPeerService,
  isWanted: always,
}

export const CLIENT_SERVICE: ChildKind = {
  title: 'client Service',
  type: SERVICES,
  nameOf: clientServiceName,
  build: buildClientService,
  isWanted: always,
}

export const LEADER_SERVICE: ChildKind = {
  title: 'leader Service',
  type: SERVICES,
  nameOf: leaderServiceName,
  build: buildLeaderService,
  isWanted: (cluster) => cluster.spec.services.leader.enabled,
}

/** The StatefulSet comes last, because it starts the first pod. */
export const CHILDREN: readonly ChildKind[] = [
  SERVICE_ACCOUNT,
  PEER_SERVICE,
  CLIENT_SERVICE,
  LEADER_SERVICE,
  {
    title: 'application Service',
    type: SERVICES,
    nameOf: applicationServiceName,
    build: buildApplicationService,
    isWanted: (cluster) => (cluster.spec.application?.ports?.length ?? 0) > 0,
  },
  {
    title: 'PodDisruptionBudget',
    type: DISRUPTION_BUDGETS,
    nameOf: itself,
    build: buildDisruptionBudget,
    isWanted: (cluster, { voters }) => cluster.spec.disruption.pdb === 'Managed' && voters > 1,
  },
  MEMBERSHIP,
  CONFIGURATION,
  STATEFUL_SET,
]

/** Returns the desired object, with the fingerprint by which changes are detected. */
export function desired(kind: ChildKind, context: RenderContext): KubeObject {
  return stamped(kind.build(context))
}
