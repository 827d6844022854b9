// Runs the rules on a simulated cluster with crashes, partitions and workers that report too late.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulateMachine } from 'raftbase/simulator'
import { type Command, QUEUE } from './queue.ts'

function command(draw: (bound: number) => number): Command {
  const id = `job-${draw(3)}`
  const options = { payload: {}, delayMs: draw(500), attemptsMax: 2, backoffMs: 100 }
  const commands: Command[] = [
    { type: 'add', id, options },
    { type: 'claim', leaseMs: 3000 },
    { type: 'retry', id },
  ]
  return commands[draw(8)] ?? { type: 'finish', id, token: 1 + draw(5) }
}

await test('every job is in one list and is completed at most once', async () => {
  await simulateMachine(QUEUE, {
    seed: 1,
    command,
    check({ jobs, lists, completions }) {
      assert.equal(Object.values(lists).flatMap((list) => [...list]).length, jobs.size)
      assert.equal(completions, lists.done.size)
    },
  })
})
