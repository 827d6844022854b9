// What the operator asks a member directly. A member that does not answer is an observation, not an error: nothing here
// throws for it.

import type { ArchiveReport } from '../../../lib/contracts/archive-report.ts'
import type { Status } from '../../../member/src/rest/contract.ts'

export type ArchiverAnswer =
  | { readonly kind: 'answered'; readonly report: ArchiveReport }
  | { readonly kind: 'silent'; readonly detail: string }

export interface ArchiverClient {
  /** Resolves within a few seconds, and never rejects. */
  archive(baseUrl: string): Promise<ArchiverAnswer>
}

export type MemberAnswer =
  | { readonly kind: 'answered'; readonly status: Status }
  /** `refused`: nothing listens there; `timeout`: no answer in time; `malformed`: an answer that makes no sense. */
  | {
      readonly kind: 'silent'
      readonly reason: 'unresolved' | 'refused' | 'timeout' | 'malformed' | 'failed'
      readonly detail: string
    }

export interface MemberClient {
  /** `GET /v1/status` below `baseUrl`, answered within two seconds or `silent`. Rejects only when `signal` is aborted. */
  status(baseUrl: string, options: { readonly signal: AbortSignal }): Promise<MemberAnswer>
}

/** One member whose status stream is held open. */
export interface FollowedMember {
  readonly name: string
  readonly baseUrl: string
}

/** Streams of `GET /v1/status/stream`, one for each member; an event on one wakes its cluster's worker. */
export interface MemberStreams {
  /** From now on exactly these members of the cluster are followed; an empty list ends all of them. Idempotent. */
  follow(
    cluster: { readonly namespace: string; readonly name: string },
    members: readonly FollowedMember[],
  ): void
}

/** A change of the membership as a member is asked for it. */
export type ChangeRequest =
  | {
      readonly type: 'add'
      readonly name: string
      readonly incarnation: number
      readonly peerUrls: readonly string[]
    }
  | { readonly type: 'promote'; readonly ids: readonly string[] }
  | { readonly type: 'remove'; readonly id: string }
  | { readonly type: 'replace'; readonly removed: string; readonly promoted: string }
  /** Raises the feature level of the cluster. */
  | { readonly type: 'finalize'; readonly level: number }
  | { readonly type: 'activate'; readonly name: string; readonly version: number }
  /** Of leadership, to the member of this name. */
  | { readonly type: 'transfer'; readonly target: string }

export type ChangeAnswer =
  /** It is in force. */
  | { readonly kind: 'done' }
  /** It did not happen and will not. */
  | {
      readonly kind: 'refused'
      readonly code: string
      readonly detail: string
      readonly reason?: string
    }
  /** It may have happened, or may happen yet. */
  | { readonly kind: 'unknown'; readonly detail: string }

export interface ChangeOptions {
  /** The membership that is meant. A hand-over of leadership has none. */
  readonly expectedEpoch: number
  readonly signal: AbortSignal
}

export interface MembershipCaller {
  /** Fails only when `signal` is aborted, or when this process does not lead. */
  change(baseUrl: string, request: ChangeRequest, options: ChangeOptions): Promise<ChangeAnswer>
}

/** A call of etcd's Auth service. */
export type AuthRequest =
  | { readonly type: 'status' | 'enable' | 'disable' }
  | {
      readonly type: 'login' | 'addUser' | 'setPassword'
      readonly user: string
      readonly password: string
    }
  | { readonly type: 'getUser' | 'deleteUser'; readonly user: string }
  | { readonly type: 'addRole'; readonly role: string }
  | { readonly type: 'grantRole'; readonly user: string; readonly role: string }

/** The refusals that the operator decides by. */
export type AuthRefusal = 'exists' | 'noUser' | 'wrongPassword' | 'noPassword'

export type AuthAnswer =
  | {
      readonly kind: 'done'
      /** Both of `status`. */
      readonly isEnabled?: boolean
      readonly revision?: number
      /** Of `login`. */
      readonly token?: string
      /** Of `getUser`. */
      readonly roles?: readonly string[]
    }
  | { readonly kind: 'refused'; readonly detail: string; readonly reason?: AuthRefusal }
  /** It may have happened, or may happen yet. */
  | { readonly kind: 'unknown'; readonly detail: string }

export interface AuthCaller {
  /** `baseUrl`: of the client port. Fails only when `signal` is aborted, or for a change when this process does not lead. */
  call(
    baseUrl: string,
    request: AuthRequest,
    options: { readonly token?: string | undefined; readonly signal: AbortSignal },
  ): Promise<AuthAnswer>
}
