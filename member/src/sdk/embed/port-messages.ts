// The messages between a program and its member's thread. All data in them is copied. They also
// travel between workers, so an incompatible change needs a new PROTOCOL in sharing/link.ts.

import type { EventEmitter } from 'node:events'
import type { Worker } from 'node:worker_threads'
import type { ApplicationReport } from '../../../../lib/contracts/application.ts'
import type { NodeInfo, NodeStatus } from '../../store/node/types.ts'
import type { Status } from '../../net/grpc/status.ts'
import type { Account } from '../../client/login.ts'
import type { WarningKey } from '../../client/warning-codes.ts'
import type { Revocation } from './process/revocation.ts'

/** A member's thread, or something that emits the same events and takes the same messages. */
export type MemberThread = EventEmitter &
  Pick<Worker, 'postMessage'> & { readonly isGuest?: boolean }

/** The data from which the other thread rebuilds an error, because cloning loses the class. */
export interface SerializedError {
  /** The code of a RaftbaseError, or that of the system, such as EIO. */
  readonly code: string | undefined
  readonly message: string
  readonly details: Readonly<Record<string, unknown>>
  readonly stack: string | undefined
  readonly cause?: SerializedError | undefined
}

/** A managed member requests that its program activate this version of a machine's rules. */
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
      /** A number is the active version. */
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
      /** The auth token from a login. */
      readonly token?: string | undefined
      /** Only discovery sets these two, and sends `request`, so no other worker has to know them. */
      readonly requiresLeader?: boolean | undefined
      readonly staysOpen?: boolean | undefined
    }
  /** A further request of a call that stays open. */
  | { readonly type: 'request'; readonly id: number; readonly request: Uint8Array }
  /** Acknowledges messages of a call. `count` is the sum of their `weightOf`. */
  | { readonly type: 'read'; readonly id: number; readonly count: number }
  | { readonly type: 'cancel'; readonly id: number }
  /** The program is exiting. This never travels between workers. */
  | ({ readonly type: 'revoke'; readonly account: Account | undefined } & Revocation)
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
  | { readonly type: 'warning'; readonly key: WarningKey; readonly message: string }
  | { readonly type: 'state'; readonly state: MemberState }
  | { readonly type: 'started' }
  | { readonly type: 'refused' | 'failed'; readonly error: SerializedError }
  | { readonly type: 'stopped' }
