// What one pass knows, gathered by observe.ts and the only input of plan.ts. Facts, no judgements: a member that is silent
// is said to be silent, not to be down. Types only.

import type { ApplicationReport } from '../../../lib/contracts/application.ts'
import type { ArchiveReport } from '../../../lib/contracts/archive-report.ts'
import type { BackupMessage } from '../../../lib/contracts/backup-result.ts'
import type { RaftBackup } from '../api/backup.ts'
import type { BackupHealth } from '../api/backup-health.ts'
import type { PasswordProblem, RootRecord } from '../api/auth.ts'
import type {
  AuthorityFacts,
  CertificateFacts,
  GivenLeafFacts,
  LeafFacts,
  LeafUse,
} from '../api/certificates.ts'
import type { LingeringPod } from '../api/job-pod.ts'
import type { KubeObject } from '../api/kube-object.ts'
import type { RaftCluster } from '../api/raft-cluster.ts'
import type { RenderOptions } from '../resources/render.ts'

/** What a member said of itself in `GET /v1/status`: the part that decisions and status rest on. */
export interface MemberReport {
  readonly clusterId?: string
  readonly memberId?: string
  readonly incarnation?: number
  readonly version: string
  readonly state: 'starting' | 'recovering' | 'running' | 'parked' | 'stopping' | 'failed'
  readonly dataDirectory: {
    readonly state:
      | 'Unknown'
      | 'Fresh'
      | 'Valid'
      | 'Tombstoned'
      | 'ForeignCluster'
      | 'Corrupt'
      | 'AwaitingReplacement'
    /** Of what is wrong with it, or of an order that it refuses. */
    readonly code?: string
    readonly detail?: string
  }
  /** It takes part: a linearizable read succeeded within the last seconds. */
  readonly ready: boolean
  readonly notReadyReason?: string
  readonly alarms: readonly string[]
  readonly role?: 'follower' | 'preCandidate' | 'candidate' | 'leader' | 'learner'
  readonly term?: number
  /** Raft id of the leader it knows. */
  readonly leader?: string
  readonly committed?: number
  readonly applied?: number
  readonly lastIndex?: number
  readonly lastLogTerm?: number
  /** Only without a leader: since it last knew one. */
  readonly leaderlessSeconds?: number
  readonly membershipEpoch?: number
  /** Of the cluster, as far as it has applied. */
  readonly featureLevel?: number
  /** The highest that it understands. */
  readonly knownFeatureLevel?: number
  readonly application?: ApplicationReport
  /** What it has read of membership.json. */
  readonly membershipFile?: {
    readonly epoch?: number
    readonly listed?: 'Voter' | 'Learner' | 'absent'
  }
  /** What it has taken over of its configuration file. */
  readonly configFile?: { readonly epoch?: number; readonly problem?: string }
  /** The certificates it has in force. */
  readonly tls?: Readonly<
    Partial<
      Record<
        'client' | 'peer',
        { readonly certificate?: string; readonly trusts: readonly string[] }
      >
    >
  >
  readonly storage?: StorageReport
  /** How far the others are, which a leader alone says, and whether they can be reached. */
  readonly peers: readonly {
    readonly id: string
    readonly match?: number
    readonly progress?: 'probe' | 'replicate' | 'snapshot'
    readonly active?: boolean
    /** Why it cannot be reached; said by anybody. */
    readonly problem?: string
  }[]
  /** The configuration it has applied. */
  readonly configuration: readonly {
    readonly id: string
    readonly name: string
    readonly role: 'voter' | 'learner'
  }[]
}

/** The space that it has, and how much of it is used; each only where it tells. */
export interface StorageReport {
  readonly quotaBytes?: number
  readonly quotaUsedBytes?: number
  /** Of its volume. */
  readonly diskBytes?: number
  readonly diskFreeBytes?: number
}

export interface MemberObservation {
  readonly name: string
  /** Its newest report, of this pass or an earlier one by the same pod. */
  readonly report?: MemberReport
  /** How old that report is; 0 for one of this pass. */
  readonly ageSeconds: number
  /** The time since the first request that it has not answered after that report. */
  readonly silentSeconds?: number
  /** Why there is no answer in this pass. */
  readonly silence?: string
}

export interface PodFacts {
  readonly name: string
  readonly uid: string
  readonly ordinal: number
  /** RFC 3339. */
  readonly createdAt?: string
  readonly node?: string
  readonly ip?: string
  /** Its API has TLS, by what its container was started with. */
  readonly isSecure?: boolean
  /** The peer URL that its member advertises. */
  readonly peerUrl?: string
  /** Only an application's pod has it: the `spec.version` that the pod was created for. */
  readonly applicationVersion?: string
  /** How an application's previous container ended. */
  readonly lastExit?: string
  readonly lastExitAt?: string
  readonly isTerminating: boolean
  /** By when it shall have ended, RFC 3339. */
  readonly endsBy?: string
  /** Of the member's container. */
  readonly container: 'none' | 'waiting' | 'running' | 'terminated'
  /** Why another container of the pod is not ready, which keeps the pod out of its Services. */
  readonly sidecarTrouble?: string
  /** Whether the container has ever run in this pod. */
  readonly hasStarted: boolean
  /** Since when its container has been running, RFC 3339. */
  readonly runningSince?: string
  /** Why the pod is not scheduled or its container does not run, as Kubernetes calls it. */
  readonly reason?: string
  readonly message?: string
  /** When its container was killed for its memory, if that is how it ended last; RFC 3339. */
  readonly killedForMemoryAt?: string
  readonly restarts: number
  /** `controller-revision-hash`. */
  readonly revision?: string
  readonly roleLabel?: string
  readonly voterLabel?: string
  /** Of which membership document its kubelet was told. */
  readonly membershipEpoch?: string
  /** Of which configuration file its kubelet was told. */
  readonly configEpoch?: string
  /** By which its container was made; 1 for one that does not say. */
  readonly renderer?: number
  /** What its container may use, in bytes. */
  readonly memoryLimit?: number
  /** Of which certificates. */
  readonly certificatesTold?: string
}

export interface ClaimFacts {
  readonly name: string
  readonly uid: string
  readonly ordinal: number
  readonly phase: 'Pending' | 'Bound' | 'Lost'
  /** Name of the volume it is bound to. */
  readonly volume?: string
  /** The hosts its volume can be used on, none of which exists any more. */
  readonly stranded?: string
  /** Of whose data it is: the uid of a RaftCluster, or undefined when it does not say. */
  readonly clusterUid?: string
  readonly isTerminating: boolean
  /** RFC 3339. */
  readonly createdAt?: string
  readonly storageClassName?: string
  /** The size that it asks for, and the one that it has. */
  readonly request?: string
  readonly capacity?: string
  /** The operator has asked for more. */
  readonly isEnlarged?: true
  readonly isNotExpandable?: true
  /** Since when its volume is larger than its file system, RFC 3339. */
  readonly fileSystemPendingSince?: string
  /** What Kubernetes says of an enlargement that fails. */
  readonly resizeError?: string
  /** The SHA-256 of the file that it was made for. */
  readonly restoredFrom?: string
}

/** The Jobs of a restore and the RaftBackup that it names; only until the restore has ended. */
export interface RestoreObserved {
  readonly backup?: RaftBackup
  readonly jobs: readonly JobFacts[]
}

export type JobResult = BackupMessage

export interface JobFacts {
  readonly name: string
  readonly uid: string
  /** It was made for a RaftCluster of this name. */
  readonly isOurs: boolean
  readonly lingering?: LingeringPod
  /** Of what it was made from. */
  readonly mark?: string
  readonly state: 'Active' | 'Complete' | 'Failed' | 'Terminating'
  /** What the pod said that succeeded, or else the last one that ended. */
  readonly result?: JobResult
  /** Why its newest pod does not run, or how it ended without a result. */
  readonly trouble?: string
  /** This says why Kubernetes refused its next pod. */
  readonly refusal?: string
}

export interface BackupsObserved {
  /** Absent while RaftBackups are not watched. */
  readonly health?: BackupHealth
  /** The one that another version waits for, if it is there. */
  readonly beforeUpgrade?: RaftBackup
}

export interface ArchiverObserved {
  /** The API server said this when the operator tried to read the Deployment. */
  readonly forbidden?: string
  /** The API server refused the last write of the Deployment. A recent one is not repeated. */
  readonly refusal?: { readonly message: string; readonly isRecent: boolean }
  readonly deployment?: KubeObject
  readonly report?: ArchiveReport
  /** This counts from the last report, or from when this process first saw the Deployment. */
  readonly silentSeconds?: number
  /** This says why there is no report. */
  readonly trouble?: string
}

/** A node on which a member is that does not answer. */
export interface NodeFacts {
  readonly name: string
  readonly state: 'Ready' | 'NotReady' | 'Gone'
  /** Since when it is not ready, RFC 3339. */
  readonly since?: string
}

/** A write of an earlier pass that the API server refused for what it contains, or by its rules. */
export interface Rejection {
  readonly what: string
  readonly message: string
  /** Whose write was refused lately, by title: it stays as it is for now, and everything else goes on. */
  readonly held?: readonly string[]
}

/** What was applied to an object last, and what the API server made of it. */
export interface AppliedFacts {
  readonly mark: string | undefined
  /** The same fields, as they were stored. */
  readonly stored: unknown
  /** Somebody else changes it again each time: it is left alone for a while. */
  readonly isContested: boolean
}

/** A change of the membership that a member refused in an earlier pass, or never answered. */
export interface Refusal {
  readonly what: string
  readonly message: string
}

/** The Secrets with certificates; only of a cluster that has some. */
export interface TlsObserved {
  readonly authority?: SecretFacts & {
    readonly facts?: AuthorityFacts
    /** For which wish of the user it was exchanged last. */
    readonly rotatedFor?: string
    /** The Secret that it was taken from last. */
    readonly takenFrom?: string
  }
  /** It may not read Secrets there. */
  readonly forbidden?: string
  /** What cert-manager is asked for, of a cluster that uses it. */
  readonly request?: RequestFacts
  /** The Certificate of a cluster that does not use it any more. */
  readonly formerRequest?: KubeObject
  /** What the Secret holds, of a cluster whose authority is given. */
  readonly given?: {
    readonly secret: string
    readonly certificate?: CertificateFacts
    readonly problem?: string
  }
  /** What the Secrets hold, where they hold certificates of members instead of an authority. */
  readonly givenLeaves?: Readonly<Partial<Record<'peer' | 'server', GivenLeafFacts>>>
  readonly leaves: Readonly<Partial<Record<LeafUse, LeafSecretFacts>>>
}

export type LeafSecretFacts = SecretFacts & {
  readonly facts: LeafFacts
  /** The user's Secret that it was taken from, or whose authorities are still trusted in it. */
  readonly takenFrom?: string
}

/** The Secrets of `spec.auth`, and what the leader says of users; only of a cluster that asks for them, or did. */
export interface AuthObserved {
  /** It may not read Secrets there. */
  readonly forbidden?: string
  /** Why the user's Secret gives no password for root. */
  readonly problem?: PasswordProblem
  readonly record?: SecretFacts & {
    /** It holds a password for the operator: auth is the operator's to look after. */
    readonly isBegun: boolean
    readonly root: RootRecord
  }
  /** The leader that has given the report; absent when an older report stands in. */
  readonly asked?: string
  readonly report?: AuthReport
  /** Why the leader gave no report. */
  readonly silence?: string
  /** The last change, if it failed; `isRecent`: too lately to try again. */
  readonly refusal?: Refusal & { readonly isRecent: boolean }
}

/** A password is tried only while auth is on, and only where there is one. */
export interface AuthReport {
  readonly isEnabled: boolean
  /** Rises with each change of a user or role. */
  readonly revision: number
  /** `accepted`: it logs in with the record's password, and has the role root. */
  readonly operator?: 'accepted' | 'rejected'
  /** With the password in the user's Secret. `noPassword`: the user was made without one. */
  readonly root?: 'accepted' | 'rejected' | 'noPassword'
}

/** What there is of what the Prometheus operator is told; only of a cluster that asks for it, or did. */
export interface MonitorsObserved {
  readonly podMonitor: MonitorFacts
  readonly prometheusRule: MonitorFacts
}

export interface MonitorFacts {
  readonly live?: KubeObject
  /** Its kind does not exist, or the operator has no right to it. */
  readonly problem?: 'NotInstalled' | 'Forbidden'
  /** What the API server said to the last write, which it refused; `isRecent`: too lately to try again. */
  readonly refusal?: { readonly message: string; readonly isRecent: boolean }
}

export interface RequestFacts {
  /** The Certificate; undefined while there is none. */
  readonly live?: KubeObject
  /** Why nothing can be asked, or nothing comes. */
  readonly problem?: string
  /** Nothing can be asked. */
  readonly isBlocked: boolean
}

export interface SecretFacts {
  readonly uid: string
  readonly resourceVersion?: string
  /** It belongs to this RaftCluster. */
  readonly isOurs: boolean
  /** It has no owner: an earlier RaftCluster of the name left it. */
  readonly isOwnerless?: true
  /** RFC 3339: since when its certificates are as they are. */
  readonly since?: string
}

export interface Observed {
  /** RFC 3339, whole seconds. */
  readonly now: string
  readonly cluster: RaftCluster
  readonly options: RenderOptions
  /** By the title of its kind; absent when there is no object of that name. */
  readonly children: ReadonlyMap<string, KubeObject>
  /** By the title of its kind: what this process has written. */
  readonly applied?: ReadonlyMap<string, AppliedFacts>
  readonly pods: readonly PodFacts[]
  readonly claims: readonly ClaimFacts[]
  /** One for each pod that has an address, and for each that had one lately. */
  readonly statusCache: readonly MemberObservation[]
  /** Only those that matter; none when the operator may not read nodes. */
  readonly nodes?: readonly NodeFacts[]
  /** Kubernetes' reasons for missing pods and for pending pods and claims, by their names. */
  readonly obstacles?: ReadonlyMap<string, string>
  readonly tls?: TlsObserved
  readonly auth?: AuthObserved
  readonly monitors?: MonitorsObserved
  readonly backups?: BackupsObserved
  readonly archiver?: ArchiverObserved
  readonly restore?: RestoreObserved
  /** The StorageClass that the spec names does not exist. Absent also where the operator may not look. */
  readonly isClassMissing?: true
  readonly rejection?: Rejection
  readonly refusal?: Refusal
  /** The time since a pass of this process first reported the present election. */
  readonly electingSeconds?: number
}
