// The launcher gives a member its Node.js flags, and caches the sources with their types stripped.

import { spawnSync, type SpawnSyncOptions } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { NODE_FLAGS, supportedNodeFlags } from '../../../../member/src/tools/cli/dev/members.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { LAUNCHER } from './support.ts'

const REPORT = `process.on('exit', () => console.error(JSON.stringify({
  pid: process.pid,
  flags: process.execArgv.slice(0, -1),
  hasStripped: process.moduleLoadList.some((name) => name.includes('amaro')),
})))`

/** Runs the launcher, and returns what its process reports at the exit. */
function launch(flags: readonly string[], options: SpawnSyncOptions = {}): unknown {
  const preload = `--import=data:text/javascript,${encodeURIComponent(REPORT)}`
  const argv = [...flags, preload, LAUNCHER, '--version']
  const { pid, status, stderr } = spawnSync(process.execPath, argv, { env: {}, ...options })
  const report: unknown = JSON.parse(String(stderr))
  expect({ status, report }).toMatchObject({ status: 0, report: { pid } })
  return report
}

test('a member gets the flags of the image and keeps its process ID', () => {
  expect(launch([])).toMatchObject({ flags: NODE_FLAGS })
})

test("a member's flags keep V8 from shrinking the heap by itself", async () => {
  const program = `let kept = []
    for (let i = 0; i < 3e6; i++) kept = kept.length > 1e6 ? [] : (kept.push({ i }), kept)
    console.log('idle')
    setInterval(() => {}, 60_000)`
  const soon = ['--gc-memory-reducer-start-delay-ms=100', '--memory-reducer-delay-ms=100']
  const start = (...flags: readonly string[]) =>
    killAfterTest(TestProcess.node([...NODE_FLAGS, ...flags, ...soon, '--trace-gc', '-e', program]))
  const member = start()
  await member.prints('idle', 'stdout')
  await start('--memory-reducer').prints('(reduce)', 'stdout')
  expect(member.stdout).toContain('Mark-Compact')
  expect(member.stdout).not.toContain('(reduce)')
})

test("the user's own choice of a flag stays, on the command line or in NODE_OPTIONS", () => {
  const own = '--max_semi_space_size=2'
  const others = NODE_FLAGS.slice(1)
  expect(launch([own])).toMatchObject({ flags: [...others, own] })
  expect(launch([], { env: { NODE_OPTIONS: own } })).toMatchObject({ flags: others })
})

test('a later Node.js that lacks a flag gets the others', () => {
  const flag = '--external-memory-accounted-in-global-limit'
  const directory = mkdtempSync(join(tmpdir(), 'raftbase-later-node-'))
  const { execPath } = process
  onTestFinished(() => {
    process.execPath = execPath
    rmSync(directory, { recursive: true })
  })
  const later = join(directory, 'node')
  const script = `#!/bin/sh
    case "$*" in
      --v8-options) '${execPath}' "$@" | sed '/ ${flag} /d' ;;
      *${flag}*) echo 'bad option: ${flag}' >&2; exit 9 ;;
      *) exec '${execPath}' "$@" ;;
    esac`
  writeFileSync(later, script, { mode: 0o755 })
  const pretend = `process.execPath = '${later}'
    Object.defineProperty(process.versions, 'v8', { value: '15.0.1' })`
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(pretend)}`
  const others = NODE_FLAGS.filter((other) => other !== flag)
  expect(launch([], { env: { NODE_OPTIONS, PATH: process.env['PATH'] } })).toMatchObject({
    flags: others,
  })

  // `raftbase dev` passes the flags to its members itself.
  expect(supportedNodeFlags()).toEqual(NODE_FLAGS)
  process.execPath = later
  expect(supportedNodeFlags()).toEqual(others)
})

test('a clone whose installed Node.js is too old as well asks for make install', () => {
  // The count ends a launcher that would start itself for ever.
  const pretend = `Object.defineProperty(process.versions, 'node', { value: '24.21.0' })
    if (++process.env.STARTS > 2) process.exit(3)`
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(pretend)}`
  const options = { env: { NODE_OPTIONS, STARTS: '0' }, encoding: 'utf8' } as const
  expect(spawnSync(process.execPath, [LAUNCHER, '--version'], options)).toMatchObject({
    status: 1,
    stderr: 'raftbase: needs Node.js 26 or newer, this is 24.21.0; run make install first\n',
  })
})

test.each([{ RAFTBASE_LIFELINE_FD: '3' }, { RAFTBASE_CONFIG: '/dev/fd/3' }])(
  'with %j the process is not replaced, because that would close the descriptor',
  (env) => {
    expect(launch([], { env })).toMatchObject({ flags: [] })
  },
)

test('a process that has inherited a file is not replaced, so a lock on that file holds', () => {
  const fd = openSync(LAUNCHER, 'r')
  onTestFinished(() => closeSync(fd))
  expect(launch([], { stdio: ['pipe', 'pipe', 'pipe', fd] })).toMatchObject({ flags: [] })
})

test.each([{}, { RAFTBASE_FAILPOINTS: '' }])('with %j a second start strips no types', (env) => {
  launch([], { env })
  expect(launch([], { env })).toMatchObject({ hasStripped: false })
})
