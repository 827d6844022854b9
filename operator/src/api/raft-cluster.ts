// The types of the RaftCluster resource, as crds/raftclusters.yaml defines its spec and status. The
// API server has validated objects against that schema, and validate.ts reads them.

import type { ApplicationSpec, ApplicationStatus } from './application.ts'
import type { ArchiveStatus, BackupSpec } from './archive.ts'
import type { LastBackup } from './backup-health.ts'
import type { Condition } from './conditions.ts'
import type {
  BootstrapSpec,
  RecoverySpec,
  RecoveryStatus,
  RestoreStatus,
  SurvivorStatus,
} from './day-two.ts'
import type { ObjectMeta } from './kube-object.ts'
import type { PodAdditions, PodMetadataSpec, ServiceAccountSpec } from './platform.ts'

export type Quantity = string | number

interface ImageSpec {
  readonly repository?: string
  /** The digest of each version, so that a rollback finds that of the previous one. */
  readonly digests?: Readonly<Record<string, string>>
  readonly pullPolicy?: 'Always' | 'IfNotPresent' | 'Never'
  readonly pullSecrets?: readonly { readonly name: string }[]
}

interface StorageSpec {
  readonly size: Quantity
  readonly storageClassName?: string
  readonly whenDeleted: 'Retain' | 'Delete'
  /** Applies to the volumes of members that a scale-down removes. */
  readonly whenScaled: 'Retain' | 'Delete'
}

interface ResourcesSpec {
  readonly requests?: Readonly<Record<string, Quantity>>
  readonly limits?: Readonly<Record<string, Quantity>>
}

interface SchedulingSpec {
  readonly antiAffinity: 'Required' | 'Preferred' | 'None'
  readonly topologySpreadConstraints?: readonly Readonly<Record<string, unknown>>[]
  readonly affinity?: Readonly<Record<string, unknown>>
  readonly nodeSelector?: Readonly<Record<string, string>>
  readonly tolerations?: readonly Readonly<Record<string, unknown>>[]
  readonly priorityClassName?: string
}

/** Durations are whole numbers of `ms` or `s`. */
interface RaftSpec {
  readonly heartbeatInterval: string
  readonly electionTimeout: string
  readonly snapshotLogSize: Quantity
}

/** Limits on what members store. They reach the members in a file, without a restart. */
interface ServerSpec {
  readonly quotaBackendBytes?: Quantity
  /** If absent, it is true unless a release before 0.4.0 created the store. */
  readonly compactAtQuota?: boolean
  /** If absent, history is not compacted by its age. */
  readonly autoCompaction?: {
    readonly mode: 'Periodic' | 'Revision'
    /** A time like `1h30m`, or a number of revisions. */
    readonly retention: string
  }
}

interface ServicesSpec {
  readonly client: {
    readonly type: 'ClusterIP' | 'NodePort' | 'LoadBalancer'
    readonly labels?: Readonly<Record<string, string>>
    readonly annotations?: Readonly<Record<string, string>>
  }
  readonly leader: { readonly enabled: boolean; readonly labels?: Readonly<Record<string, string>> }
  readonly application?: { readonly labels?: Readonly<Record<string, string>> }
  readonly peer?: { readonly labels?: Readonly<Record<string, string>> }
}

interface SelfHealSpec {
  readonly mode: 'Automatic' | 'Manual'
  /**
   * After this time a node counts as dead, and a local volume whose node is gone counts as lost.
   */
  readonly unreachableSeconds: number
  /** 0 disables automatic replacement. */
  readonly maxReplacementsPerHour: number
}

interface UpdateSpec {
  readonly strategy: 'Rolling' | 'OnDelete'
  readonly onFailure: 'Pause' | 'Rollback'
  readonly minHealthySeconds: number
  readonly progressDeadlineSeconds: number
  /** Controls whether an upgrade waits for a backup to `spec.backup`. */
  readonly backupBefore: 'Never' | 'IfConfigured' | 'Required'
}

interface MonitoringSpec {
  /** The labels are those by which Prometheus selects the object. */
  readonly podMonitor: MonitorSpec
  readonly prometheusRule: MonitorSpec
}

interface MonitorSpec {
  readonly enabled: boolean
  readonly labels: Readonly<Record<string, string>>
}

interface DisruptionSpec {
  readonly pdb: 'Managed' | 'None'
  readonly unhealthyPodEviction: 'IfHealthyBudget' | 'AlwaysAllow'
}

interface TlsUseSpec {
  /**
   * Where the CA comes from: the operator creates it, cert-manager issues it, or a Secret provides
   * it. A Secret may provide the certificates themselves instead.
   */
  readonly source: 'SelfManaged' | 'CertManager' | 'Secret'
  /** With source CertManager: the issuer that signs the cluster's CA. */
  readonly issuerRef?: { readonly name: string; readonly kind?: 'Issuer' | 'ClusterIssuer' }
  /** With source Secret: the Secret that holds a CA and its key, or the members' certificate. */
  readonly secretRef?: { readonly name: string }
  /** The lifetime of each certificate, in hours. */
  readonly duration: string
}

export interface TlsSpec {
  /** TLS for the etcd API and the REST API. */
  readonly client?: TlsUseSpec & {
    /** With `Mutual`, clients must present a certificate too. */
    readonly mode: 'Server' | 'Mutual'
    /** The server certificate is valid for these too. */
    readonly dnsNames?: readonly string[]
    readonly ipAddresses?: readonly string[]
  }
  readonly peer?: TlsUseSpec
}

interface AuthSpec {
  readonly enabled: boolean
  /** A Secret with the root password under the key `password`. */
  readonly rootCredentialsSecretRef?: { readonly name: string }
}

/** The spec with all defaults filled in. */
export interface RaftClusterSpec {
  readonly replicas: number
  readonly version: string
  /** Without it, the pods run plain members. */
  readonly application?: ApplicationSpec
  readonly paused: boolean
  readonly deletionProtection: boolean
  readonly clusterDomain: string
  readonly image: ImageSpec
  readonly storage: StorageSpec
  readonly resources: ResourcesSpec
  readonly scheduling: SchedulingSpec
  readonly podMetadata: PodMetadataSpec
  readonly pod?: PodAdditions
  readonly serviceAccount?: ServiceAccountSpec
  readonly raft: RaftSpec
  readonly server: ServerSpec
  readonly services: ServicesSpec
  readonly disruption: DisruptionSpec
  readonly update: UpdateSpec
  readonly selfHeal: SelfHealSpec
  readonly monitoring: MonitoringSpec
  /** If absent, no connection is encrypted. */
  readonly tls?: TlsSpec
  /** If absent, the operator undoes its own auth setup and then leaves the users alone. */
  readonly auth?: AuthSpec
  /** The default location for backups that name none. */
  readonly backup?: BackupSpec
  /** If absent, the cluster starts empty. */
  readonly bootstrap?: BootstrapSpec
  readonly recovery?: RecoverySpec
}

export const PHASES = [
  'Pending',
  'Bootstrapping',
  'Restoring',
  'Healthy',
  'Scaling',
  'Updating',
  'Healing',
  'Degraded',
  'NoQuorum',
  'Recovering',
  'Hibernated',
  'Paused',
  'Deleting',
  'Failed',
] as const
export type Phase = (typeof PHASES)[number]

export type MemberRole =
  | 'Leader'
  | 'Follower'
  | 'Candidate'
  | 'Learner'
  /** The member's pod exists or is about to, but the member has not reported a role yet. */
  | 'Joining'
  /** The member is running but not participating, and reports why. */
  | 'Parked'
  | 'Removed'
  /** The cluster is hibernating. */
  | 'Stopped'
  | 'Unknown'

export interface MemberStatus {
  readonly name: string
  readonly raftId?: string
  readonly incarnation?: number
  readonly role: MemberRole
  readonly healthy: boolean
  readonly version?: string
  readonly lagEntries?: number
  /** The epoch of the newest configuration file that the member has loaded. */
  readonly configEpoch?: number
  readonly node?: string
  readonly reason?: string
  readonly message?: string
  readonly lastTransitionTime: string
}

export interface LeaderStatus {
  readonly name: string
  readonly raftId: string
  readonly term: number
  readonly since: string
}

/**
 * The latched bootstrap decision. Like `clusterId` and `operation`, the next reconcile reads it as
 * input.
 */
interface BootstrapStatus {
  readonly replicas: number
  readonly token: string
  readonly startedAt: string
  readonly completedAt?: string
}

/**
 * The running operation. Decisions use only what cannot be rediscovered: which operation was
 * started, and when.
 */
export interface OperationStatus {
  readonly type:
    | 'Bootstrap'
    | 'Restore'
    | 'Delete'
    | 'ScaleUp'
    | 'ScaleDown'
    | 'Replace'
    | 'Rollout'
    | 'ResizeStorage'
    | 'Hibernate'
    | 'Wake'
    | 'Recover'
  readonly step: string
  /** The member that the step concerns. */
  readonly member?: string
  readonly fromReplicas?: number
  readonly toReplicas?: number
  readonly startedAt?: string
  readonly stepStartedAt?: string
  readonly message?: string
  /** For Replace: the UID of the lost member's volume claim. */
  readonly volume?: string
  /**
   * The StatefulSet's version, recorded if it may be recreated, for the moment in which none
   * exists.
   */
  readonly version?: string
}

/** A recently started replacement. These are recorded to enforce the hourly limit. */
export interface ReplacementStatus {
  readonly member: string
  readonly startedAt: string
  readonly reason: string
}

/**
 * A maintained certificate. The times are the certificate's own, so they change only when it is
 * replaced.
 */
export interface CertificateStatus {
  readonly role: 'peer' | 'server' | 'client' | 'operator' | 'authority'
  readonly notBefore: string
  readonly notAfter: string
}

export interface RaftClusterStatus {
  readonly observedGeneration?: number
  readonly phase?: Phase
  /** The reason of the condition that most needs attention. */
  readonly problem?: string
  /**
   * When the status was last confirmed. The reconciler renews this, and planning does not derive
   * it.
   */
  readonly checkedAt?: string
  readonly ready?: string
  readonly replicas?: number
  readonly readyReplicas?: number
  readonly updatedReplicas?: number
  readonly votingMembers?: number
  readonly selector?: string
  readonly version?: string
  /** The version before the last upgrade, to which `spec.version` may still be rolled back. */
  readonly rollbackVersion?: string
  /** The value of `spec.version`, if its rollout failed and was rolled back. */
  readonly failedVersion?: string
  readonly application?: ApplicationStatus
  /**
   * The intended renderer revision of the pods. It is read if the StatefulSet, which also records
   * it, is lost.
   */
  readonly rendererRevision?: number
  /** The renderer revision that `rollbackVersion` ran with, if it differs. */
  readonly rollbackRendererRevision?: number
  /** `USER:GROUP` from the ranges of an OpenShift namespace. */
  readonly assignedIds?: string
  /**
   * The size with which the cluster wakes. It is set from the start of hibernation until the
   * cluster has woken.
   */
  readonly hibernatedReplicas?: number
  /** The size of the members' smallest volume. */
  readonly volumeSize?: string
  readonly restore?: RestoreStatus
  /** The best survivor comes first. Set only while no majority responds. */
  readonly survivors?: readonly SurvivorStatus[]
  readonly recovery?: RecoveryStatus
  readonly lastBackup?: LastBackup
  readonly archive?: ArchiveStatus
  readonly clusterId?: string
  readonly membershipEpoch?: number
  readonly bootstrap?: BootstrapStatus
  readonly leader?: LeaderStatus
  readonly operation?: OperationStatus
  readonly replacements?: readonly ReplacementStatus[]
  readonly members?: readonly MemberStatus[]
  readonly endpoints?: readonly string[]
  readonly connection?: { readonly client: string; readonly api: string }
  readonly certificates?: readonly CertificateStatus[]
  readonly conditions?: readonly Condition[]
}

export interface RaftCluster {
  readonly apiVersion: string
  readonly kind: string
  readonly metadata: ObjectMeta & {
    readonly namespace: string
    readonly uid: string
    readonly generation: number
  }
  readonly spec: RaftClusterSpec
  readonly status: RaftClusterStatus
}
