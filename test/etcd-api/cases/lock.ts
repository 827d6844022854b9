// etcd's Lock service: whoever has the oldest key below a name holds the lock, as etcd's client libraries count too.

import { expect, test } from 'vitest'
import { lockKey, openLock, standing, unlock } from '../support/coordination-client.ts'
import { bytes, type EtcdClient, refusalOf, text } from '../support/etcd-client.ts'
import type { Served } from '../support/servers.ts'

export function lockCases(served: Served): void {
  const member = (number: number): EtcdClient => served.clients[number % served.clients.length]!
  const grant = async (): Promise<bigint> => (await served.client.grant({ TTL: 60n })).ID

  test('is held by one at a time, in the order of asking, through whichever member', async () => {
    const name = served.prefix() + 'lock'
    const leases = [await grant(), await grant(), await grant()]
    const held: bigint[] = []
    const first = await lockKey(member(0), name, leases[0])
    expect(text(first)).toBe(`${name}/${leases[0]!.toString(16)}`)
    const { kvs } = await served.client.range({ key: first })
    expect(kvs.map(({ value, lease, version }) => [text(value), lease, version])).toEqual([
      ['', leases[0], 1],
    ])
    const others: Promise<Uint8Array>[] = []
    for (const number of [1, 2]) {
      const lease = leases[number]!
      others.push(lockKey(member(number), name, lease).finally(() => held.push(lease)))
      await standing(served.client, name, number + 1)
    }
    expect(held).toEqual([])
    await unlock(member(2), first)
    await unlock(member(0), await others[0]!)
    await others[1]
    expect(held).toEqual([leases[1], leases[2]])
  })

  test('is given again to whoever holds it, and free once the lease has gone', async () => {
    const name = served.prefix() + 'lock'
    const [one, two] = [await grant(), await grant()]
    const key = await lockKey(member(0), name, one)
    expect(await lockKey(member(1), name, one)).toEqual(key)
    const other = lockKey(member(2), name, two)
    await standing(served.client, name, 2)
    await served.client.revoke(one)
    expect(text(await other)).toBe(`${name}/${two.toString(16)}`)
  })

  test('queues behind the keys that client libraries make by themselves', async () => {
    const name = served.prefix() + 'lock'
    const own = `${name}/${(await grant()).toString(16)}`
    await served.client.put({ key: own })
    const waiting = lockKey(member(1), name, await grant())
    await standing(served.client, name, 2)
    await unlock(served.client, bytes(own))
    expect(text(await waiting)).not.toBe(own)
  })

  test('whoever stops waiting leaves the line, whoever loses the lease is told', async () => {
    const name = served.prefix() + 'lock'
    await lockKey(member(0), name, await grant())
    const call = openLock(member(1), name, await grant())
    await standing(served.client, name, 2)
    call.cancel()
    await standing(served.client, name, 1)
    const lost = await grant()
    const refusal = refusalOf(lockKey(member(2), name, lost))
    await standing(served.client, name, 2)
    await served.client.revoke(lost)
    const { kvs } = await served.client.range({ key: `${name}/`, rangeEnd: `${name}0` })
    await unlock(served.client, kvs[0]!.key)
    expect(await refusal).toBe('2 mutex: session is expired')
  })

  test('needs a lease that exists, and grants one to whoever brings none', async () => {
    const name = served.prefix() + 'lock'
    expect(await refusalOf(lockKey(member(1), name, 4711n))).toBe(
      '2 etcdserver: requested lease not found',
    )
    const { kvs } = await served.client.range({ key: await lockKey(member(0), name) })
    const { lease } = kvs[0]!
    expect(text(kvs[0]!.key)).toBe(`${name}/${lease.toString(16)}`)
    expect(await served.client.timeToLive(lease)).toMatchObject({ grantedTTL: 60n })
  })

  test('that nobody holds can be given back; one without a name cannot', async () => {
    const { header } = await served.client.range({ key: 'x' })
    await unlock(member(1), bytes(`${served.prefix()}nobody`))
    expect(await refusalOf(unlock(member(1), bytes('')))).toBe('2 etcdserver: key is not provided')
    expect((await served.client.range({ key: 'x' })).header!.revision).toBe(header!.revision)
  })

  test('ends with a lease that nobody renews, and lasts no longer on one that came with it', async () => {
    const name = served.prefix() + 'lock'
    const { ID } = await served.client.grant({ TTL: 2n })
    await lockKey(member(0), name, ID)
    const waiting = lockKey(member(1), name)
    await standing(served.client, name, 2)
    const { kvs } = await served.client.range({ key: await waiting })
    const { TTL } = await served.client.timeToLive(kvs[0]!.lease)
    expect(TTL).toBeLessThan(59n)
  })
}
