// Tests an administrator's basic requests: the member list, each member's status, and leadership
// transfer.

import { expect, test, vi } from 'vitest'
import { AlarmRequestAlarmAction, AlarmType } from '../../../member/src/wire/maintenance.gen.ts'
import { DEADLINE_MS, eventually } from '../../support/eventually.ts'
import {
  alarms,
  defragment,
  hashKv,
  memberList,
  memberStatus,
  moveLeader,
} from './support/administration-client.ts'
import { onCluster, type ServerProcess } from './support/clusters.ts'
import { type EtcdClient, refusalOf } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { get } from './support/operations.ts'

const urlOf = ({ clientPort }: ServerProcess): string => `http://127.0.0.1:${clientPort}`

/** The long timeout keeps a busy machine from causing an election. */
const CALM = ['--election-timeout=2000']
/** The default would depend on the machine's memory limit. */
const QUOTA = `--quota-backend-bytes=${2 ** 31}`

async function idOf(client: EtcdClient): Promise<bigint> {
  return (await memberStatus(client)).header!.memberId
}

onCluster({ raftbase: [...CALM, QUOTA], etcd: CALM }, (running) => {
  // This test comes first, because it needs a store without keys.
  test('the gateway omits no number from the status of an empty store', async () => {
    const { leader } = await running.settled()
    const url = `${urlOf(leader)}/v3/maintenance/status`
    const { body } = await ask(url, { method: 'POST', body: '{}' })
    const positive = expect.stringMatching(/^[1-9]\d*$/)
    expect(JSON.parse(body)).toMatchObject({
      header: { revision: '1', raft_term: positive },
      leader: positive,
      raftTerm: positive,
      raftIndex: positive,
      raftAppliedIndex: positive,
      dbSize: positive,
      dbSizeInUse: positive,
      dbSizeQuota: positive,
    })
  })

  test('every member lists all members with names and addresses, sorted by ID', async () => {
    const { members } = running.cluster
    const expected = members.map(urlOf).toSorted()
    for (const member of members) {
      for (const linearizable of [true, false]) {
        const listed = await eventually('the addresses of all members', async () => {
          const list = (await memberList(running.client(member), { linearizable })).members
          return list.every(({ clientURLs }) => clientURLs.length > 0) ? list : undefined
        })
        expect(listed.flatMap(({ clientURLs }) => clientURLs).toSorted()).toEqual(expected)
        const names = listed.map(({ name }) => name).toSorted()
        expect(names).toEqual(members.map(({ name }) => name).toSorted())
      }
    }
    const { header, members: listed } = await memberList(running.client(members[0]!))
    const ids = listed.map(({ ID }) => ID)
    expect(ids).toEqual(ids.toSorted((a, b) => (a < b ? -1 : 1)))
    expect(ids).toContain(header!.memberId)
    expect(listed.every(({ isLearner, peerURLs }) => !isLearner && peerURLs.length === 1)).toBe(
      true,
    )
    expect(header!.revision).toBe(0)
    expect(header!.raftTerm).toBeGreaterThan(0)
  })

  test('each member reports the leader, its progress and its size', async () => {
    const { leader } = await running.settled()
    const { header: answer } = await running.client(leader).put({ key: 'a', value: 'b' })
    const leaderId = answer!.memberId
    for (const member of running.cluster.members) {
      const client = running.client(member)
      await client.range({ key: 'a' })
      // etcd agrees on its version some seconds after its start.
      const status = await eventually('the version of the storage', async () => {
        const told = await memberStatus(client)
        return told.storageVersion === '3.7.0' ? told : undefined
      })
      expect(status).toMatchObject({
        version: expect.stringMatching(/^3\.7\.\d+$/),
        leader: leaderId,
        errors: [],
        isLearner: false,
        dbSizeQuota: 2 * 1024 ** 3,
        downgradeInfo: { enabled: false, targetVersion: '' },
      })
      expect(status.header!.revision).toBeGreaterThanOrEqual(answer!.revision)
      expect(status.raftTerm).toBe(answer!.raftTerm)
      expect(status.raftAppliedIndex).toBeGreaterThan(0)
      expect(status.raftIndex).toBeGreaterThanOrEqual(status.raftAppliedIndex)
      expect(status.dbSizeInUse).toBeGreaterThan(0)
      expect(status.dbSize).toBeGreaterThanOrEqual(status.dbSizeInUse)
    }
  })

  test('only the leader transfers leadership, and only to a voter', async () => {
    const { leader, followers } = await running.settled()
    const [old, next] = [running.client(leader), running.client(followers[0]!)]
    const [oldId, nextId] = [await idOf(old), await idOf(next)]
    expect(await refusalOf(moveLeader(next, nextId))).toBe('9 etcdserver: not leader')
    for (const nobody of [0n, 4711n]) {
      expect(await refusalOf(moveLeader(old, nobody))).toBe('9 etcdserver: bad leader transferee')
    }
    await moveLeader(old, oldId)
    expect((await memberStatus(old)).leader).toBe(oldId)
    await moveLeader(old, nextId)
    expect((await memberStatus(old)).leader).toBe(nextId)
    expect((await running.settled()).leader).toBe(followers[0])
  })

  test('during a leadership transfer, every call succeeds or may be retried on another member', async () => {
    const outcomes = new Set<string>()
    for (let round = 0; round < 2; round++) {
      const { leader, followers } = await running.settled()
      const { ID } = await running.client(leader).grant({ TTL: 60n })
      const moved = new AbortController()
      const asking = running.cluster.members.flatMap((member) => {
        const client = running.client(member)
        const calls = [
          () => client.put({ key: 'moving' }),
          () => client.range({ key: 'moving' }),
          () => client.txn({ success: [get({ key: 'moving' })] }),
          () => client.timeToLive(ID),
        ]
        return calls.map(async (call) => {
          while (!moved.signal.aborted) outcomes.add(await refusalOf(call()))
        })
      })
      try {
        await moveLeader(running.client(leader), await idOf(running.client(followers[0]!)))
      } finally {
        moved.abort()
      }
      await Promise.all(asking)
      await running.client(leader).revoke(ID)
    }
    // Clients try another member only after UNAVAILABLE. etcd occasionally fails a write with
    // another code.
    if (running.isEtcd) outcomes.delete('2 raft proposal dropped')
    const others = [...outcomes].filter((outcome) => !/^(accepted$|14 etcdserver: )/.test(outcome))
    expect(others).toEqual([])
  })

  test('members with the same data have the same hash, before and after a compaction', async () => {
    const { leader } = await running.settled()
    const client = running.client(leader)
    for (const value of ['1', '2', '3']) await client.put({ key: 'hashed', value })
    const revision = (await client.delete({ key: 'hashed' })).header!.revision
    await client.put({ key: 'hashed', value: '4' })
    const hashes = async (): Promise<unknown[]> => {
      const found: unknown[] = []
      for (const member of running.cluster.members) {
        const one = running.client(member)
        // The read waits until this member has caught up.
        await one.range({ key: 'hashed' })
        const { header, ...rest } = await hashKv(one, revision)
        expect(header!.revision).toBe(revision + 1)
        found.push(rest)
      }
      return found
    }
    const [first, ...others] = await hashes()
    expect(first).toMatchObject({ compactRevision: -1, hashRevision: revision })
    expect(others).toEqual([first, first])
    const latest = await hashKv(client, 0)
    expect([latest.hashRevision, latest.hash === (first as typeof latest).hash]).toEqual([
      revision + 1,
      false,
    ])
    await client.compact(revision, true)
    for (const member of running.cluster.members) await defragment(running.client(member))
    // A follower of etcd may not have finished its compaction yet.
    const isSame = async () => expect(await hashes()).toEqual([first, first, first])
    await (running.isEtcd ? vi.waitFor(isSame, DEADLINE_MS) : isSame())
    expect(await refusalOf(hashKv(client, revision - 1))).toBe(
      '11 etcdserver: mvcc: required revision has been compacted',
    )
    expect(await refusalOf(hashKv(client, revision + 2))).toBe(
      '11 etcdserver: mvcc: required revision is a future revision',
    )
  })

  test('a healthy cluster has no alarms to list or disarm', async () => {
    for (const member of running.cluster.members) {
      const client = running.client(member)
      expect(await alarms(client)).toEqual([])
      const { DEACTIVATE: action } = AlarmRequestAlarmAction
      expect(await alarms(client, { action, alarm: AlarmType.NOSPACE })).toEqual([])
    }
  })

  test('the same calls are available as JSON', async () => {
    const { leader } = await running.settled()
    const post = async (path: string): Promise<object> => {
      const { status, body } = await ask(urlOf(leader) + path, { method: 'POST', body: '{}' })
      expect([path, status]).toEqual([path, 200])
      return JSON.parse(body) as object
    }
    const ID = expect.stringMatching(/^\d+$/)
    const url = expect.stringMatching(/^http:/)
    const listed = { ID, name: expect.any(String), peerURLs: [url], clientURLs: [url] }
    const list = await eventually('the addresses of all members', async () => {
      const told = (await post('/v3/cluster/member/list')) as { members: readonly object[] }
      return told.members.every((member) => 'clientURLs' in member) ? told : undefined
    })
    expect(list).toEqual({
      header: { cluster_id: ID, member_id: ID, raft_term: ID },
      members: [listed, listed, listed],
    })
    const status = await post('/v3/maintenance/status')
    expect(status).toMatchObject({ leader: ID, raftIndex: ID, dbSize: ID, downgradeInfo: {} })
    expect(Object.keys(await post('/v3/maintenance/alarm'))).toEqual(['header'])
    const { leader: targetID } = status as { leader: string }
    const body = JSON.stringify({ targetID })
    const path = '/v3/maintenance/transfer-leadership'
    expect((await ask(urlOf(leader) + path, { method: 'POST', body })).body).toBe('{}')
  })
})
