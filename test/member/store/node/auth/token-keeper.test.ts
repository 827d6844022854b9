// How long a login lasts in a cluster whose members restart, join and lose their majority (X11).

import { expect, test } from 'vitest'
import type { RequestBody } from '../../../../../member/src/store/apply/request.ts'
import { OWN_WORK, USER } from '../../../../../member/src/store/node/auth-node.ts'
import { digestOf } from '../../../../../member/src/store/node/auth/simple-tokens.ts'
import { loginIndex } from '../../../../../member/src/store/node/requests/outcomes.ts'
import { Keys } from '../../../../../member/src/store/node/requests/keys.ts'
import { type Host, MemberCluster, watch } from '../../../../support/member-cluster.ts'

const LETTERS = 'abcdefghijklmnop'
const TTL_MS = 10_000
const PASSWORD = { passwordHash: Buffer.from('hash'), hasNoPassword: false }

async function scene(level = 5) {
  const cluster = await MemberCluster.started({ count: 3 })
  const done = async <T>(request: Promise<T>): Promise<T> => {
    const watched = watch(request)
    await cluster.until('an answer', () => watched.outcome !== 'pending')
    await cluster.pass(200)
    return request
  }
  const propose = (request: RequestBody) => {
    const call = { timeoutMs: 5000, caller: OWN_WORK }
    return done(cluster.leader.member!.requests.propose(request, call, () => {}))
  }
  const finalize = (to: number) => propose({ type: 'finalize', level: to, epoch: undefined })
  await cluster.until('all levels', () => cluster.leader.member!.stateMachine.commonLevel >= 5)
  await finalize(level)
  await propose({ type: 'auth', change: { action: 'addUser', user: 'root', ...PASSWORD } })
  await propose({ type: 'auth', change: { action: 'grantRole', user: 'root', role: 'root' } })
  await propose({ type: 'auth', change: { action: 'enable' } })
  const logIn = async (ttlSeconds = TTL_MS / 1000): Promise<string> => {
    const { requests, access } = cluster.leader.member!
    const login = { type: 'login', digest: digestOf(LETTERS), ttlSeconds } as const
    const call = { timeoutMs: 5000, caller: { user: 'root', revision: access.revision } }
    return `${LETTERS}.${await done(requests.propose(login, call, loginIndex))}`
  }
  const restart = async (hosts: readonly Host[], downMs = 0): Promise<void> => {
    for (const host of hosts) cluster.kill(host)
    await cluster.pass(downMs)
    for (const host of hosts) await cluster.start(host)
    await cluster.agreedLeader()
  }
  const everywhere = (token: string) => cluster.hosts.map((host) => use(host, token))
  return { cluster, propose, finalize, logIn, restart, everywhere }
}

function use({ member }: Host, token: string): string {
  const found = member!.access.identify({ token })
  return typeof found === 'string' ? found : found.user
}

const VALID = ['root', 'root', 'root']
const INVALID = ['invalidToken', 'invalidToken', 'invalidToken']

test('use at one member keeps a token valid at all for few entries, and an unused token ends', async () => {
  const { cluster, logIn, everywhere } = await scene()
  const [used, idle] = [await logIn(), await logIn()]
  const [follower, state] = [cluster.followers[0]!, cluster.leader.member!.stateMachine]
  const before = state.appliedIndex
  for (let ms = 0; ms < 2 * TTL_MS; ms += 10) {
    use(follower, used)
    await cluster.pass(10)
  }
  expect(state.appliedIndex - before).toBeLessThanOrEqual(21)
  expect(everywhere(idle)).toEqual(INVALID)
  await cluster.pass(TTL_MS - 100)
  expect(everywhere(used)).toEqual(VALID)
  expect(everywhere(used.toUpperCase())).toEqual(INVALID)
  await cluster.pass(1.2 * TTL_MS + 2500)
  expect([everywhere(used), state.auth.tokens.size]).toEqual([INVALID, 0])
})

test('a member reports all tokens in steady use together, once in a tenth of their TTL', async () => {
  const { cluster, logIn } = await scene()
  const tokens: string[] = []
  const useAll = async (seconds: number): Promise<void> => {
    for (let ms = 0; ms < seconds * 1000; ms += 500) {
      for (const token of tokens) use(cluster.leader, token)
      await cluster.pass(500)
    }
  }
  while (tokens.length < 5) {
    tokens.push(await logIn(300))
    await useAll(2)
  }
  const state = cluster.leader.member!.stateMachine
  const before = state.appliedIndex
  await useAll(60)
  expect(state.appliedIndex - before).toBe(2)
})

test('a token outlasts a long stop of all members, and an expired one does not come back', async () => {
  const { cluster, logIn, restart, everywhere } = await scene()
  const expired = await logIn()
  await cluster.pass(1.2 * TTL_MS + 1500)
  const token = await logIn()
  await restart(cluster.hosts, 2 * TTL_MS)
  await cluster.pass(2000)
  expect([everywhere(token), everywhere(expired)]).toEqual([VALID, INVALID])
})

test('the time without a majority does not count', async () => {
  const { cluster, logIn, everywhere } = await scene()
  const token = await logIn()
  const [survivor, [behind, other]] = [cluster.leader, cluster.followers as [Host, Host]]
  cluster.kill(behind)
  // Only the survivor has this entry, so it leads again.
  await logIn()
  cluster.kill(other)
  await cluster.pass(2 * TTL_MS)
  await cluster.start(behind)
  expect(await cluster.agreedLeader()).toBe(survivor)
  await cluster.start(other)
  await cluster.pass(2000)
  expect(everywhere(token)).toEqual(VALID)
})

test('the time in which a leader commits nothing does not count', async () => {
  const { cluster, logIn, everywhere } = await scene()
  const token = await logIn()
  const { leader } = cluster
  let isStalled = true
  cluster.network.lose(({ type }) => isStalled && type === 'MsgApp')
  watch(leader.member!.compact({ revision: 1 }, { timeoutMs: 1000, caller: OWN_WORK }))
  await cluster.pass(2 * TTL_MS)
  expect(cluster.leader).toBe(leader)
  isStalled = false
  await cluster.pass(2000)
  expect(everywhere(token)).toEqual(VALID)
})

test('a new leader does not prolong an unused token', async () => {
  const { cluster, logIn, restart, everywhere } = await scene()
  const token = await logIn()
  await cluster.pass(TTL_MS)
  await restart([cluster.leader], 3000)
  await cluster.pass(0.2 * TTL_MS + 2000)
  expect(everywhere(token)).toEqual(INVALID)
})

test('an open watch keeps its token valid', async () => {
  const { cluster, logIn, everywhere } = await scene()
  const token = await logIn()
  const member = cluster.followers[0]!.member!
  const caller = await member.access.admit({ token }, USER)
  const listener = { changed: () => true, compacted() {}, ended() {} }
  const open = new Keys(() => member).watch({ prefix: Buffer.from('a'), caller }, listener)
  await cluster.pass(1.5 * TTL_MS)
  expect(everywhere(token)).toEqual(VALID)
  open.close()
  await cluster.pass(1.5 * TTL_MS)
  expect(everywhere(token)).toEqual(INVALID)
})

test('a member that lacks a login and cannot catch up does not call its token invalid', async () => {
  const { cluster, logIn } = await scene()
  const [behind, other] = cluster.followers as [Host, Host]
  cluster.kill(behind)
  const token = await logIn()
  cluster.kill(cluster.leader)
  cluster.kill(other)
  const { access } = await cluster.start(behind)
  const tries = [token, `${LETTERS}.1`].map((one) => watch(access.admit({ token: one }, USER)))
  await cluster.pass(5000)
  expect(tries.map(({ outcome }) => outcome)).toEqual(['NO_LEADER', 'UNAUTHENTICATED'])
  await cluster.start(other)
  await cluster.agreedLeader()
  expect(await access.admit({ token }, USER)).toMatchObject({ user: 'root' })
})

test('below level 5 a restart keeps recent logins, and finalizing replicates those that any member knows', async () => {
  const { cluster, finalize, logIn, restart, everywhere } = await scene(4)
  const [used, idle] = [await logIn(), await logIn()]
  const [knowing, restarted] = cluster.followers as [Host, Host]
  for (const _ of [1, 2]) {
    await cluster.pass(0.6 * TTL_MS)
    use(knowing, used)
  }
  const recent = await logIn()
  await restart([restarted])
  expect([used, recent].map((token) => use(restarted, token))).toEqual(['invalidToken', 'root'])
  expect(knowing.member!.stateMachine.auth.tokens.size).toBe(0)
  await finalize(5)
  await cluster.pass(500)
  await restart(cluster.hosts, TTL_MS)
  expect([used, recent, idle].map(everywhere)).toEqual([VALID, VALID, INVALID])
})
