// Tests alarms. They are raised manually or by the quota, apply on every member, survive restarts,
// and are disarmed manually.

import { expect, test } from 'vitest'
import { AlarmRequestAlarmAction, AlarmType } from '../../../member/src/wire/maintenance.gen.ts'
import { alarms, defragment, memberStatus } from './support/administration-client.ts'
import { onCluster } from './support/clusters.ts'
import { type EtcdClient, refusalOf } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { get, nested, put, remove } from './support/operations.ts'

const { ACTIVATE, DEACTIVATE } = AlarmRequestAlarmAction
const FULL = { memberID: 7n, alarm: AlarmType.NOSPACE }
const DAMAGED = { memberID: 2n ** 64n - 1n, alarm: AlarmType.CORRUPT }
const NO_SPACE = '8 etcdserver: mvcc: database space exceeded'
const CORRUPT = '15 etcdserver: corrupt cluster'
/** The long election timeout keeps a busy machine from causing an election. */
const FLAGS = ['--quota-backend-bytes=4194304', '--election-timeout=2000']

async function disarm(client: EtcdClient): Promise<void> {
  for (const one of await alarms(client)) await alarms(client, { action: DEACTIVATE, ...one })
}

onCluster(
  { raftbase: [...FLAGS, '--sticky-alarms', '--compact-at-quota=false'], etcd: FLAGS },
  (running) => {
    const clients = async (): Promise<[EtcdClient, EtcdClient]> => {
      const { leader, followers } = await running.settled()
      await disarm(running.client(leader))
      return [running.client(leader), running.client(followers[0]!)]
    }

    test('an alarm is raised once, listed by its type regardless of the ID, and disarmed once', async () => {
      const [one, other] = await clients()
      expect(await alarms(one, { action: ACTIVATE, memberID: 7n })).toEqual([])
      expect(await alarms(one, { action: ACTIVATE, ...FULL })).toEqual([FULL])
      expect(await alarms(other, { action: ACTIVATE, ...FULL })).toEqual([FULL])
      expect(await alarms(other, { memberID: 9n })).toEqual([FULL])
      expect(await alarms(other, { alarm: AlarmType.NOSPACE })).toEqual([FULL])
      expect(await alarms(other, { alarm: AlarmType.CORRUPT })).toEqual([])
      expect((await memberStatus(other)).errors.join()).toMatch(/^memberID:7 +alarm:NOSPACE ?$/)
      expect(await alarms(one, { action: DEACTIVATE, ...FULL, memberID: 8n })).toEqual([])
      expect(await alarms(one, { action: DEACTIVATE, ...FULL })).toEqual([FULL])
      expect(await alarms(other, { action: DEACTIVATE, ...FULL })).toEqual([])
    })

    test('with NOSPACE every member refuses requests that use space, and serves all others', async () => {
      const [one, other] = await clients()
      const { ID } = await one.grant({ TTL: 600n })
      const { revision } = (await one.put({ key: 'a' })).header!
      await alarms(one, { action: ACTIVATE, ...FULL })
      expect(await refusalOf(other.put({ key: 'b' }))).toBe(NO_SPACE)
      expect(await refusalOf(other.grant({ TTL: 60n }))).toBe(NO_SPACE)
      const hidden = { failure: [nested({ success: [put({ key: 'b' })] })] }
      expect(await refusalOf(other.txn(hidden))).toBe(NO_SPACE)
      await other.txn({ success: [get({ key: 'a' }), remove({ key: 'b' })] })
      expect(await other.delete({ key: 'a' })).toMatchObject({ deleted: 1 })
      await other.revoke(ID)
      await other.compact(revision)
      await defragment(other)
      await disarm(one)
      expect(await refusalOf(other.put({ key: 'b' }))).toBe('accepted')
    })

    test('with CORRUPT nothing changes and no member is ready, and an expired lease is revoked afterwards', async () => {
      const [one, other] = await clients()
      const { ID } = await one.grant({ TTL: 600n })
      const short = await one.grant({ TTL: 2n })
      await alarms(one, { action: ACTIVATE, ...DAMAGED })
      const calls = [
        other.put({ key: 'a' }),
        other.delete({ key: 'a' }),
        other.txn({ success: [remove({ key: 'a' })] }),
        other.compact(1),
        other.grant({ TTL: 60n }),
        other.revoke(ID),
      ]
      expect(await Promise.all(calls.map(refusalOf))).toEqual(calls.map(() => CORRUPT))
      for (const member of running.cluster.members) {
        expect(await alarms(running.client(member))).toEqual([DAMAGED])
        const url = `http://127.0.0.1:${member.clientPort}`
        expect((await ask(`${url}/readyz`)).body).toContain(
          '[-]data_corruption failed: alarm activated: CORRUPT',
        )
        expect((await ask(`${url}/health`)).body).toContain('ALARM CORRUPT')
        expect((await ask(`${url}/livez`)).status).toBe(200)
      }
      await expect.poll(async () => (await one.timeToLive(short.ID)).TTL).toBeLessThan(1)
      await disarm(one)
      await expect.poll(() => one.leases()).not.toContain(short.ID)
      expect(await one.leases()).toContain(ID)
    })

    test('a full quota raises an alarm that survives freed space and restarts until it is disarmed', async () => {
      const [one, other] = await clients()
      const value = new Uint8Array(200_000)
      await expect.poll(() => refusalOf(one.put({ key: 'a', value }))).toBe(NO_SPACE)
      await expect.poll(() => alarms(other)).not.toEqual([])
      await one.compact((await one.delete({ key: 'a' })).header!.revision, true)
      const { members } = running.cluster
      for (const member of members) {
        const client = running.client(member)
        const sizeAfterDefragment = async (): Promise<number> => {
          await defragment(client)
          return (await memberStatus(client)).dbSize
        }
        await expect.poll(() => sizeAfterDefragment()).toBeLessThan(2 * 1024 * 1024)
      }
      for (const member of members) await running.cluster.kill(member, 'SIGKILL')
      const client = running.newClient((await running.settled()).leader)
      expect(await refusalOf(client.put({ key: 'b' }))).toBe(NO_SPACE)
      await disarm(client)
      expect(await refusalOf(client.put({ key: 'b', value }))).toBe('accepted')
    })
  },
)
