// The bundle of a working copy, made of a small program: it never runs code that its sources no longer have.

import { execFile } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'

const TOOLS = new URL('../../member/bundle/', import.meta.url).href
const SOURCE = `export const word: string = 'old…'
export const url = import.meta.url
export const optional = () => import('yaml').catch((error) => error.code)
`
const BUILD = `const { buildBundle } = await import('${TOOLS}build.js')
await buildBundle({ root, directory, entries: { main: 'main.ts' }, canChange: true })`
const LOAD = `const entries = currentEntries(root, directory)
const main = entries && openBundle(root, directory)(entries.main)`

let root = ''

/** The value of the expression after the statements, in a process of their own. */
async function run(statements: string, expression: string): Promise<unknown> {
  const program = `import { readdirSync } from 'node:fs'
    import { currentEntries, openBundle } from '${TOOLS}load.js'
    const root = ${JSON.stringify(root)}
    const directory = root + '/bundle'
    ${statements}
    console.log(JSON.stringify(${expression}))`
  const argv = ['--input-type=module', '-e', program]
  return JSON.parse((await promisify(execFile)(process.execPath, argv)).stdout)
}

function fileOfBundle(pattern: RegExp): string {
  const directory = join(root, 'bundle')
  return join(directory, fs.readdirSync(directory).find((name) => pattern.test(name))!)
}

let first: unknown

beforeAll(async () => {
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'raftbase-bundle-')))
  fs.writeFileSync(join(root, 'main.ts'), SOURCE)
  fs.utimesSync(join(root, 'main.ts'), 1, 1)
  const untilKept = `while (!readdirSync(directory).some((name) => /cjs\\.\\d+$/.test(name))) {
    await new Promise((resolve) => setTimeout(resolve, 50))
  }`
  first = await run(
    `${BUILD}\n${LOAD}\n${untilKept}`,
    '[main.word, main.url, await main.optional()]',
  )
})
afterAll(() => fs.rmSync(root, { recursive: true, force: true }))

test('a module keeps its text and its URL, and misses a package as an import does', () => {
  expect(first).toEqual(['old…', `file://${root}/main.ts`, 'ERR_MODULE_NOT_FOUND'])
})

test('bytecode is not taken for another text of the same length', async () => {
  const file = fileOfBundle(/\.cjs$/)
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('old\\u2026', 'new\\u2026'))
  expect(await run(LOAD, 'main.word')).toBe('new…')
})

test('an edit outdates the bundle, also one that keeps the size and the time of the file', async () => {
  fs.writeFileSync(join(root, 'main.ts'), SOURCE.replace('old', 'new'))
  fs.utimesSync(join(root, 'main.ts'), 1, 1)
  expect(await run(LOAD, 'main === undefined')).toBe(true)
})
