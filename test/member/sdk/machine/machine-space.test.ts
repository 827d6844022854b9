// A machine runs in bounded space, whatever the limits of its members are.

import { expect, test } from 'vitest'
import { PREFIXES_BYTES_MAX } from '../../../../member/src/store/mvcc/store.ts'
import { Machine } from '../../../../member/src/sdk/machine/machine.ts'
import { encodeTrimHistoryRequest } from '../../../../member/src/wire/machines.gen.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'
import { Program } from '../program.ts'
import { startEmbedded } from '../embed/support/embedded.ts'
import { COUNTER, load, PADDING } from './machine-load.ts'

test('twice the quota passes through a machine, and other keys keep their history [nightly]', async () => {
  const limits = { quotaBackendBytes: 6 * 2 ** 20, maxRequestBytes: 100_000, maxTxnOps: 8 }
  const [member] = await startEmbedded(1, { ...limits, compactAtQuota: false })
  const { revision } = await member.kv.put('machine/own', 'old')
  await member.kv.put('machine/own', 'new')
  const definition = { ...COUNTER, initial: () => ({ count: 0, ballast: PADDING.repeat(200) }) }
  using machine = await member.machine(definition)
  await load(13_000, 500, () => machine.propose(PADDING, { timeoutMs: 60_000 }))
  expect((await member.kv.get('machine/own', { revision })).value).toBe('old')

  const filling = load(1000, 1, (n) => member.kv.put(`filler/${n % 2}`, PADDING.repeat(90)))
  await expect(filling).rejects.toMatchObject({ code: 'NO_SPACE' })
  // The machine frees space by dropping the history that it has kept for lagging programs.
  using later = await member.machine(definition)
  expect(await later.propose(PADDING)).toBe(13_001)
})

test('a program frees the commands and history that an earlier one has left behind', async () => {
  const member = new ApplyingMember({ level: 2 })
  const [first, second] = [new Program(member), new Program(member)]
  const machine = await Machine.open(first.rpc, first.cluster.kv, COUNTER, { snapshotEvery: 5 })
  // The first program ends between storing its snapshot and deleting the commands.
  first.intercept = async (_method, send) => {
    const reply = await send()
    if (member.store.get(Buffer.from(`machine/${COUNTER.name}/v2/head`))) first.rpc.close()
    return reply
  }
  for (let i = 0; i < 5; i++) await machine.propose('')
  await first.pass(100)
  const prefix = `machine/${COUNTER.name}/v2/log/`
  const count = async () => (await Array.fromAsync(second.cluster.kv.list({ prefix }))).length
  expect(await count()).toBe(5)
  const methods: string[] = []
  second.intercept = (method, send) => (methods.push(method), send())
  using later = await second.cluster.machine(COUNTER)
  for (let i = 0; i < 2; i++) await later.propose('')
  expect([await count(), methods.filter((method) => method === 'TrimHistory').length]).toEqual([
    3, 1,
  ])
})

test.each([
  [undefined, 'machine/'],
  ['shop', 'machine/shop-'],
])(
  'user %s can create any number of machines, whose prefixes merge into %s',
  async (user, merged) => {
    const member = new ApplyingMember({ level: 2 })
    if (user !== undefined) {
      for (const name of ['root', user]) {
        member.changeUsers(
          { action: 'addUser', user: name, passwordHash: new Uint8Array(0), hasNoPassword: true },
          { action: 'addRole', role: name },
          { action: 'grantRole', user: name, role: name },
        )
      }
      const range = { key: Buffer.from('machine/shop-'), rangeEnd: Buffer.from('machine/shop.') }
      member.changeUsers(
        { action: 'grantPermission', role: user, permission: { type: 'readWrite', ...range } },
        { action: 'enable' },
      )
    }
    const trim = async (name: string) => {
      const request = encodeTrimHistoryRequest({ name })
      return (await member.request('/raftbase.Machines/TrimHistory', request, user)).ending
    }
    const counts: number[] = []
    for (let i = 0; i < 20; i++) {
      expect(await trim(`shop-${i}`.padEnd(PREFIXES_BYTES_MAX / 16, '.'))).toBe('0')
      counts.push(member.store.trimmed.prefixes.length)
    }
    expect(counts.slice(0, 5)).toEqual([1, 2, 3, 1, 1])
    expect(member.store.trimmed.prefixes.map((one) => Buffer.from(one).toString())).toEqual([
      merged,
    ])
    expect(await trim('bank')).toMatch(user === undefined ? /^0$/ : /permission denied/)
  },
)
