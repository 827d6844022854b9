// Tests etcd3, the Node.js client. Its locks, leases and watches must behave as they do with etcd.

import { Etcd3 } from 'etcd3'
import { expect, test } from 'vitest'
import { onServer } from '../etcd-api/support/servers.ts'
import { eventually } from '../../support/eventually.ts'

onServer((served) => {
  const connect = (): Etcd3 => new Etcd3({ hosts: [...served.urls] })

  test('reads, writes, lists and deletes', async () => {
    using client = disposable(connect())
    const prefix = served.prefix()
    const space = client.etcd.namespace(prefix)
    await space.put('a').value('1')
    await space.put('b').value('2')
    expect(await space.getAll().strings()).toEqual({ a: '1', b: '2' })
    await space.delete().key('a')
    expect(await space.get('a').string()).toBeNull()
    expect(await space.getAll().sort('Key', 'Descend').keys()).toEqual(['b'])
  })

  test('a transaction takes the branch that its comparison names', async () => {
    using client = disposable(connect())
    const key = served.prefix()
    const create = () =>
      client.etcd
        .if(key, 'Create', '==', 0)
        .then(client.etcd.put(key).value('first'))
        .else(client.etcd.get(key))
        .commit()
    expect((await create()).succeeded).toBe(true)
    expect((await create()).succeeded).toBe(false)
  })

  test("a watch receives other clients' writes", async () => {
    using client = disposable(connect())
    const prefix = served.prefix()
    const heard: string[] = []
    const watcher = await client.etcd.watch().prefix(prefix).create()
    watcher.on('put', ({ value }) => heard.push(value.toString()))
    watcher.on('delete', () => heard.push('deleted'))
    await served.client.put({ key: `${prefix}a`, value: 'one' })
    await served.client.delete({ key: `${prefix}a` })
    await expect.poll(() => heard).toEqual(['one', 'deleted'])
    await watcher.cancel()
  })

  test('a lease keeps its key while the client renews it, a lock has one holder', async () => {
    using client = disposable(connect())
    using other = disposable(connect())
    const key = served.prefix()
    const lease = client.etcd.lease(5)
    await lease.put(key).value('here')
    await new Promise((resolve) => setTimeout(resolve, 6000))
    expect(await other.etcd.get(key).string()).toBe('here')
    await lease.revoke()
    expect(await other.etcd.get(key).string()).toBeNull()
    const lock = await client.etcd.lock(`${key}lock`).acquire()
    await expect(other.etcd.lock(`${key}lock`).acquire()).rejects.toThrow('lock')
    await lock.release()
    await eventually(
      'the lock',
      async () => {
        const acquired = await other.etcd.lock(`${key}lock`).acquire()
        await acquired.release()
        return true
      },
      { everyMs: 50 },
    )
  })
})

function disposable(etcd: Etcd3): { readonly etcd: Etcd3 } & Disposable {
  return {
    etcd,
    [Symbol.dispose]() {
      etcd.close()
    },
  }
}
