// A call to a lagging member waits until the member has caught up, and is then authorized.

import { createSecretKey } from 'node:crypto'
import { expect, test } from 'vitest'
import { AuthStore } from '../../../../member/src/store/auth/auth-store.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { interceptAuth } from '../../../../member/src/server/etcd-api/auth-interceptor.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { Jwt } from '../../../../member/src/server/login/jwt.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { LoginOptions } from '../../../../member/src/store/node/auth-node.ts'
import { Access } from '../../../../member/src/store/node/auth/access.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'

const BUDGET_BYTES = 10_000

function scene({ hasJwt = false } = {}) {
  const clock = new ManualTimers()
  const jwt = new Jwt({ method: 'HS256', ttlMs: 10_000, key: createSecretKey(Buffer.of(1)), clock })
  const auth = new AuthStore()
  const add = (user: string): void => {
    auth.apply({ action: 'addUser', user, passwordHash: new Uint8Array(0), hasNoPassword: true })
    auth.apply({ action: 'grantRole', user, role: 'root' })
  }
  add('root')
  auth.apply({ action: 'enable' })
  const read = { ...Promise.withResolvers<void>(), count: 0 }
  const confirm = (): Promise<void> => {
    read.count++
    return read.promise
  }
  const access = new Access({
    stateMachine: () => ({ auth, store: new Store(), level: 0, appliedIndex: 0 }),
    requests: { confirm, propose: () => Promise.reject(new Error('nothing is proposed')) },
    hasLeader: () => true,
    clock,
    logins: hasJwt ? ({ signedTokens: jwt } as unknown as LoginOptions) : undefined,
    start: { index: 0, term: 0 },
  })
  const budget = new ByteBudget(BUDGET_BYTES)
  const heard: string[] = []
  const handler = {
    needsMessage: false,
    message: (bytes: Uint8Array) => void heard.push(`${bytes.length} bytes`),
    halfClosed: () => void heard.push('half closed'),
    ready() {},
    closed: () => void heard.push('closed'),
  }
  const end: Call['end'] = ({ message }) => void heard.push(message)
  const onFailure = (error: unknown): void => void heard.push(String(error))
  const arrive = (credential: string, path = '/etcdserverpb.Maintenance/Hash') => {
    const call = {
      path,
      commonName: credential,
      header: () => (hasJwt ? credential : undefined),
      send: () => true,
      end,
    }
    return interceptAuth(call, { member: { access }, budget, serve: () => handler, onFailure })
  }
  const logIn = async () => (await jwt.sign({ user: 'root', revision: auth.revision }))!
  return { clock, logIn, add, read, budget, heard, arrive, caughtUp: () => access.catchUp() }
}

test('a user added on another member is served, including the messages that arrived during the wait', async () => {
  const { add, read, heard, arrive, caughtUp } = scene()
  const call = arrive('new')
  for (const length of [1, 2]) call.message(new Uint8Array(length))
  call.halfClosed()
  add('new')
  expect(heard).toEqual([])
  read.resolve()
  await caughtUp()
  expect(heard).toEqual(['1 bytes', '2 bytes', 'half closed'])
})

test('unknown users share one read, and are refused even if it fails', async () => {
  const { read, heard, arrive, caughtUp } = scene()
  for (let count = 0; count < 100; count++) arrive('stranger').message(new Uint8Array(1))
  read.reject(new Error('no majority'))
  await caughtUp()
  expect([read.count, heard.length]).toEqual([1, 100])
  expect(new Set(heard)).toEqual(new Set(['etcdserver: user name not found']))
})

test('a method that the table does not know needs root (X1)', async () => {
  const { read, heard, arrive, caughtUp } = scene()
  arrive('stranger', '/new.Service/Method').message(new Uint8Array(1))
  read.resolve()
  await caughtUp()
  expect(heard).toEqual(['etcdserver: user name not found'])
})

test('the messages of waiting calls are bounded, and their budget is released', () => {
  const { budget, heard, arrive } = scene()
  const [gone, greedy] = [arrive('stranger'), arrive('stranger')]
  gone.message(new Uint8Array(5000))
  greedy.message(new Uint8Array(5000))
  gone.closed()
  expect(heard).toEqual(['etcdserver: too many requests'])
  expect(budget.requestBytes).toBe(0)
})

test('the bound also holds for a call that waits alone', () => {
  const { heard, arrive } = scene()
  const call = arrive('stranger')
  for (let count = 0; count < 10; count++) call.message(new Uint8Array(5000))
  expect(heard).toEqual(['etcdserver: too many requests'])
})

test('calls wait in order for a new JWT, later ones do not wait, and the cached token expires', async () => {
  const { clock, logIn, read, heard, arrive, caughtUp } = scene({ hasJwt: true })
  const token = await logIn()
  for (const length of [1, 2]) arrive(token).message(new Uint8Array(length))
  await eventually('both calls are served', () => heard.length === 2)
  clock.advance(9999)
  arrive(`Bearer ${token}`).message(new Uint8Array(3))
  expect([read.count, heard.splice(0)]).toEqual([0, ['1 bytes', '2 bytes', '3 bytes']])
  clock.advance(1)
  arrive(token).message(new Uint8Array(4))
  read.resolve()
  await caughtUp()
  expect(heard).toEqual(['etcdserver: invalid auth token'])
})

test('the queue of unverified JWTs has a bound, and empties', async () => {
  const { logIn, read, heard, arrive } = scene({ hasJwt: true })
  read.resolve()
  for (let count = 0; count < 1001; count++) arrive(`forged-${count}`)
  await eventually('all are refused', () => heard.length === 1001)
  expect(heard.splice(0).filter((one) => !one.endsWith('invalid auth token'))).toEqual([
    'etcdserver: too many requests',
  ])
  arrive(await logIn()).message(new Uint8Array(1))
  expect(await eventually('the call is served', () => heard[0])).toBe('1 bytes')
})
