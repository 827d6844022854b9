// What clients that watch have in common, whichever API they use.

import type { Prng } from '../../lib/prng.ts'
import type { Chronicle } from './checkers/chronicle.ts'
import type { WatchedRange } from './checkers/watched.ts'
import type { FrontEnd } from '../../member/src/simulator/front-end.ts'
import type { SimMember } from '../../member/src/simulator/member.ts'
import type { World } from '../../member/src/simulator/environment/world.ts'

export interface WatchContext {
  readonly world: World
  readonly prng: Prng
  readonly frontEnd: FrontEnd
  readonly chronicle: Chronicle
  /** Whether nothing is ever compacted. */
  readonly keepsHistory: boolean
}

/** What somebody wants to be told of, whichever member does it. */
export interface Wish {
  readonly range: WatchedRange
  /** 0: what happens from now on. */
  readonly startRevision: number
}

/** A client and what it is told by one member. */
export interface Stream {
  readonly via: SimMember
  /** Resolves when the member or the client has ended it. */
  readonly over: Promise<void>
  /** What it has still to be told of. */
  readonly wishes: readonly Wish[]
  /** Whether something that happened is still to be told. */
  readonly isBehind: boolean
  readonly eventCount: number
}
