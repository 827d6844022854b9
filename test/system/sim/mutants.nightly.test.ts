// Mutation testing of the simulator: every mutant in mutants.ts is caught by the checkers and
// within the seeds that it names. One process tries them one after another (switches.ts). Limits
// are constants, so each seed of small limits needs its own process.

import { afterAll, expect, type TestContext, test } from 'vitest'
import { QUICK_FLAGS } from '../../support/quick-node.ts'
import { TestProcess } from '../../support/test-process.ts'
import { MUTANTS } from './mutants.ts'
import type { MutantRequest, MutantResult } from './mutant-runner.ts'

const here = import.meta.dirname
const OPTIONS = { timeout: 600_000 }

/** The idle process for each seed of small limits. A process that has not responded is killed. */
const idle = new Map<number | undefined, TestProcess>()
afterAll(() => Promise.all([...idle.values()].map((runner) => runner.kill())))

function start(limits: number | undefined): TestProcess {
  const execArgv = [...QUICK_FLAGS, '--import', `${here}/mutate.ts`]
  const env = { ...process.env, SIM_MUTANT: 'switched', LIMITS: String(limits ?? '') }
  return TestProcess.fork([...execArgv, `${here}/mutant-runner.ts`], { env })
}

async function ask(
  question: MutantRequest,
  context: TestContext,
  limits?: number,
): Promise<MutantResult> {
  const kept = idle.get(limits)
  const runner = kept?.hasEnded === false ? kept : start(limits)
  idle.delete(limits)
  context.onTestFinished(async () => {
    if (idle.get(limits) !== runner) await runner.kill()
  })
  runner.child.send(question)
  const result = await runner.nextMessage<MutantResult>()
  idle.set(limits, runner)
  return result
}

test.for(MUTANTS)('a build in which $what is caught ($name)', OPTIONS, async (mutant, context) => {
  const { name, limits } = mutant
  const { seed, checker, what } = await ask({ name }, context, limits)
  process.stdout.write(
    `${name}: seed ${String(seed)}, ${String(checker)}: ${String(what).slice(0, 100)}\n`,
  )
  expect(seed, `not caught within ${mutant.seedsMax} seeds`).toBeDefined()
  expect(mutant.caughtBy).toContain(checker)
})

/** There is one control for each process, and for each kind of run in it. */
const CONTROLS = [
  MUTANTS.find(({ name }) => name === 'no-flush')!,
  MUTANTS.find(({ limits }) => limits !== undefined)!,
  MUTANTS.find(({ isTransport }) => isTransport === true)!,
  MUTANTS.find(({ isPartitions }) => isPartitions === true)!,
  MUTANTS.find(({ isOrderedCalls }) => isOrderedCalls === true)!,
  MUTANTS.find(({ progress }) => progress !== undefined)!,
  MUTANTS.find(({ discovery }) => discovery !== undefined)!,
  MUTANTS.find(({ queues }) => queues !== undefined)!,
  MUTANTS.find(({ batchRule }) => batchRule !== undefined)!,
  MUTANTS.find(({ story }) => story !== undefined)!,
  MUTANTS.find((mutant) => mutant.with?.archives === true)!,
]

test.for(CONTROLS)(
  'after all mutants, with every switch off, the first run for $name is clean',
  OPTIONS,
  async ({ name, limits }, context) => {
    expect(await ask({ name, isOff: true }, context, limits)).toEqual({})
  },
)
