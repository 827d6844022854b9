// The types for the parts of a RaftCluster that describe the user's own program.

export interface ApplicationSpec {
  readonly image: string
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly ports?: readonly { readonly name: string; readonly port: number }[]
  /** Without a path, the check opens a TCP connection. */
  readonly readinessCheck?: { readonly port: number; readonly path?: string }
  readonly clients?: ClientsSpec
  /** If true, only the client pods run the program. */
  readonly plainVoters?: boolean
}

/** The instances of the program that do not vote. */
export interface ClientsSpec {
  /** If absent, an autoscaler owns the Deployment's replica count. */
  readonly replicas?: number
  /** The default is `spec.resources`. */
  readonly resources?: {
    readonly requests?: Readonly<Record<string, string | number>>
    readonly limits?: Readonly<Record<string, string | number>>
  }
}

/** These two fields of the spec are rolled out and rolled back together. */
export interface Release {
  readonly version: string
  /** It is absent for the plain members that ran before `spec.application` was added. */
  readonly application?: ApplicationSpec
}

export interface FailedRollout {
  readonly image: string
  /** The fingerprint of the pod template that failed. Any other template gets a new attempt. */
  readonly template: string
  readonly message: string
}

export interface Divergence {
  /** The revision of the StatefulSet's template under which a machine diverged. */
  readonly revision: string
  readonly message: string
}

export interface MachineStatus {
  readonly name: string
  readonly activeVersion: number
  /** The newest rules that every instance knows. */
  readonly knownVersion: number
}

export interface ClientsStatus {
  /** `READY/DESIRED`, for the printer column. */
  readonly ready: string
  /** The desired number, as the spec or an autoscaler has set it. */
  readonly replicas: number
  readonly readyReplicas: number
  readonly updatedReplicas: number
  readonly trial?: ClientTrial
}

/** Client pods of this template have run without a failure since this time. */
export interface ClientTrial {
  readonly template: string
  readonly since: string
}

/** The next reconcile reads every field except `machines` and the counts as input. */
export interface ApplicationStatus {
  /** The last release that proved itself, which a rollback returns to. */
  readonly proven?: Release
  readonly failed?: FailedRollout
  readonly divergence?: Divergence
  readonly clients?: ClientsStatus
  readonly machines?: readonly MachineStatus[]
}

/** Returns the application if the voters run it. */
export function programOfVoters({
  application,
}: Pick<Release, 'application'>): ApplicationSpec | undefined {
  return application?.plainVoters === true ? undefined : application
}
