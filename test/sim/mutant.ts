// A deliberately broken build, as mutants.ts lists them.

import type { Strain } from '../../member/src/simulator/plan.ts'
import type { Patch } from './patches.ts'

export interface Mutant {
  readonly name: string
  /** What is wrong with this build. */
  readonly what: string
  readonly file: string
  readonly from: string
  readonly to: string
  /** Where several parts of the product guard the same promise, the others. */
  readonly also?: readonly Patch[]
  /**
   * Checkers that may notice it first. `InvariantViolation` and `RaftbaseError` are the product's own: it trips over itself,
   * or ends for a reason nobody gave it.
   */
  readonly caughtBy: readonly string[]
  /** Caught within so many seeds from `fromSeed` on, 1 if left out. */
  readonly seedsMax: number
  readonly fromSeed?: number
  /** It is told this story instead of random faults. */
  readonly story?: 'cutOffAndBack' | 'overtaking' | 'splitWhileJoint'
  /** Bounds are small in this build, by this seed (small-limits.ts). Each such seed costs the tests a process. */
  readonly limits?: number
  /** It runs in test/transport-sim, where members are their transport alone. */
  readonly isTransport?: boolean
  /** Every run of it has these kinds of faults among its own. */
  readonly with?: MutantConditions
}

/** What a run must have for the mutant to matter at all; drawn by chance otherwise. */
export interface MutantConditions {
  readonly damage?: boolean
  readonly doubles?: boolean
  /** The membership changes. */
  readonly membership?: boolean
  /** History is compacted. */
  readonly compaction?: boolean
  /** Limits, programs, the feature level and addresses do. */
  readonly operations?: boolean
  /** Clients hold leases. */
  readonly leases?: boolean
  /** Clients watch keys. */
  readonly watches?: boolean
  /** Somebody sends requests of every kind. */
  readonly isOdd?: boolean
  /** An archiver follows the cluster. This needs `leases`, which raises the feature level. */
  readonly archives?: boolean
  /** Authentication is turned on. */
  readonly hasUsers?: boolean
  /** The history of state machines is trimmed. This needs `leases`. */
  readonly trims?: boolean
  /** The run ends with this strain. */
  readonly strain?: Strain
  /** Faults follow the state, and snapshots take long under heavy writes. */
  readonly overlaps?: boolean
}
