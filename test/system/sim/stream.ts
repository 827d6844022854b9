// The types that all watching clients share, whichever API they use.

import type { Prng } from '../../../lib/prng.ts'
import type { Chronicle } from './checkers/chronicle.ts'
import type { WatchedRange } from './checkers/watched.ts'
import type { FrontEnd } from '../../../member/src/simulator/front-end.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'

export interface WatchContext {
  readonly world: World
  readonly prng: Prng
  readonly frontEnd: FrontEnd
  readonly chronicle: Chronicle
  /** True if history is never compacted. */
  readonly keepsHistory: boolean
}

/** The changes that a client wants to watch, through any member. */
export interface WatchSpec {
  readonly range: WatchedRange
  /** 0 means from now on. */
  readonly startRevision: number
}

/** One client's watch stream to one member. */
export interface Stream {
  readonly via: SimMember
  /** Resolves when the member or the client has ended it. */
  readonly over: Promise<void>
  /** The changes that the client has yet to receive. */
  readonly specs: readonly WatchSpec[]
  /** True if the client has not yet received some change that has happened. */
  readonly isBehind: boolean
  readonly eventCount: number
}
