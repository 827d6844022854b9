// Tests an embedded leader whose program blocks its event loop.

import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startMember } from '../../../../member/src/sdk/index.ts'
import { killAfterTest } from '../../../support/kill-after-test.ts'
import { TestProcess } from '../../../support/test-process.ts'
import { settingsOf } from './support/embedded.ts'

const BLOCKED_MS = 3000

test('an embedded leader keeps serving all clients while its program is blocked for three seconds', async () => {
  const [first, ...rest] = await settingsOf(3)
  const path = join(import.meta.dirname, 'support/blocking-program.ts')
  const program = killAfterTest(TestProcess.fork([path, JSON.stringify(first)]))
  const started = program.nextMessage()
  const members = await Promise.all(rest.map((settings) => startMember(settings)))
  onTestFinished(async () => {
    await Promise.all(members.map((member) => member.close()))
  })
  await started
  const [member] = members
  await member!.kv.put('a', '0')
  // A leadership transfer is refused until the program's member has caught up, and may fail on a
  // busy machine.
  const mustLead = async (): Promise<void> => {
    const leader = member!.state.members.find(({ status }) => status === 'leader')
    if (leader?.name === first!.name) return
    const [apiUrl] = leader?.apiUrls ?? []
    if (apiUrl === undefined) throw new Error('no leader has told its address')
    const body = JSON.stringify({ target: first!.name })
    const moved = await fetch(`${apiUrl}/cluster/leader`, { method: 'POST', body })
    throw new Error(`the program does not lead yet: ${await moved.text()}`)
  }
  await vi.waitFor(mustLead, { timeout: 30_000, interval: 200 })
  await member!.kv.put('a', '0')
  const { term } = member!.state.status
  const awake = program.nextMessage()
  program.child.send(BLOCKED_MS)
  const untilMs = performance.now() + BLOCKED_MS
  let count = 0
  while (performance.now() < untilMs) {
    await member!.kv.put('a', String(++count), { timeoutMs: 2000 })
  }
  await awake
  expect(count).toBeGreaterThan(20)
  expect(member!.state.status.term).toBe(term)
})
