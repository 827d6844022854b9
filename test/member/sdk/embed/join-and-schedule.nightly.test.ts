// Real processes with default settings join at the same time and share a schedule, while they are
// killed and frozen and their clocks differ.

import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { startMember } from '../../../../member/src/sdk/index.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { settingsOf } from './support/embedded.ts'

const PROGRAM = `${import.meta.dirname}/support/scheduling-program.ts`
const PATIENT = { timeout: 60_000, interval: 5 }

test('joins survive kill -9, and no tick starts twice through kill -9 and SIGSTOP', async () => {
  const [first, ...others] = await settingsOf(3)
  await using initialMember = await startMember({ ...first, initialCluster: undefined })
  const ticks: { readonly atMs: number; readonly token: number; readonly by: number }[] = []
  const start = (by: number): TestProcess => {
    const settings = { ...others[by], initialCluster: undefined, join: first!.clientUrl }
    const argv = [JSON.stringify(settings), String(by === 0 ? -1500 : 1500)]
    const child = killAfterTest(TestProcess.fork([PROGRAM, ...argv]))
    child.onLine('stdout', (line) => {
      const [atMs = 0, token = 0] = line.split(' ').map(Number)
      ticks.push({ atMs, token, by })
    })
    return child
  }
  const joinWithCrashes = async (by: number): Promise<TestProcess> => {
    const { peerUrl, name } = others[by]!
    const entry = () =>
      initialMember.state?.status.members.find(({ peerUrls }) => peerUrls[0] === peerUrl)
    for (const step of [{ peerUrls: [peerUrl] }, { name }, { role: 'voter' }]) {
      const child = start(by)
      await expect.poll(entry, PATIENT).toMatchObject(step)
      await child.kill()
    }
    const child = start(by)
    expect(await child.nextMessage()).toBe('joined')
    return child
  }
  const children = await Promise.all([0, 1].map(joinWithCrashes))
  expect(await initialMember.members()).toHaveLength(3)

  const faults = ['SIGSTOP', 'SIGKILL', 'SIGKILL', 'SIGSTOP'] as const
  for (const fault of faults) {
    const count = ticks.length
    await expect.poll(() => ticks.length, PATIENT).toBeGreaterThan(count)
    const { by } = ticks.at(-1)!
    children[by]!.child.kill(fault)
    await expect.poll(() => ticks.at(-1)!.by, PATIENT).not.toBe(by)
    if (fault === 'SIGSTOP') children[by]!.child.kill('SIGCONT')
    else await (children[by] = start(by)).nextMessage()
    await setTimeout(1000)
  }
  const times = ticks.toSorted((a, b) => a.token - b.token).map(({ atMs }) => atMs)
  expect(times).toEqual([...new Set(times)].toSorted((a, b) => a - b))
  // Each fault, including those of the two joins, may hit one tick between its record and its
  // start.
  const dueCount = (times.at(-1)! - times[0]!) / 1000 + 1
  expect(dueCount - times.length).toBeLessThanOrEqual(faults.length + 2)

  await initialMember.transferLeadership('n1')
  await initialMember.leave({ timeoutMs: 30_000 })
  const count = ticks.length
  await expect.poll(() => ticks.length, PATIENT).toBeGreaterThan(count + 1)
}, 240_000)
