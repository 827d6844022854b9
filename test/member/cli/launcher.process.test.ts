// The launcher gives a member its Node.js flags, and caches the sources with their types stripped.

import { spawnSync, type SpawnSyncOptions } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { NODE_FLAGS } from '../../../member/src/cli/dev/members.ts'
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

test("the user's own choice of a flag stays, on the command line or in NODE_OPTIONS", () => {
  const own = '--max_semi_space_size=2'
  const others = NODE_FLAGS.slice(1)
  expect(launch([own])).toMatchObject({ flags: [...others, own] })
  expect(launch([], { env: { NODE_OPTIONS: own } })).toMatchObject({ flags: others })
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
