// The child process of the nightly mutation test. It receives the name of a mutant, runs seeds
// against it until a checker catches it, and responds with the result. Its build has a switch for
// each mutant (mutate.ts).

import { runSeed } from '../transport-sim/run.ts'
import { RULES } from './batches/rules.ts'
import { Platform } from './discovery/platform.ts'
import { SCENARIOS } from './discovery/scenarios.ts'
import type { Mutant, MutantConditions } from './mutant.ts'
import { MUTANTS } from './mutants.ts'
import { runOrderedCalls } from './ordered-calls.ts'
import { runPartitionOwners } from './partition-owners.ts'
import { type Plan, planOf } from '../../../member/src/simulator/plan.ts'
import { checkProgress } from './progress.ts'
import { QUEUE_SCENARIOS } from './queues/scenarios.ts'
import { describeFailure, type RunFailure, runPlan } from './run.ts'
import { Scenario } from './scenario.ts'
import { STORIES } from './stories.ts'
import { switchTo } from './switches.ts'

export interface MutantRequest {
  readonly name: string
  /** The mutant's first seed is run with the mutant switched off. */
  readonly isOff?: boolean
}

/** The result is empty if no checker failed. */
export interface MutantResult {
  readonly seed?: number
  readonly checker?: string
  readonly what?: string
}

/**
 * Returns the plan of a seed with the conditions that the mutant needs. Disk damage and membership
 * changes are never combined.
 */
function conditioned(seed: number, conditions: MutantConditions): Plan {
  const {
    damage,
    doubles,
    membership,
    compaction = false,
    operations = false,
    leases = false,
    watches = false,
    isOdd = false,
    hasUsers = false,
    overlaps = false,
    trims = false,
  } = conditions
  // Checkers cannot read compacted history, so other mutants are caught sooner without compaction.
  const plan = planOf(seed, {
    reconfigures: membership === true,
    compacts: compaction,
    operates: operations,
    leases,
    watches,
    isOdd,
    hasUsers,
    overlaps,
    trims,
    deadlines: conditions.deadlines ?? false,
    evicts: conditions.evicts ?? false,
    strain: conditions.strain ?? 'none',
    comparesStates: false,
  })
  const { network, chaosMs, faults } = plan
  const count = damage === true ? 20 : 0
  const extra = Array.from({ length: count }, (_, i) => {
    const atMs = 2000 + Math.floor((i * chaosMs) / (count + 1))
    const number = plan.seed * 31 + i
    return i % 2 === 0
      ? ({
          atMs,
          action: { type: 'rot', member: number, file: number, at: number * 7919 },
        } as const)
      : ({
          atMs,
          action: { type: 'kill', member: number - 1, losesPower: 'no', downMs: 200 },
        } as const)
  })
  const kept =
    damage === true ? faults.filter(({ action }) => action.type !== 'membership') : faults
  return {
    ...plan,
    reconfigures: plan.reconfigures && damage !== true,
    faults: [...kept, ...extra].toSorted((a, b) => a.atMs - b.atMs),
    network: doubles === true ? { ...network, doubled: Math.max(network.doubled, 100) } : network,
  }
}

async function run(mutant: Mutant, seed: number): Promise<RunFailure | undefined> {
  const { isTransport, story, with: conditions = {} } = mutant
  if (isTransport === true) return (await runSeed(seed)).failure
  if (mutant.isPartitions === true) {
    return runPartitionOwners(seed).then(() => undefined, describeFailure)
  }
  if (mutant.isOrderedCalls === true) {
    return runOrderedCalls(seed).then(() => undefined, describeFailure)
  }
  if (mutant.progress !== undefined) {
    return checkProgress(mutant.progress, seed).then(() => undefined, describeFailure)
  }
  if (mutant.discovery !== undefined) {
    return SCENARIOS[mutant.discovery](new Platform(seed)).then(() => undefined, describeFailure)
  }
  if (mutant.queues !== undefined) {
    return QUEUE_SCENARIOS[mutant.queues](seed).then(() => undefined, describeFailure)
  }
  if (mutant.batchRule !== undefined) {
    return Promise.resolve()
      .then(RULES[mutant.batchRule])
      .then(() => undefined, describeFailure)
  }
  if (story !== undefined) return runStory(seed, story)
  const { archives = false } = conditions
  return (await runPlan({ plan: conditioned(seed, conditions), archives })).failure
}

async function runStory(
  seed: number,
  story: keyof typeof STORIES,
): Promise<RunFailure | undefined> {
  const scenario = await Scenario.started({ seed })
  try {
    await STORIES[story](scenario)
    await scenario.end()
  } catch (error) {
    return describeFailure(error)
  }
  return undefined
}

async function tryMutant({ name, isOff = false }: MutantRequest): Promise<MutantResult> {
  const mutant = MUTANTS.find((one) => one.name === name)!
  switchTo(isOff ? undefined : name)
  const { fromSeed = 1, seedsMax } = mutant
  for (let seed = fromSeed; seed < fromSeed + seedsMax; seed++) {
    const failure = await run(mutant, seed)
    if (failure !== undefined) return { seed, checker: failure.checker, what: failure.what }
    if (isOff) break
  }
  return {}
}

// An unhandled rejection ends the process, and fails the test that waits for it.
process.on('message', (question: MutantRequest) => {
  void tryMutant(question).then((result) => process.send!(result))
})
// The test has ended or was killed, perhaps in the middle of a search.
process.on('disconnect', () => process.exit())
