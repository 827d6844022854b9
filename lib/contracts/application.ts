// The contract between the operator and a program that embeds a member in a pod of a RaftCluster.

/** This variable holds the member's command-line flags as a JSON array. `startMember` reads it. */
export const MEMBER_ARGS_VARIABLE = 'RAFTCLUSTER_MEMBER_ARGS'

/** This variable holds the program's readiness check: `PORT` for TCP, or `PORT/PATH` for HTTP. */
export const READINESS_CHECK_VARIABLE = 'RAFTCLUSTER_READINESS_CHECK'

/** The metrics listener answers 200 here while both the member and its program are ready. */
export const APPLICATION_READY_PATH = '/readyz/application'

/** A POST of `{ name, version }` to any member puts those rules in force. It is idempotent. */
export const ACTIVATE_MACHINE_PATH = '/cluster/machines/activate'

/** The field `application` of `/v1/status`. A member without a program leaves it out. */
export interface ApplicationReport {
  /** Why the program is not ready, as a clause such as "port 3000 refuses connections". */
  readonly notReady?: string
  readonly machines: readonly MachineReport[]
  /** The program's unfinished HTTP requests. It is present only while its member drains. */
  readonly openRequests?: number
}

export interface MachineReport {
  readonly name: string
  /** The newest rules that this program knows. */
  readonly knownVersion: number
  /** The rules that are in force in the cluster. */
  readonly activeVersion: number
  /**
   * This program's state has matched another program's digest since it started, or there is
   * nothing to compare. A rollout waits for it, so it must not stay false in a healthy cluster.
   */
  readonly isVerified: boolean
  /** The error that has stopped the machine, such as MACHINE_DIVERGED. */
  readonly failure?: { readonly code: string; readonly message: string }
}
