// The simulator has teeth: every broken build of mutants.ts is caught by the checkers named there, within the seeds named
// there. One process tries them one after the other (switches.ts). A mutant with small bounds gets its own.

import { type ChildProcess, fork } from 'node:child_process'
import { afterAll, expect, type TestContext, test } from 'vitest'
import { QUICK_FLAGS } from '../support/quick-node.ts'
import { MUTANTS } from './mutants.ts'
import type { Question, Verdict } from './teeth.ts'

const here = import.meta.dirname
const OPTIONS = { timeout: 240_000 }

/** It waits for the next question. One that has not answered is never used again. */
let idle: ChildProcess | undefined
afterAll(() => void idle?.kill())

function start(build: string, env: Readonly<Record<string, string>> = {}): ChildProcess {
  const execArgv = [...QUICK_FLAGS, '--import', `${here}/${build}`]
  return fork(`${here}/teeth.ts`, { execArgv, env: { ...process.env, ...env } })
}

function ask(child: ChildProcess, question: Question, context: TestContext): Promise<Verdict> {
  context.onTestFinished(() => {
    if (child !== idle) child.kill()
  })
  return new Promise((resolve, reject) => {
    const onExit = (code: number | null): void => reject(new Error(`teeth.ts ended with ${code}`))
    child.once('exit', onExit).once('message', (verdict: Verdict) => {
      child.off('exit', onExit)
      resolve(verdict)
    })
    child.send(question)
  })
}

async function askShared(question: Question, context: TestContext): Promise<Verdict> {
  const child = idle ?? start('mutate-all.ts')
  idle = undefined
  const verdict = await ask(child, question, context)
  idle = child
  return verdict
}

test.for(MUTANTS)('a build in which $what is caught ($name)', OPTIONS, async (mutant, context) => {
  const { name, limits } = mutant
  const { seed, checker, what } = await (limits === undefined
    ? askShared({ name }, context)
    : ask(start('mutate.ts', { SIM_MUTANT: name }), { name }, context))
  process.stdout.write(
    `${name}: seed ${String(seed)}, ${String(checker)}: ${String(what).slice(0, 100)}\n`,
  )
  expect(seed, `not caught within ${mutant.seedsMax} seeds`).toBeDefined()
  expect(mutant.caughtBy).toContain(checker)
})

test('after all mutants, with every switch off, nothing is caught', OPTIONS, async (context) => {
  expect(await askShared({ name: 'no-flush', isOff: true }, context)).toEqual({})
})
