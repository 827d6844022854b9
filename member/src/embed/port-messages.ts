// What a program and the thread of its member tell each other. Everything is copied on the way.

import type { NodeInfo, NodeStatus } from '../node/types.ts'
import type { Status } from '../grpc/status.ts'

/** What the other side makes the error anew from: its class does not travel. */
export interface ToldError {
  /** The code of a RaftbaseError, or that of the system, such as EIO. */
  readonly code: string | undefined
  readonly message: string
  readonly details: Readonly<Record<string, unknown>>
  readonly stack: string | undefined
  readonly cause?: ToldError | undefined
}

export type ToMember =
  | {
      readonly type: 'call'
      readonly id: number
      readonly path: string
      readonly request: Uint8Array
      readonly timeoutMs: number | undefined
      /** Of a login. */
      readonly token?: string | undefined
    }
  /** So many messages of a call have been read. */
  | { readonly type: 'read'; readonly id: number; readonly count: number }
  | { readonly type: 'cancel'; readonly id: number }
  | { readonly type: 'stop' }

export interface MemberState {
  readonly status: NodeStatus
  readonly members: readonly NodeInfo[]
  readonly isReady: boolean
}

export type FromMember =
  | { readonly type: 'message'; readonly id: number; readonly message: Uint8Array }
  | {
      readonly type: 'end'
      readonly id: number
      readonly status: Status
      readonly message: Uint8Array | undefined
    }
  | { readonly type: 'log'; readonly line: string }
  | { readonly type: 'state'; readonly state: MemberState }
  | { readonly type: 'started' }
  | { readonly type: 'refused' | 'failed'; readonly error: ToldError }
  | { readonly type: 'stopped' }
