// The npm package in the ways of building and running a program that need no further tool.
// hosts.nightly.test.ts has the others.

import { mkdtempSync, rmSync, symlinkSync, unlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { DEV_PORTS, freePortOffset } from '../../support/free-ports.ts'
import {
  MARK_EXTERNAL,
  portsFor,
  Project,
  SERVED,
  STANDALONE_ENTRIES,
  TYPED_PROGRAM,
} from './project.ts'

const MODULES = join(import.meta.dirname, '../../../node_modules')
const NAMES = STANDALONE_ENTRIES.map(({ name }) => name)
const project = new Project()

test('under node --watch, a member serves, and accepts only the right password', async () => {
  const watcher = project.start(['node', '--watch', 'member.mjs', ...(await portsFor(1))])
  await eventually(() => /(Completed|Failed) running/.test(watcher.output))
  expect(watcher.output).toContain('served\n')
})

test('the smoke test of discovery and the archive passes', async () => {
  const basePort = String(DEV_PORTS[0]! + (await freePortOffset()))
  expect(await project.run(['node', 'archive.mjs', basePort])).toEqual({
    status: 0,
    output: expect.stringContaining('served\n'),
  })
})

test('a preload runs in the program only, and stays in its NODE_OPTIONS', async () => {
  // `process.chdir` throws in a thread.
  const preload = `
    process.chdir('.')
    process.on('exit', () => console.log(process.env.NODE_OPTIONS))`
  project.write('pre load.cjs', preload)
  const NODE_OPTIONS = '--title=shop -r "./pre load.cjs" --max-old-space-size=512'
  const ran = await project.run(['node', 'member.mjs', ...(await portsFor(1))], { NODE_OPTIONS })
  expect(ran).toEqual({ status: 0, output: `served\n${NODE_OPTIONS}\n` })
})

test('a bundled member says what to mark as external', async () => {
  const rolldown = join(MODULES, '.bin/rolldown')
  await project.run([rolldown, 'member.mjs', '--platform=node', '--file=out/member.mjs'])
  const { output } = await project.run(['node', 'out/member.mjs', ...(await portsFor(1))])
  expect(output).toMatch(MARK_EXTERNAL)
})

test('a bundled client takes along the libraries that its adapters load', async () => {
  const away = mkdtempSync(join(tmpdir(), 'raftbase-shipped-'))
  onTestFinished(() => rmSync(away, { recursive: true }))
  for (const name of ['express-session', 'rate-limiter-flexible']) {
    const link = join(project.folder, 'node_modules', name)
    symlinkSync(join(MODULES, name), link)
    onTestFinished(() => unlinkSync(link))
  }
  const program = `
    import { flexibleRateLimiter } from 'raftbase/rate-limit'
    import { SessionStore } from 'raftbase/session'
    const opening = new Promise(() => {})
    flexibleRateLimiter(opening, { points: 1, duration: 1 })
    console.log(new SessionStore(opening).createSession({}, { cookie: {}, text: 'served' }).text)`
  project.write('peers.mjs', program)
  const file = join(away, 'main.mjs')
  await project.run([
    join(MODULES, '.bin/rolldown'),
    'peers.mjs',
    '--platform=node',
    `--file=${file}`,
  ])
  expect(await project.run(['node', file])).toEqual(SERVED)
})

test('require gives the same objects as import, without loading an ES module', async () => {
  const program = `
    Promise.all(${JSON.stringify(NAMES)}.map(async (name) => {
      assert.deepStrictEqual({ ...require(name) }, { ...(await import(name)) })
    })).then(() => console.log('served'))`
  const flag = '--no-experimental-require-module'
  expect(await project.run(['node', flag, '--eval', program])).toEqual(SERVED)
})

test('a CommonJS program has types, for which no adapter needs its library', async () => {
  const imports = NAMES.map((name, i) => `export * as entry${i} from '${name}'`)
  project.write('typed.cts', [TYPED_PROGRAM, ...imports].join('\n'))
  const flags = [
    '--strict',
    '--noEmit',
    '--module',
    'node16',
    '--typeRoots',
    join(MODULES, '@types'),
  ]
  const checked = await project.run([join(MODULES, '.bin/tsc'), ...flags, 'typed.cts'])
  expect(checked).toEqual({ status: 0, output: '' })
})
