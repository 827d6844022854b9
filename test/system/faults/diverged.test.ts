// Real processes compare their states over their peer links.

import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { pollReady } from '../../support/poll.ts'
import { ProcessCluster } from '../../support/process-cluster.ts'

test('a leader with a changed byte in its memory exits, and refuses to start again (F36)', async () => {
  const cluster = await ProcessCluster.create(3)
  onTestFinished(() => cluster.destroy())
  const until = (what: string, look: () => Promise<true | undefined> | true | undefined) =>
    eventually(what, look, { explain: () => cluster.outputs() })
  for (const member of cluster.members) {
    member.program = `${import.meta.dirname}/support/changed-byte.ts`
    cluster.start(member, [...cluster.flags(member), '-corrupt-check-time=1s'])
  }
  const victim = await cluster.agreedLeader()
  for (const { api } of cluster.members) await until('readiness', () => pollReady(api))
  const put = () => fetch(`${victim.api}/v1/kv/a`, { method: 'PUT', body: 'value' })
  await until('a write', async () => (await put()).ok || undefined)

  victim.child!.send('a')
  const hasEnded = () => /STATE_DIVERGED[^]*exit code=1 /.test(victim.output) || undefined
  await until('the end of the diverged member', hasEnded)
  victim.output = ''
  cluster.start(victim)
  await until('a refused start', hasEnded)
  expect(victim.output).not.toContain('member started')

  for (const { api } of cluster.running) await until('readiness', () => pollReady(api))
  expect(cluster.running).toHaveLength(2)
})
