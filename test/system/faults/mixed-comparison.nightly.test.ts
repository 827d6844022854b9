// Members compare their states alongside a member of a release that has no state check, and agree
// with that member once it is upgraded.

import { expect, onTestFinished, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { pollReady } from '../../support/poll.ts'
import { type MemberProcess, ProcessCluster } from '../../support/process-cluster.ts'
import { checkOutRelease } from '../../support/released.ts'

const COMPARING = ['-corrupt-check-time=1s', '-log-level=debug']

test.for(['0.1.0', '0.2.0'] as const)(
  'a member of %s is not disturbed',
  async (version, { skip }) => {
    const released = await checkOutRelease(version)
    if (released === undefined) skip('the released commit is not in this clone')
    onTestFinished(() => released!.remove())
    const cluster = await ProcessCluster.create(3, ['-snapshot-log-bytes=65536'])
    onTestFinished(() => cluster.destroy())
    const explain = () => cluster.outputs()
    const logs = (member: MemberProcess, text: string) =>
      eventually(text, () => member.output.includes(text) || undefined, { explain })
    const [old, ...current] = cluster.members as [MemberProcess, ...MemberProcess[]]
    for (const member of current) cluster.start(member, [...cluster.flags(member), ...COMPARING])
    const leader = await cluster.agreedLeader()
    old.program = released!.program
    cluster.start(old)
    await eventually('the old member', () => pollReady(old.api), { explain })
    await fetch(`${old.api}/v1/kv/a`, { method: 'PUT', body: 'v'.repeat(500_000) })
    await logs(old, 'snapshot saved')
    // The first of these rounds may have begun before the old member was there.
    for (let round = 0; round < 2; round++) {
      leader.output = ''
      await logs(leader, '"result":"agreed"')
    }
    expect(old.output).not.toContain('closed a peer connection for what it sent')

    await cluster.kill(old, 'SIGTERM')
    old.program = undefined
    cluster.start(old, [...cluster.flags(old), ...COMPARING])
    await logs(old, '"result":"agreed"')
  },
)
