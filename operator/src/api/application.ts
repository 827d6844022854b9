// The types for the parts of a RaftCluster that describe the user's own program.

export interface ApplicationSpec {
  readonly image: string
  readonly command?: readonly string[]
  readonly args?: readonly string[]
  readonly ports?: readonly { readonly name: string; readonly port: number }[]
  /** Without a path, the check opens a TCP connection. */
  readonly readinessCheck?: { readonly port: number; readonly path?: string }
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

/** The next reconcile reads every field except `machines` as input. */
export interface ApplicationStatus {
  /** The last release that proved itself, which a rollback returns to. */
  readonly proven?: Release
  readonly failed?: FailedRollout
  readonly divergence?: Divergence
  readonly machines?: readonly MachineStatus[]
}
