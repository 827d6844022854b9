// Tests how `raftbase dev` stops programs that do not react to SIGTERM.

import { expect, onTestFinished, test } from 'vitest'
import { DevMembers } from '../../../../member/src/tools/cli/dev/members.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

function shell(name: string, argv: readonly string[] | undefined, script: string) {
  const args = ['-c', `${script}; echo ready; exec sleep 60`]
  return { name, ports: [], argv, program: { command: 'sh', args, port: 0, variables: {} } }
}

test('a client that does not stop is killed alone, and the members still stop in order', async () => {
  const timers = new ManualTimers()
  const ready: string[] = []
  const ends: unknown[] = []
  const processes = new DevMembers({
    plan: [shell('n1', [], 'true'), shell('c1', undefined, "trap '' TERM")],
    program: ['unused'],
    timers,
    onLogLine() {},
    onOutput: ({ name }) => void ready.push(name),
    onEnd: ({ name }, { signal }) => void ends.push([name, signal]),
  })
  onTestFinished(() => processes.kill())
  processes.start()
  await expect.poll(() => ready).toHaveLength(2)
  const killed = processes.stop({ graceMs: 1000, leader: 'n1' })
  timers.advance(1000)
  expect(await killed).toEqual(['c1'])
  expect(ends).toEqual([
    ['c1', 'SIGKILL'],
    ['n1', 'SIGTERM'],
  ])
})
