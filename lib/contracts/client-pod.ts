// The contract between the operator and a program that runs as a client: an instance of an
// application that has no member. `openCluster` implements the program's side.
//
// The pod also takes READINESS_CHECK_VARIABLE, as a voter's does. SIGTERM releases the program's
// locks at once, so the pod's preStop hook has to wait until the pod has left its Service.

import { createHmac } from 'node:crypto'
import type { ApplicationReport } from './application.ts'

/**
 * This variable holds `ClientSettings` as JSON, and makes the program a client. Its prefix is not
 * RAFTBASE_, so that the command line in the same pod does not take it for a setting.
 */
export const CLIENT_VARIABLE = 'RAFTCLUSTER_CLIENT'

/** The program polls all files every second. It ignores fields that it does not know. */
export interface ClientSettings {
  /** The name of the instance, such as `$(POD_NAME)`. No member or other client has it. */
  readonly name: string
  /**
   * Client URLs that always lead to a member, such as the client Service's. The program learns the
   * voters' own URLs from the cluster, so this list need not change when the voters do.
   */
  readonly endpoints: readonly string[]
  /** The program serves `CLIENT_PATHS` on this port, without TLS. */
  readonly probePort?: number
  /** The address of that port. The default is all interfaces. */
  readonly probeHost?: string
  /** True if the operator activates new rules, so that `machine.activate()` does nothing. */
  readonly hasOperator?: boolean
  /** The CA certificates that verify the members. */
  readonly caFile?: string
  /** The client certificate. It comes together with `keyFile`. */
  readonly certFile?: string
  readonly keyFile?: string
  /**
   * The name of the user. It comes together with `passwordFile`, and both are read unchanged. A new
   * password takes effect in the cluster before it reaches the pods. A rotation without failed
   * requests therefore changes the user too, and keeps the old one while `ClientStatus` names it.
   */
  readonly userFile?: string
  readonly passwordFile?: string
  /** If this is set, an activation needs the `activationHeader` for the text of this file. */
  readonly tokenFile?: string
  /** The program writes the cause of its failure to this file, as a member does. */
  readonly terminationLog?: string
}

export const CLIENT_PATHS = {
  /** It answers 200 from the call of `openCluster`, whatever the state of the cluster. */
  startup: '/startupz',
  /** It answers 200 while the program's event loop runs. */
  liveness: '/livez',
  /**
   * It answers 200 unless the status has `application.notReady`. A client is not ready until it has
   * reached the cluster, and stays ready if the voters lose their majority later.
   */
  readiness: '/readyz/application',
  /** It answers with `ClientStatus`. */
  status: '/v1/status',
  /**
   * It takes a POST of `{ name, version }` and answers `{ activeVersion }`, as a member does. Plain
   * members have no program, so only a client can activate rules in their cluster.
   */
  activate: '/cluster/machines/activate',
} as const

/**
 * Returns the Authorization header of an activation. The port has no TLS, so the header holds a
 * signature instead of the token. An eavesdropper can only repeat the same activation.
 */
export function activationHeader(
  token: string,
  { name, version }: { readonly name: string; readonly version: number },
): string {
  const hmac = createHmac('sha256', token).update(JSON.stringify([name, version]))
  return `Bearer ${hmac.digest('hex')}`
}

/** Except for `user`, these fields have the same form and meaning in a member's `/v1/status`. */
export interface ClientStatus {
  readonly name: string
  /** The version of raftbase in the program. */
  readonly version: string
  readonly application: ApplicationReport
  /** The TLS files that the program has loaded, if it has any. */
  readonly tls?: {
    readonly client: {
      readonly certificate?: { readonly sha256: string; readonly notAfter: string }
      /** The SHA-256 fingerprint of each trusted CA. */
      readonly trusts?: readonly string[]
      /** The reason that newer files were not loaded. */
      readonly problem?: string
    }
  }
  /** The user as which the program makes new requests. */
  readonly user?: string
  readonly uptimeSeconds: number
}
