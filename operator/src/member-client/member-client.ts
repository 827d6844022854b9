// The interfaces for the operator's direct requests to members. A member that does not respond is
// an observation, not an error, so nothing here throws for it.

import type { ArchiveReport } from '../../../lib/contracts/archive-report.ts'
import type { ClientStatus } from '../../../lib/contracts/client-pod.ts'
import type { Grant, UserChange } from '../api/users.ts'
import type { Status } from '../../../member/src/wire/rest-contract.ts'

export type ArchiverResponse =
  | { readonly kind: 'answered'; readonly report: ArchiveReport }
  | { readonly kind: 'silent'; readonly detail: string }

export interface ArchiverClient {
  /** Resolves within a few seconds, and never rejects. */
  archive(baseUrl: string): Promise<ArchiverResponse>
}

export type ClientPodResponse =
  | { readonly kind: 'answered'; readonly status: ClientStatus }
  | { readonly kind: 'silent'; readonly detail: string }

export interface ClientPodClient {
  /** Resolves within a few seconds, and never rejects. */
  clientStatus(baseUrl: string): Promise<ClientPodResponse>
}

export type MemberResponse =
  | { readonly kind: 'answered'; readonly status: Status }
  /**
   * `refused` means that nothing listens there, `timeout` that no response came in time, and
   * `malformed` that the response was invalid.
   */
  | {
      readonly kind: 'silent'
      readonly reason: 'unresolved' | 'refused' | 'timeout' | 'malformed' | 'failed'
      readonly detail: string
    }

export interface MemberClient {
  /**
   * Requests `GET /v1/status` below `baseUrl`, and returns `silent` without a response in two
   * seconds. Rejects only if `signal` is aborted.
   */
  status(baseUrl: string, options: { readonly signal: AbortSignal }): Promise<MemberResponse>
}

/** One member whose status stream is held open. */
export interface FollowedMember {
  readonly name: string
  readonly baseUrl: string
}

/**
 * Holds one `GET /v1/status/stream` per member. An event on any of them triggers a reconcile of its
 * cluster.
 */
export interface MemberStreams {
  /**
   * Sets exactly which members of the cluster are followed. An empty list closes all streams. This
   * is idempotent.
   */
  follow(
    cluster: { readonly namespace: string; readonly name: string },
    members: readonly FollowedMember[],
  ): void
}

/** A membership change as it is sent to a member. */
export type ChangeRequest =
  | {
      readonly type: 'add'
      readonly name: string
      readonly incarnation: number
      readonly peerUrls: readonly string[]
    }
  | { readonly type: 'promote'; readonly ids: readonly string[] }
  | { readonly type: 'remove'; readonly id: string }
  | { readonly type: 'update'; readonly id: string; readonly peerUrls: readonly string[] }
  | { readonly type: 'replace'; readonly removed: string; readonly promoted: string }
  /** Raises the feature level of the cluster. */
  | { readonly type: 'finalize'; readonly level: number }
  | { readonly type: 'activate'; readonly name: string; readonly version: number }
  /** Transfers leadership to the member with this name. */
  | { readonly type: 'transfer'; readonly target: string }

export type ChangeResponse =
  /** The change has taken effect. */
  | { readonly kind: 'done' }
  /** The change has not happened and never will. */
  | {
      readonly kind: 'refused'
      readonly code: string
      readonly detail: string
      readonly reason?: string
    }
  /** The change may have happened, or may still happen. */
  | { readonly kind: 'unknown'; readonly detail: string }

export interface ChangeOptions {
  /** The membership epoch to which the change applies. A leadership transfer ignores it. */
  readonly expectedEpoch: number
  /** An activation in a client pod is signed with this token. */
  readonly token?: string | undefined
  readonly signal: AbortSignal
}

export interface MembershipCaller {
  /** Fails only when `signal` is aborted, or when this process does not lead. */
  change(baseUrl: string, request: ChangeRequest, options: ChangeOptions): Promise<ChangeResponse>
}

/** A call of etcd's Auth service. */
export type AuthRequest =
  | { readonly type: 'status' | 'enable' | 'disable' | 'listUsers' | 'listRoles' }
  | {
      readonly type: 'login' | 'addUser' | 'setPassword'
      readonly user: string
      readonly password: string
    }
  | { readonly type: 'getUser'; readonly user: string }
  | { readonly type: 'getRole' | 'grantAllKeys'; readonly role: string }
  | Exclude<UserChange, { readonly type: 'addPasswordUser' | 'putPassword' }>

export const AUTH_READS: ReadonlySet<AuthRequest['type']> = new Set([
  'status',
  'login',
  'getUser',
  'getRole',
  'listUsers',
  'listRoles',
])

/** The rejections on which the operator branches. */
export type AuthRefusal = 'exists' | 'noUser' | 'wrongPassword' | 'noPassword'

export type AuthResponse =
  | {
      readonly kind: 'done'
      /** This field and the next are set for `status`. */
      readonly isEnabled?: boolean
      readonly revision?: number
      /** Set for `login`. */
      readonly token?: string
      /** Set for `getUser` and `listRoles`. */
      readonly roles?: readonly string[]
      /** Set for `listUsers`. */
      readonly users?: readonly string[]
      /** Set for `getRole`. */
      readonly grants?: readonly Grant[]
    }
  | { readonly kind: 'refused'; readonly detail: string; readonly reason?: AuthRefusal }
  /** The change may have happened, or may still happen. */
  | { readonly kind: 'unknown'; readonly detail: string }

export interface AuthCaller {
  /**
   * `baseUrl` is that of the client port. Fails only if `signal` is aborted, or for a change if
   * this process is not the leader.
   */
  call(
    baseUrl: string,
    request: AuthRequest,
    options: {
      readonly token?: string | undefined
      readonly signal: AbortSignal
      /** Calls with the same value share one connection, which closes when it aborts. */
      readonly series?: AbortSignal | undefined
    },
  ): Promise<AuthResponse>
}
