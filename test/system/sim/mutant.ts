// A deliberately broken build, as mutants.ts lists them.

import type { Strain } from '../../../member/src/simulator/plan.ts'
import type { BatchRule } from './batches/rules.ts'
import type { ScenarioName } from './discovery/scenarios.ts'
import type { Patch } from './patches.ts'
import type { FaultName } from './progress.ts'
import type { QueueScenarioName } from './queues/scenarios.ts'

export interface Mutant {
  readonly name: string
  /** A description of the bug. */
  readonly what: string
  readonly file: string
  readonly from: string
  readonly to: string
  /** Further patches, for a guarantee that several parts of the product guard. */
  readonly also?: readonly Patch[]
  /**
   * The checkers that may notice the bug first. `InvariantViolation` and `RaftbaseError` come from
   * the product itself: an invariant fails, or a member exits for a reason that no injected fault
   * explains.
   */
  readonly caughtBy: readonly string[]
  /** The mutant is caught within this many seeds from `fromSeed`, which defaults to 1. */
  readonly seedsMax: number
  readonly fromSeed?: number
  /** The mutant runs this scenario instead of random faults. */
  readonly story?: 'cutOffAndBack' | 'overtaking' | 'splitWhileJoint'
  /**
   * The seed of this build's small limits (small-limits.ts). Each such seed costs the tests a
   * process.
   */
  readonly limits?: number
  /**
   * True if the mutant runs in test/system/transport-sim, where members consist only of their transport.
   */
  readonly isTransport?: boolean
  /** True if the mutant runs against the programs of partition-owners.ts. */
  readonly isPartitions?: boolean
  /** True if the mutant runs against the programs of ordered-calls.ts. */
  readonly isOrderedCalls?: boolean
  /** The mutant runs against the programs of progress.ts, with this fault. */
  readonly progress?: FaultName
  /** The mutant runs this scenario of discovery. */
  readonly discovery?: ScenarioName
  /** The mutant runs this scenario of BullMQ's backend. */
  readonly queues?: QueueScenarioName
  /** The mutant runs the scenario of this rule. */
  readonly batchRule?: BatchRule
  /** The conditions that every run of this mutant has, in addition to those of its seed. */
  readonly with?: MutantConditions
}

/** The conditions without which a mutant has no effect. Otherwise they occur only by chance. */
export interface MutantConditions {
  readonly damage?: boolean
  readonly doubles?: boolean
  /** The membership changes. */
  readonly membership?: boolean
  /** History is compacted. */
  readonly compaction?: boolean
  /** Limits, versions, the feature level and peer URLs change. */
  readonly operations?: boolean
  /** Clients hold leases. */
  readonly leases?: boolean
  /** Clients watch keys. */
  readonly watches?: boolean
  /** A client sends requests of every kind. */
  readonly isOdd?: boolean
  /** An archiver follows the cluster. This needs `leases`, which raises the feature level. */
  readonly archives?: boolean
  /** Authentication is turned on. */
  readonly hasUsers?: boolean
  /** The history of state machines is trimmed. This needs `leases`. */
  readonly trims?: boolean
  /** Clients use deadlines and counters. This needs `leases`. */
  readonly deadlines?: boolean
  /** Disposable keys fill a small quota. This needs `deadlines`. */
  readonly evicts?: boolean
  /** The run ends with this strain. */
  readonly strain?: Strain
  /** Faults wait for states, and snapshots are slow under heavy writes. */
  readonly overlaps?: boolean
}
