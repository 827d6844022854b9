// Runs `make sim` as users call it, and whole clusters in builds with small limits.

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { IS_NIGHTLY } from '../../support/nightly.ts'
import { QUICK_FLAGS } from '../../support/quick-node.ts'

const run = promisify(execFile)
const here = import.meta.dirname

interface Ended {
  readonly code?: number
  readonly stdout: string
  readonly stderr: string
}

function simulate(env: Readonly<Record<string, string>>): Promise<Ended> {
  const args = [...QUICK_FLAGS, '--import', `${here}/mutate.ts`, `${here}/main.ts`]
  return run(process.execPath, args, { env: { ...process.env, ...env } }).catch(
    (error: unknown) => error as Ended,
  )
}

test.for(IS_NIGHTLY ? ['1', '2', '3'] : ['3'])(
  'whole clusters keep every guarantee when every limit is small (LIMITS=%s)',
  async (limits) => {
    const { code, stdout } = await simulate({
      LIMITS: limits,
      FROM: `${Number(limits) * 1000}`,
      SECONDS: '150',
      WORKERS: '1',
    })
    expect(stdout).toMatch(/nothing was wrong\n$/)
    expect(code).toBeUndefined()
  },
)

test('SEED is refused together with a variable that only applies to a range of seeds', async () => {
  const { code, stdout, stderr } = await simulate({ SEED: '7', SECONDS: '5000' })
  expect([code, stdout]).toEqual([2, ''])
  expect(stderr).toContain('make sim FROM=7 SECONDS=5000')
})

test('a seed that is not a number is refused', async () => {
  const { code, stderr } = await simulate({ SEED: 'x7' })
  expect([code, stderr]).toEqual([2, 'SEED=x7 is not a number\n'])
})

test.for([
  ['a snapshot takes hundreds of fsyncs', { LIMITS: '3', SEED: '22' }],
  ['writes outrun the log kept during a snapshot', { LIMITS: '7', SEED: '51' }],
] as const)('small limits cause no false liveness failure when %s', async ([, env]) => {
  const { code, stdout } = await simulate(env)
  expect(stdout).toMatch(/nothing was wrong\n$/)
  expect(code).toBeUndefined()
})
