// Tests the list of instances over time: registration, crashes, outages and cleanup.

import type { NetworkInterfaceInfo } from 'node:os'
import { expect, onTestFinished, test, vi } from 'vitest'
import { status } from '../../../member/src/net/grpc/status.ts'
import { connect } from '../../../member/src/sdk/connect.ts'
import { defaultAddress } from '../../../member/src/sdk/instances/default-address.ts'
import { LOST, outcomeOf, Program } from './program.ts'

const DENIED = { status: status('permissionDenied', 'etcdserver: permission denied') }

async function namesIn({ cluster }: Program): Promise<string[]> {
  return (await cluster.instances()).map(({ name }) => name)
}

test('a program writes nothing until it registers, and leaves nothing when it closes', async () => {
  const one = new Program()
  const { member } = one
  const two = new Program(member)
  const { revision } = member.store
  expect(await one.cluster.instances()).toEqual([])
  expect([member.store.revision, member.leases.list()]).toEqual([revision, []])

  const { id } = await one.cluster.register({ name: 'one', address: 'a:1', data: { zone: 'x' } })
  two.cluster.registration.start({ name: 'two' })
  expect(await two.cluster.instances()).toMatchObject([
    { id, name: 'one', kind: 'client', address: 'a:1', data: { zone: 'x' }, isSelf: false },
    { name: 'two', address: undefined, data: undefined, isSelf: true },
  ])
  expect((await two.cluster.kv.get(`instance/${id}`)).value).toBe(
    `{"id":"${id}","name":"one","kind":"client","startedAtMs":${member.timers.wallMs()},"address":"a:1","data":{"zone":"x"}}`,
  )
  await one.cluster.close()
  expect(await namesIn(two)).toEqual(['two'])
  await two.cluster.close()
  await two.pass(0)
  expect([member.leases.list(), member.timers.count]).toEqual([[], 0])
})

test('a watch yields each new list, and ignores keys that are no records', async () => {
  const one = new Program()
  const two = new Program(one.member)
  const lists = one.cluster.watchInstances()
  expect((await lists.next()).value).toEqual([])
  const { id } = await two.cluster.register({ address: 'a:1', data: 1 })
  expect((await lists.next()).value).toMatchObject([{ address: 'a:1', data: 1 }])
  const next = lists.next()
  const { value } = await one.cluster.kv.get(`instance/${id}`)
  await one.cluster.kv.put('instance/own', 'text')
  await one.cluster.kv.put('instance/copy', value!.replace(id, 'copy'))
  await two.cluster.register({ data: 2 })
  expect((await next).value).toMatchObject([{ id, address: 'a:1', data: 2 }])
  await two.cluster.close()
  expect((await lists.next()).value).toEqual([])
  await lists.return()
  await one.pass(0)
  expect([one.member.watching.count, one.member.timers.count]).toEqual([0, 0])
})

test('an instance comes back with its ID after an outage, a revoked lease or a deleted record', async () => {
  const program = new Program()
  const { cluster, member } = program
  const self = await cluster.register({ ttlSeconds: 3 })
  const [first] = member.leases.list()
  program.intercept = async () => LOST
  await program.pass(30_000)
  program.intercept = (_method, send) => send()
  await program.pass(2000)
  expect(await cluster.instances()).toEqual([self])
  expect(member.leases.list()).toHaveLength(1)
  expect(member.leases.list()).not.toContain(first)

  member.apply({ type: 'leaseRevoke', id: member.leases.list()[0]! })
  await program.pass(2000)
  expect(await cluster.instances()).toEqual([self])

  await cluster.kv.delete({ prefix: 'instance/' })
  await program.pass(3000)
  expect(await cluster.instances()).toEqual([self])
})

test('a refused call rejects and stops, and a refused option warns once and keeps trying', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  onTestFinished(() => warn.mockRestore())
  const program = new Program()
  const { cluster, member } = program
  program.intercept = async (method, send) => (method === 'Put' ? DENIED : send())
  const outcome = outcomeOf(cluster.register())
  await program.pass(100)
  expect(outcome).toEqual({ error: 'PERMISSION_DENIED' })
  expect([member.leases.list(), member.timers.count]).toEqual([[], 0])

  cluster.registration.start({ name: 'late' })
  await program.pass(20_000)
  expect(warn.mock.calls).toMatchObject([
    [/prefix instance\//, { code: 'RAFTBASE_NOT_REGISTERED' }],
  ])
  program.intercept = (_method, send) => send()
  await program.pass(5000)
  expect(await namesIn(program)).toEqual(['late'])
})

test('bad options are refused before anything is sent', async () => {
  const { cluster } = new Program()
  const endpoints = 'http://127.0.0.1:1'
  expect(() => connect({ endpoints, instance: { adress: 'a' } as never })).toThrow(/mean address/)
  await expect(cluster.register({ data: 'x'.repeat(9000) })).rejects.toThrow(/at most 8192 bytes/)
  await expect(cluster.register({ data: { a: new Map() } })).rejects.toThrow(/data.a is/)
  expect(await cluster.instances()).toEqual([])
  await cluster.register()
  await expect(cluster.register({ ttlSeconds: 3 })).rejects.toThrow(/registered with 10/)
})

function infoOf(address: string): NetworkInterfaceInfo {
  return { address, family: address.includes(':') ? 'IPv6' : 'IPv4' } as NetworkInterfaceInfo
}

const DEV = { RAFTCLUSTER_MEMBER_ARGS: '[]', PORT: '3000' }
const POD = { RAFTCLUSTER_CLIENT: '{}', PORT: '3000', POD_NAME: 'a' }

test.each([
  [{ PORT: '3000' }, ['10.0.0.7'], undefined],
  [{ ...POD, PORT: undefined }, ['10.0.0.7'], undefined],
  [DEV, ['10.0.0.7'], 'http://127.0.0.1:3000'],
  [POD, ['fd00::7', '10.0.0.7'], 'http://10.0.0.7:3000'],
  [POD, ['fe80::1', 'fd00::7'], 'http://[fd00::7]:3000'],
])('with %j and the IPs %j, the default address is %s', (environment, ips, expected) => {
  const interfaces = () => ({ net1: [infoOf('192.168.0.1')], eth0: ips.map(infoOf) })
  expect(defaultAddress(environment, interfaces)).toBe(expected)
})
