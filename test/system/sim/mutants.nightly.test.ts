// Mutation testing of the simulator: every mutant in mutants.ts is caught by the checkers and
// within the seeds that it names. One process tries them one after another (switches.ts). Limits
// are constants, so each seed of small limits needs its own process.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, expect, type TestContext, test } from 'vitest'
import { QUICK_FLAGS } from '../../support/quick-node.ts'
import { MUTANTS } from './mutants.ts'
import type { MutantRequest, MutantResult } from './mutant-runner.ts'

const here = import.meta.dirname
const OPTIONS = { timeout: 600_000 }

/** The idle process for each seed of small limits. A process that has not responded is killed. */
const idle = new Map<number | undefined, ChildProcess>()
afterAll(async () => {
  for (const child of idle.values()) {
    child.disconnect()
    await once(child, 'exit')
  }
})

function start(limits: number | undefined): ChildProcess {
  const execArgv = [...QUICK_FLAGS, '--import', `${here}/mutate.ts`]
  const env = { ...process.env, SIM_MUTANT: 'switched', LIMITS: String(limits ?? '') }
  const child = fork(`${here}/mutant-runner.ts`, { execArgv, env })
  return child.once('exit', () => {
    if (idle.get(limits) === child) idle.delete(limits)
  })
}

function ask(
  question: MutantRequest,
  context: TestContext,
  limits?: number,
): Promise<MutantResult> {
  const child = idle.get(limits) ?? start(limits)
  idle.delete(limits)
  context.onTestFinished(() => {
    if (idle.get(limits) !== child) child.kill()
  })
  return new Promise((resolve, reject) => {
    const onExit = (code: number | null): void =>
      reject(new Error(`mutant-runner.ts ended with ${code}`))
    child.once('exit', onExit).once('message', (result: MutantResult) => {
      child.off('exit', onExit)
      idle.set(limits, child)
      resolve(result)
    })
    child.send(question)
  })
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
