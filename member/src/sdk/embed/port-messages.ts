// What a program and the thread of its member tell each other. Everything is copied on the way.

import type { ApplicationReport } from '../../../../lib/contracts/application.ts'
import type { NodeInfo, NodeStatus } from '../../node/types.ts'
import type { Status } from '../../grpc/status.ts'

/** What the other side makes the error anew from: its class does not travel. */
export interface SerializedError {
  /** The code of a RaftbaseError, or that of the system, such as EIO. */
  readonly code: string | undefined
  readonly message: string
  readonly details: Readonly<Record<string, unknown>>
  readonly stack: string | undefined
  readonly cause?: SerializedError | undefined
}

/** A managed member asks its program to put these rules in force. */
export interface Activation {
  readonly type: 'activate'
  readonly activation: number
  readonly name: string
  readonly version: number
  readonly timeoutMs: number
}

/** Only the program of a managed member sends these. */
export type ProgramMessage =
  | { readonly type: 'report'; readonly report: ApplicationReport }
  | {
      readonly type: 'activated'
      readonly activation: number
      /** A number is the version in force. */
      readonly outcome: number | SerializedError
    }

export type ToMember =
  | ProgramMessage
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
  | Activation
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
  | { readonly type: 'refused' | 'failed'; readonly error: SerializedError }
  | { readonly type: 'stopped' }
