// Tests what a member serves alone, what needs a majority, and what survives a restart of all
// members.

import { describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { freeze } from '../../support/freeze.ts'
import type { RangeResponse } from '../../../member/src/wire/kv.gen.ts'
import type { MemberProcess } from '../../support/process-cluster.ts'
import { onCluster, type ServerProcess } from './support/clusters.ts'
import { refusalOf, text } from './support/etcd-client.ts'
import { below, fill, get, nested, revisionOf, ZERO } from './support/operations.ts'

const NO_LEADER = '14 etcdserver: no leader'
/** The client knows that its deadline has passed, so some servers merely reset the call. */
const OWN_DEADLINE = /^(4 .*context deadline exceeded|-1 reset 8)$/
const TIMED_OUT = '14 etcdserver: request timed out'

/** A member that falls further behind than this gets a snapshot. */
const SHORT_LOG = {
  etcd: ['--snapshot-count=50', '--snapshot-catchup-entries=10'],
  raftbase: ['--snapshot-log-bytes=65536'],
}

/** Freezes the members until the action has ended. */
async function whileFrozen(
  members: readonly ServerProcess[],
  act: () => Promise<void>,
): Promise<void> {
  for (const { child } of members) await freeze(child!.pid!)
  try {
    await act()
  } finally {
    for (const { child } of members) child?.kill('SIGCONT')
  }
}

onCluster(SHORT_LOG, (running) => {
  /** Returns the number of committed log entries from the member's metrics. */
  const committedBy = async (member: ServerProcess): Promise<number> => {
    const ours = (member as MemberProcess).api
    const url = running.isEtcd ? `http://127.0.0.1:${member.clientPort}` : ours
    const name = running.isEtcd
      ? 'etcd_server_proposals_committed_total'
      : 'raftbase_raft_committed_index'
    const lines = (await (await fetch(`${url}/metrics`)).text()).split('\n')
    return Number(lines.find((line) => line.startsWith(`${name} `))?.split(' ')[1])
  }

  test('reads, and transactions that only read, write nothing to the log', async () => {
    const { leader } = await running.settled()
    const client = running.client(leader)
    const before = await committedBy(leader)
    for (let i = 0; i < 10; i++) {
      await Promise.all([
        client.range({ key: 'x' }),
        client.txn({ success: [get({ key: 'x' })] }),
        client.txn({}),
      ])
    }
    expect((await committedBy(leader)) - before).toBeLessThan(5)
    // A nested transaction does write to the log, even if it only reads.
    const inner = nested({ success: [get({ key: 'x' })] })
    for (let i = 0; i < 10; i++) await client.txn({ success: [inner] })
    expect((await committedBy(leader)) - before).toBeGreaterThanOrEqual(10)
  })

  describe('without a majority', () => {
    test('a member serves serializable reads, refuses future revisions, and times out on everything else', async () => {
      const { leader, followers } = await running.settled()
      const client = running.client(leader)
      const old = { key: 'a', serializable: true }
      await client.put({ key: 'a', value: 'known' })
      await whileFrozen(followers, async () => {
        const late = [client.range({ key: 'a' }), client.put({ key: 'a', value: 'late' })]
        const refusals = Promise.all(late.map(refusalOf))
        // This read returns only after those two have begun. etcd batches reads that arrive
        // together, and later ones wait behind them.
        await client.range(old)
        const deadline = { 'grpc-timeout': '300m' }
        const reads = [
          client.range({ key: 'a' }, deadline),
          client.txn({ success: [get(old), get({ key: 'a' })] }, deadline),
          client.txn({ failure: [get({ key: 'a' })] }, deadline),
        ]
        const writes = [
          client.put({ key: 'b' }, deadline),
          client.txn({ success: [nested({ success: [get(old)] })] }, deadline),
        ]
        const outcomes = await Promise.all([...reads, ...writes].map(refusalOf))
        for (const outcome of outcomes.slice(0, reads.length)) expect(outcome).toMatch(OWN_DEADLINE)
        expect(outcomes).not.toContain('accepted')
        expect(text((await client.range(old)).kvs[0]?.value)).toBe('known')
        const { responses } = await client.txn({ success: [get(old)], failure: [get(old)] })
        expect(responses[0]!.response).toMatchObject({ value: { count: 1 } })
        expect(await client.txn({})).toMatchObject({ succeeded: true })
        const { revision } = (await client.range(old)).header!
        expect(await refusalOf(client.range({ ...old, revision: BigInt(revision + 1) }))).toBe(
          '11 etcdserver: mvcc: required revision is a future revision',
        )
        await eventually('a member that knows no leader', async () => {
          const refusal = await refusalOf(client.range(old, { hasleader: 'true' }))
          return refusal === NO_LEADER || undefined
        })
        expect(await refusals).toEqual([TIMED_OUT, TIMED_OUT])
      })
    })

    test('a read waits, and succeeds when the majority returns', async () => {
      const { leader, followers } = await running.settled()
      const client = running.client(leader)
      await client.put({ key: 'a', value: 'new' })
      let read: Promise<RangeResponse> | undefined
      await whileFrozen(followers, async () => {
        read = client.range({ key: 'a' })
        expect((await client.range({ key: 'a', serializable: true })).count).toBe(1)
      })
      expect(text((await read!).kvs[0]?.value)).toBe('new')
    })
  })

  test('a member that was down catches up with the others, also through a snapshot', async () => {
    const { leader, followers } = await running.settled()
    const [away] = followers
    await running.cluster.kill(away!)
    const client = running.client(leader)
    const value = 'x'.repeat(1000)
    const writes = Array.from({ length: 300 }, (_, i) => ({ key: `away/${i % 7}`, value }))
    await Promise.all(writes.map((fields) => client.put(fields)))
    const { header, kvs } = await client.range(below('away/'))
    await client.compact(header!.revision)
    await running.settled()
    const caughtUp = await running.client(away!).range(below('away/'))
    expect([caughtUp.header!.revision, caughtUp.kvs]).toEqual([header!.revision, kvs])
  })

  test('the revision outlives a restart of all members, also when nothing else is left', async () => {
    const { members } = running.cluster
    const first = running.client((await running.settled()).leader)
    const filled = await fill(first, 'restart/', ['a', 'b', 'c'])
    const { revision } = (await first.delete({ key: ZERO, rangeEnd: ZERO })).header!
    expect(revision).toBe(filled + 1)
    await first.compact(revision, true)
    await Promise.all(members.map((member) => running.cluster.kill(member)))
    const { leader } = await running.settled()
    for (const member of members) {
      const client = running.newClient(member)
      expect(await revisionOf(client)).toBe(revision)
      expect(await refusalOf(client.range({ key: 'a', revision: BigInt(revision - 1) }))).toBe(
        '11 etcdserver: mvcc: required revision has been compacted',
      )
    }
    expect(await fill(running.newClient(leader), 'restart/', ['a'])).toBe(revision + 1)
  })
})
