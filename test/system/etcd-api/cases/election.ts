// Tests etcd's Election service. Clients campaign, one leads, and any client can see the leader and
// its value.

import { expect, test } from 'vitest'
import { decodeLeaderResponse } from '../../../../member/src/wire/election.gen.ts'
import { decodeUnlockResponse, type UnlockResponse } from '../../../../member/src/wire/lock.gen.ts'
import {
  campaign,
  leaderOf,
  lockKey,
  observe,
  proclaim,
  resign,
  waitForQueueLength,
  unlock,
} from '../support/coordination-client.ts'
import { EtcdClient, refusalOf, text } from '../support/etcd-client.ts'
import type { Served } from '../support/servers.ts'

/** Records the header of every response. All response types have it in the same field. */
class HeaderReader extends EtcdClient {
  readonly headers: UnlockResponse['header'][] = []

  override async ask(method: string, request: Uint8Array): Promise<Uint8Array> {
    const reply = await super.ask(method, request)
    this.read(reply)
    return reply
  }

  read(reply: Uint8Array): void {
    this.headers.push(decodeUnlockResponse(reply).header)
  }
}

export function electionCases(served: Served): void {
  const member = (number: number): EtcdClient => served.clients[number % served.clients.length]!
  const grant = async (): Promise<bigint> => (await served.client.grant({ TTL: 60n })).ID

  test('leaders succeed each other, and an observer sees each leader and its values', async () => {
    const name = served.prefix() + 'election'
    const observed = observe(member(2), name)
    const seen = async (): Promise<string> =>
      text(decodeLeaderResponse(await observed.next()).kv?.value)
    const [one, two] = [await grant(), await grant()]
    const first = await campaign(member(0), { name, lease: one, value: 'one' })
    expect({ name: text(first.name), key: text(first.key), lease: first.lease }).toEqual({
      name,
      key: `${name}/${one.toString(16)}`,
      lease: one,
    })
    expect(await seen()).toBe('one')
    const next = campaign(member(1), { name, lease: two, value: 'two' })
    await proclaim(member(1), first, 'one again')
    expect(await seen()).toBe('one again')
    expect(text((await leaderOf(member(0), name))?.value)).toBe('one again')
    await resign(member(2), first)
    const second = await next
    expect(await seen()).toBe('two')
    expect(second.rev > first.rev).toBe(true)
    expect(await refusalOf(proclaim(member(0), first, 'late'))).toBe('2 election: not leader')
    await resign(member(0), first)
    expect(text((await leaderOf(member(2), name))?.value)).toBe('two')
    observed.cancel()
  })

  test('a leader that campaigns again stays leader, with its new value', async () => {
    const name = served.prefix() + 'election'
    const lease = await grant()
    const { rev } = await campaign(member(0), { name, lease, value: 'before' })
    expect(await campaign(member(1), { name, lease, value: 'after' })).toMatchObject({ rev, lease })
    const leader = await leaderOf(member(2), name)
    expect([text(leader?.value), leader?.version, leader?.lease]).toEqual(['after', 2, lease])
    expect(await campaign(member(2), { name, lease, value: 'after' })).toMatchObject({ rev, lease })
    expect((await leaderOf(member(0), name))?.version).toBe(2)
  })

  test('candidate keys that client libraries create also count, and a candidate without a lease gets one', async () => {
    const name = served.prefix() + 'election'
    const key = `${name}/${(await grant()).toString(16)}`
    await served.client.put({ key, value: 'library' })
    expect(text((await leaderOf(member(1), name))?.value)).toBe('library')
    const observed = observe(member(2), name)
    const seen = async (): Promise<string> =>
      text(decodeLeaderResponse(await observed.next()).kv?.value)
    expect(await seen()).toBe('library')
    const next = campaign(member(1), { name, lease: 0n, value: 'service' })
    await waitForQueueLength(served.client, name, 2)
    await served.client.delete({ key })
    const { lease } = await next
    expect(await seen()).toBe('service')
    expect(await served.client.timeToLive(lease)).toMatchObject({ grantedTTL: 60n })
    observed.cancel()
  })

  test('a candidate whose lease ended while it waited does not lead', async () => {
    const name = served.prefix() + 'election'
    const [one, two] = [await grant(), await grant()]
    const first = await campaign(member(0), { name, lease: one, value: 'one' })
    const next = refusalOf(campaign(member(1), { name, lease: two, value: 'two' }))
    await waitForQueueLength(served.client, name, 2)
    await served.client.revoke(two)
    await resign(member(0), first)
    // etcd tells the candidate that it leads, although there is no leader.
    expect(await next).toBe(served.isEtcd ? 'accepted' : '2 mutex: session is expired')
    expect(await refusalOf(leaderOf(member(2), name))).toBe('2 election: no leader')
  })

  test('each response reports its cluster, member and revision', async () => {
    const name = served.prefix() + 'election'
    const { header } = await served.client.range({ key: 'x' })
    const client = new HeaderReader(served.urls[0]!)
    const lease = await grant()
    const lock = await lockKey(client, `${name}/lock`, lease)
    await unlock(client, lock)
    const leader = await campaign(client, { name, lease, value: 'one' })
    await proclaim(client, leader, 'two')
    await leaderOf(client, name)
    const observed = observe(client, name)
    client.read(await observed.next())
    observed.cancel()
    await resign(client, leader)
    client.close()
    const { clusterId, memberId, revision } = header!
    const seen = client.headers.map((one) => [one!.clusterId, one!.memberId, one!.revision])
    const revisions = [1, 2, 3, 4, 4, 4, 5].map((changes) => revision + changes)
    expect(seen).toEqual(revisions.map((one) => [clusterId, memberId, one]))
  })

  test('a request that cannot be served gets the reason', async () => {
    const name = served.prefix() + 'election'
    expect(await refusalOf(leaderOf(member(1), name))).toBe('2 election: no leader')
    const notGiven = '2 "leader" field must be provided'
    expect(await refusalOf(proclaim(member(0), undefined, 'nobody'))).toBe(notGiven)
    expect(await refusalOf(resign(member(0), undefined))).toBe(notGiven)
  })
}
