// Tests etcd's Lock service. The owner of the oldest key below a name holds the lock, which is also
// the rule of etcd's client libraries.

import { expect, test } from 'vitest'
import { lockKey, openLock, waitForQueueLength, unlock } from '../support/coordination-client.ts'
import { bytes, type EtcdClient, refusalOf, text } from '../support/etcd-client.ts'
import type { Served } from '../support/servers.ts'

export function lockCases(served: Served): void {
  const member = (number: number): EtcdClient => served.clients[number % served.clients.length]!
  const grant = async (): Promise<bigint> => (await served.client.grant({ TTL: 60n })).ID

  test('a lock has one holder at a time, in request order, through any member', async () => {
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
      await waitForQueueLength(served.client, name, number + 1)
    }
    expect(held).toEqual([])
    await unlock(member(2), first)
    await unlock(member(0), await others[0]!)
    await others[1]
    expect(held).toEqual([leases[1], leases[2]])
  })

  test('a lock is granted again to its holder, and is released when the lease ends', async () => {
    const name = served.prefix() + 'lock'
    const [one, two] = [await grant(), await grant()]
    const key = await lockKey(member(0), name, one)
    expect(await lockKey(member(1), name, one)).toEqual(key)
    const other = lockKey(member(2), name, two)
    await waitForQueueLength(served.client, name, 2)
    await served.client.revoke(one)
    expect(text(await other)).toBe(`${name}/${two.toString(16)}`)
  })

  test('a lock request queues behind the keys that client libraries create themselves', async () => {
    const name = served.prefix() + 'lock'
    const own = `${name}/${(await grant()).toString(16)}`
    await served.client.put({ key: own })
    const waiting = lockKey(member(1), name, await grant())
    await waitForQueueLength(served.client, name, 2)
    await unlock(served.client, bytes(own))
    expect(text(await waiting)).not.toBe(own)
  })

  test('a cancelled waiter leaves the queue, and a waiter that loses its lease gets an error', async () => {
    const name = served.prefix() + 'lock'
    await lockKey(member(0), name, await grant())
    const call = openLock(member(1), name, await grant())
    await waitForQueueLength(served.client, name, 2)
    call.cancel()
    await waitForQueueLength(served.client, name, 1)
    const lost = await grant()
    const refusal = refusalOf(lockKey(member(2), name, lost))
    await waitForQueueLength(served.client, name, 2)
    await served.client.revoke(lost)
    const { kvs } = await served.client.range({ key: `${name}/`, rangeEnd: `${name}0` })
    await unlock(served.client, kvs[0]!.key)
    expect(await refusal).toBe('2 mutex: session is expired')
  })

  test('a lock needs an existing lease, and grants one to a client that has none', async () => {
    const name = served.prefix() + 'lock'
    expect(await refusalOf(lockKey(member(1), name, 4711n))).toBe(
      '2 etcdserver: requested lease not found',
    )
    const { kvs } = await served.client.range({ key: await lockKey(member(0), name) })
    const { lease } = kvs[0]!
    expect(text(kvs[0]!.key)).toBe(`${name}/${lease.toString(16)}`)
    expect(await served.client.timeToLive(lease)).toMatchObject({ grantedTTL: 60n })
  })

  test('unlocking a key that is not held succeeds, but an empty key is refused', async () => {
    const { header } = await served.client.range({ key: 'x' })
    await unlock(member(1), bytes(`${served.prefix()}nobody`))
    expect(await refusalOf(unlock(member(1), bytes('')))).toBe('2 etcdserver: key is not provided')
    expect((await served.client.range({ key: 'x' })).header!.revision).toBe(header!.revision)
  })

  test('a lock ends when its lease expires, and a lease granted by the lock is not renewed during the wait', async () => {
    const name = served.prefix() + 'lock'
    const { ID } = await served.client.grant({ TTL: 2n })
    await lockKey(member(0), name, ID)
    const waiting = lockKey(member(1), name)
    await waitForQueueLength(served.client, name, 2)
    const { kvs } = await served.client.range({ key: await waiting })
    const { TTL } = await served.client.timeToLive(kvs[0]!.lease)
    expect(TTL).toBeLessThan(59n)
  })
}
