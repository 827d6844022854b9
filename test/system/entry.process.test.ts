// Tests the first moments of both images. A stop signal that arrives before anything is loaded
// takes effect, and later ones are left to the running program.

import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { killAfterTest } from '../support/kill-after-test.ts'
import { TestProcess } from '../support/test-process.ts'

const ENTRIES = ['member', 'operator'].map((part) => ({
  part,
  entry: fileURLToPath(new URL(`../../${part}/src/entry.ts`, import.meta.url)),
}))

/** Returns the arguments that run the entry with `main` in place of everything that it loads. */
function argumentsOf(entry: string, main: string): string[] {
  const hooks = `
    import { registerHooks } from 'node:module'
    registerHooks({
      load: (url, context, next) =>
        url.endsWith('/main.ts')
          ? { format: 'module', shortCircuit: true, source: ${JSON.stringify(main)} }
          : next(url, context),
    })`
  return ['--import', `data:text/javascript,${encodeURIComponent(hooks)}`, entry]
}

/** Sends `signal` once `main` has begun. */
async function runWith(
  entry: string,
  main: string,
  signal: NodeJS.Signals,
): Promise<number | NodeJS.Signals> {
  const program = killAfterTest(TestProcess.node(argumentsOf(entry, main)))
  await program.until('its first output', () => program.stdout !== '')
  return program.stop(signal)
}

const LOADING = `process.stdout.write('loading'); await new Promise((r) => setTimeout(r, 60_000))`
const RUNNING = `export async function main() {
  process.on('SIGTERM', () => process.exit(7))
  process.stdout.write('running')
  await new Promise((resolve) => setTimeout(resolve, 60_000))
}`

describe.each(ENTRIES)('the $part', ({ entry }) => {
  test.each([
    ['SIGTERM', 0],
    ['SIGINT', 130],
  ] as const)(
    '%s while the program is still being loaded ends it with %i',
    async (signal, code) => {
      expect(await runWith(entry, LOADING, signal)).toBe(code)
    },
  )

  test('a signal that the program handles is left to it', async () => {
    expect(await runWith(entry, RUNNING, 'SIGTERM')).toBe(7)
  })

  test('nothing is loaded before the entry listens', () => {
    const source = readFileSync(entry, 'utf8')
    expect(source).not.toMatch(/^\s*(import|export)\b[^(]*$/m)
    expect(source.indexOf('process.on(')).toBeLessThan(source.indexOf('await import('))
  })

  test.each([
    ['', '--max-semi-space-size=8'],
    ['--max-semi-space-size=2', '--expose-gc'],
  ])('a flag of the image gives way to NODE_OPTIONS=%s', (NODE_OPTIONS, first) => {
    const main = 'export const main = () => void console.log(process.execArgv[0])'
    const argv = ['--max-semi-space-size=8', '--expose-gc', ...argumentsOf(entry, main)]
    const options = { env: { NODE_OPTIONS }, encoding: 'utf8' } as const
    expect(execFileSync(process.execPath, argv, options)).toBe(`${first}\n`)
  })
})

test.each([
  ['-name=n1', '--no-memory-reducer'],
  ['archive', '--expose-gc'],
])("only the member image's archiver lets V8 shrink its heap: %s", (word, first) => {
  const main = 'export const main = () => void console.log(process.execArgv[0])'
  const argv = ['--no-memory-reducer', '--expose-gc', ...argumentsOf(ENTRIES[0]!.entry, main), word]
  expect(execFileSync(process.execPath, argv, { env: {}, encoding: 'utf8' })).toBe(`${first}\n`)
})
