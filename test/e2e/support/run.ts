// The settings of one run of the Kubernetes scenarios. The setup chooses them, and passes them to
// the scenarios' processes through the environment.

import { VERSION } from '../../../member/src/version.ts'

/**
 * Each scenario is a file in test/e2e/kind/ and gets its own namespace. These scenarios leave nodes
 * alone, need only that a killed operator is back within seconds, and mostly wait, so two run at a
 * time.
 */
export const SHARING_SCENARIOS = [
  'day-two',
  'restore',
  'upgrade',
  'application',
  'sidecar',
  'chat',
  'backups',
  'archive',
  'rebuild',
  'platforms',
  'bootstrap',
  'deletion',
  'member-lost',
  'peer-tls',
  'diverged',
  'etcd-snapshot',
  'plugin',
] as const

/**
 * These scenarios disrupt nodes or the operator, need a stable leader, or limit a pause. They run
 * one at a time, in this order.
 */
const SCENARIOS_ALONE = [
  'leader-pod-deleted',
  'certificates',
  'store',
  'move-in',
  'client-scaling',
  'client-rollout',
  'client-status',
  'chat-deployment',
  'operator-killed',
  'pod-unschedulable',
  'scaling',
  'users',
  'programs',
  'node-drained',
  'node-pool',
  'released',
  'operator-reinstalled',
  'node-lost',
] as const

export const SCENARIOS = [...SHARING_SCENARIOS, ...SCENARIOS_ALONE] as const
export type Scenario = (typeof SCENARIOS)[number]

export interface Run {
  /**
   * `kind` is this run's own cluster. `current` is the kubeconfig's cluster, which others may
   * share.
   */
  readonly cluster: 'kind' | 'current'
  readonly id: string
  readonly memberImage: string
  /** The same program under a later version's tag. An upgrade needs only a different image. */
  readonly nextVersion: string
  readonly nextMemberImage: string
  /** A version whose tag holds another program, which exits as soon as it starts. */
  readonly brokenVersion: string
  readonly brokenMemberImage: string
  readonly operatorImage: string
  readonly nextOperatorImage: string
  /** The same operator, but limited to the first renderer revision. */
  readonly olderOperatorImage: string
  /** A storage class that is not the default and cannot expand volumes; undefined where none is known. */
  readonly otherClass: string | undefined
  /** Namespace and name of the Helm release. */
  readonly operatorNamespace: string
  readonly release: string
}

const NEXT_VERSION = VERSION.replace(/\d+$/, (patch) => String(Number(patch) + 1))
const BROKEN_VERSION = VERSION.replace(/\d+$/, '998')

/**
 * The getters read the environment each time, because this module may load before the setup has
 * run.
 */
export const RUN: Run = {
  get cluster() {
    return process.env['E2E_CLUSTER'] === 'current' ? 'current' : 'kind'
  },
  get id() {
    const id = process.env['E2E_RUN_ID']
    if (id === undefined) throw new Error('E2E_RUN_ID is not set: the setup has not run')
    return id
  },
  get otherClass() {
    return this.cluster === 'kind' ? 'other' : process.env['E2E_STORAGE_CLASS']
  },
  get operatorNamespace() {
    return `raftbase-e2e-${this.id}`
  },
  memberImage: `raftbase/member:${VERSION}`,
  nextVersion: NEXT_VERSION,
  nextMemberImage: `raftbase/member:${NEXT_VERSION}`,
  brokenVersion: BROKEN_VERSION,
  brokenMemberImage: `raftbase/member:${BROKEN_VERSION}`,
  operatorImage: `raftbase/operator:${VERSION}`,
  nextOperatorImage: `raftbase/operator:${NEXT_VERSION}`,
  olderOperatorImage: `raftbase/operator:${VERSION}-revision-1`,
  release: 'raftbase',
}

export function namespaceOf(scenario: Scenario): string {
  return `${RUN.operatorNamespace}-${scenario}`
}

/** The deployment that the release makes. */
export const OPERATOR_DEPLOYMENT = `${RUN.release}-operator`
