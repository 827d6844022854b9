// A user who is confined to a prefix gets half of each limit that clients share, while root can still
// take all that is left (docs/operate/auth.md#shared-limits).

import { PassThrough } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { Timers } from '../../../../lib/clock.ts'
import type { RequestBody } from '../../../../member/src/store/apply/request.ts'
import { type ApplyResult, LEASES_MAX } from '../../../../member/src/store/apply/state-machine.ts'
import { ANONYMOUS } from '../../../../member/src/store/auth/confined-users.ts'
import type { Account } from '../../../../member/src/net/budget/account.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { admissionLimits } from '../../../../member/src/config/limits.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { GzipScheduler, readerFor } from '../../../../member/src/net/grpc/gzip-reader.ts'
import type { Slices } from '../../../../member/src/store/mvcc/store.ts'
import { type AuthNode, OWN_WORK } from '../../../../member/src/store/node/auth-node.ts'
import { TOKENS_MAX, TokenTable } from '../../../../member/src/store/auth/token-table.ts'
import { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import {
  CostlyReads,
  WAITING_MAX,
} from '../../../../member/src/store/node/requests/costly-reads.ts'
import type { NodeSettings } from '../../../../member/src/store/node/settings.ts'
import { encodePutRequest, newPutRequest } from '../../../../member/src/wire/kv.gen.ts'
import { encodeLeaseKeepAliveRequest } from '../../../../member/src/wire/lease.gen.ts'
import { encodeWatchRequest, newWatchCreateRequest } from '../../../../member/src/wire/watch.gen.ts'
import { eventually } from '../../../support/eventually.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { MemberCluster, watch } from '../../../support/member-cluster.ts'
import { ApplyingMember } from '../../server/etcd-api/applying-member.ts'
import { listen, RawClient, testApp } from '../../server/rest/support.ts'
import { CONFINED_USERS, contend, type Take, takeAll } from './confined-users.ts'

const MIB = 1024 * 1024
const PUT = '/etcdserverpb.KV/Put'
const WATCH = '/etcdserverpb.Watch/Watch'
const ONE_PLACE = { ...admissionLimits(1000), runningMin: 1, runningMax: 1, runningStart: 1 }

function memberWithUsers(options: ConstructorParameters<typeof ApplyingMember>[0] = {}) {
  const member = new ApplyingMember(options)
  member.changeUsers(...CONFINED_USERS)
  return member
}

/** The only running slot is taken, so every request waits. */
function busyAdmission(waitingMax: number) {
  const timers = new ManualTimers()
  const limits = { ...ONE_PLACE, waitingMax }
  const admission = new Admission({ limits, clock: timers, timers, read: async () => {} })
  admission.maybeEnter()
  return { admission, timers }
}

function putBy(member: ApplyingMember, user: string, valueBytes = 0) {
  const client = member.open(PUT, { user })
  const request = newPutRequest({ key: Buffer.from(user), value: new Uint8Array(valueBytes) })
  client.handler.message(encodePutRequest(request))
  return client
}

describe("etcd's API", () => {
  test('a user gets half of the watchers on any number of streams, and again after closing them', async () => {
    const member = memberWithUsers({ budget: new ByteBudget(MIB) })
    const opened: { closed(): void }[] = []
    const take: Take = (user) => {
      const { handler, messages, ending } = member.open(WATCH, { user })
      const value = newWatchCreateRequest({ key: Buffer.from(user) })
      handler.message(encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }))
      opened.push(handler)
      return ending === undefined && !Buffer.concat(messages).includes('too many requests')
    }
    const taken = await contend(take)
    expect(taken).toEqual({ hog: 127, other: 1, root: 126 })
    for (const handler of opened.splice(0)) handler.closed()
    expect(await contend(take)).toEqual(taken)
  })

  test('watch streams without a login count as one user', async () => {
    const member = memberWithUsers({ budget: new ByteBudget(MIB) })
    const anonymous = Array.from({ length: 600 }, () => member.open(WATCH))
    await member.access.catchUp()
    await setImmediate()
    expect(anonymous.filter(({ ending }) => ending === undefined)).toHaveLength(256)
    expect(member.open(WATCH, { user: 'other' }).ending).toBeUndefined()
  })

  test("streams without a login leave capacity for a new connection's first calls, such as a login", () => {
    const budget = new ByteBudget(MIB)
    const open = (account: Account) =>
      budget.maybeAddCall(1024, account) && budget.maybeAssignCall(1024, ANONYMOUS, account)
    const flooding = budget.accountOf(new PassThrough())
    expect(Array.from({ length: 600 }, () => open(flooding))).toContain(false)
    expect(open(budget.accountOf(new PassThrough()))).toBe(true)
  })

  test('a user gets half of the calls that wait for a lock or an election', async () => {
    const member = memberWithUsers()
    const take: Take = (user) => member.open('/v3lockpb.Lock/Lock', { user }).ending === undefined
    expect(await contend(take)).toEqual({ hog: 5000, other: 1, root: 4999 })
  })

  test('a user gets half of the lease renewals that wait for the leader', async () => {
    const member = memberWithUsers()
    member.leases.freeQuestions = 100
    member.leases.enter = () => {
      member.leases.freeQuestions--
    }
    const take: Take = (user) => {
      const client = member.open('/etcdserverpb.Lease/LeaseKeepAlive', { user })
      client.handler.message(encodeLeaseKeepAliveRequest({ ID: 1n }))
      return client.ending === undefined && member.leases.freeQuestions >= 0
    }
    expect(await contend(take)).toEqual({ hog: 50, other: 1, root: 49 })
  })

  test('a user gets half of the request queue', async () => {
    const member = memberWithUsers(busyAdmission(100))
    const take: Take = (user) => putBy(member, user).ending === undefined
    expect(await contend(take)).toEqual({ hog: 50, other: 1, root: 49 })
  })

  test("a request does not wait behind another user's flood, nor is it refused for that", () => {
    const { admission, timers } = busyAdmission(100)
    const member = memberWithUsers({ admission })
    for (let round = 0; round < 30; round++) {
      putBy(member, 'hog')
      timers.advance(50)
    }
    const flood = Array.from({ length: 20 }, () => putBy(member, 'hog'))
    const early = putBy(member, 'other')
    timers.advance(200)
    expect([flood[0]!.ending, early.ending]).toEqual([expect.stringMatching(/too many/), undefined])

    for (let count = 0; count < 20; count++) putBy(member, 'hog')
    const late = putBy(member, 'root')
    admission.leave()
    expect([early.ending, late.ending]).toEqual(['0', '0'])
    expect(member.store.get(Buffer.from('root'))!.modRevision).toBeLessThan(6)
  })

  test('a user gets half of the memory for waiting requests', async () => {
    const member = memberWithUsers({ ...busyAdmission(1000), budget: new ByteBudget(MIB) })
    const take: Take = (user) => putBy(member, user, 8000).ending === undefined
    expect(await contend(take)).toEqual({ hog: 49, other: 1, root: 48 })
  })

  test.each(['identity', 'gzip'])(
    'a user gets half of the memory for %s messages that never end',
    async (encoding) => {
      const budget = new ByteBudget(MIB)
      const member = memberWithUsers({ budget })
      const beginning = Buffer.concat([Buffer.of(0, 0, 0, 32, 0), Buffer.alloc(8000)])
      const take: Take = (user) => {
        const call = {
          ...callOf(user),
          header: () => undefined,
          message() {},
          halfClosed() {},
          fail() {},
        }
        member.server.accept(call)
        const reader = readerFor({ ...call, header: () => encoding }, { budget, gzip: {} as never })
        return reader.push(beginning, MIB) === undefined
      }
      expect(await contend(take)).toEqual({ hog: 47, other: 1, root: 46 })
    },
  )

  test("a user's share limits the compressed messages that wait on one call", () => {
    const budget = new ByteBudget(MIB)
    let isOpen = true
    const end = (): void => void (isOpen = false)
    const call = {
      ...callOf('hog'),
      header: () => 'gzip',
      end,
      message() {},
      halfClosed() {},
      fail() {},
    }
    const share = { user: 'hog', requestBytes: 0 }
    const reader = readerFor(
      { ...call, share },
      { budget, gzip: new GzipScheduler(new ManualTimers()) },
    )
    const message = Buffer.concat([Buffer.of(1, 0, 0, 4, 0), Buffer.alloc(1024)])
    for (let left = 1000; left > 0; left--) if (isOpen) reader.push(message, 2048)
    expect(budget.requestBytes / MIB).toBeCloseTo(1 / 8, 2)
  })

  test('a user gets half of the memory for open calls, and again after closing them', async () => {
    const budget = new ByteBudget(MIB)
    const member = memberWithUsers({ budget })
    const opened: { closed(): void }[] = []
    const take: Take = (user) => {
      let isOpen = budget.callBytes < MIB / 4
      budget.callBytes += 1024
      const end = (): void => void (isOpen = false)
      opened.push(member.server.accept({ ...callOf(user), chargedBytes: 1024, end }))
      if (!isOpen) budget.callBytes -= 1024
      return isOpen
    }
    expect(await contend(take)).toEqual({ hog: 128, other: 1, root: 127 })
    for (const handler of opened) handler.closed()
    budget.callBytes = 0
    expect(await takeAll(take, 'hog')).toBe(128)
  })
})

function callOf(user: string): Call {
  return { path: PUT, commonName: user, header: () => undefined, send: () => true, end() {} }
}

/** A user's token is its name. */
async function restWithUsers(...limits: Parameters<typeof testApp>) {
  const { access } = memberWithUsers()
  const users: Partial<AuthNode> = {
    isEnabled: true,
    admit: async ({ token }) => ({ user: token!, revision: 0 }),
    errorOf: () => undefined,
    confinedUser: (caller) => access.confinedUser(caller),
  }
  const { app, admission } = testApp(limits[0], limits[1], undefined, users as AuthNode)
  const port = await listen(app)
  const send = (user: string, line: string, rest = '\r\n'): RawClient =>
    new RawClient(port).send(`${line} HTTP/1.1\r\nHost: x\r\nAuthorization: ${user}\r\n${rest}`)
  return { admission, send }
}

describe('the REST API', () => {
  test.each(['/v1/watch', '/v1/status/stream'])(
    'a user gets half of the streams of %s',
    async (path) => {
      const { send } = await restWithUsers({ keyStreamsMax: 8, statusStreamsMax: 8 })
      const take: Take = async (user) => (await statusOf(send(user, `GET ${path}`))) === 200
      expect(await contend(take)).toEqual({ hog: 4, other: 1, root: 3 })
    },
  )

  test('a user gets half of the requests whose bodies never arrive', async () => {
    const { send } = await restWithUsers({ requestsInFlightMax: 8 })
    const headers = 'Expect: 100-continue\r\nContent-Length: 1\r\n\r\n'
    const take: Take = async (user) => (await statusOf(send(user, 'PUT /v1/kv/k', headers))) === 100
    expect(await contend(take)).toEqual({ hog: 4, other: 1, root: 3 })
  })

  test('a user gets half of the request queue', async () => {
    const limits = { ...ONE_PLACE, waitingMax: 8, waitMsMax: 60_000 }
    const { send, admission } = await restWithUsers({}, limits)
    admission.maybeEnter()
    const take: Take = async (user) => {
      const { waiting } = admission
      const client = send(user, 'GET /v1/kv/k?timeout=1m')
      await eventually(() => admission.waiting > waiting || client.received !== '')
      return client.received === ''
    }
    expect(await contend(take)).toEqual({ hog: 4, other: 1, root: 3 })
  })
})

async function statusOf(client: RawClient): Promise<number> {
  return Number((await client.untilReceived(/\r\n/)).split(' ')[1])
}

function mustBeApplied({ outcome }: ApplyResult): void {
  if (outcome.type === 'refused') throw new Error(outcome.reason)
}

async function clusterWithUsers(settings: Partial<NodeSettings> = {}) {
  const cluster = await MemberCluster.started({
    count: 3,
    settings: { raisesNewCluster: true, ...settings },
  })
  await cluster.pass(100)
  const propose = (user: string, request: RequestBody, host = cluster.leader) => {
    const options = { timeoutMs: 5000, caller: user === '' ? OWN_WORK : { user, revision: 0 } }
    return watch(host.member!.requests.propose(request, options, mustBeApplied))
  }
  const isApplied = async (...given: Parameters<typeof propose>): Promise<boolean> => {
    const watched = propose(...given)
    await cluster.until('the outcome', () => watched.outcome !== 'pending')
    await cluster.pass(10)
    return watched.outcome === 'done'
  }
  for (const change of CONFINED_USERS) await isApplied('', { type: 'auth', change })
  return { cluster, propose, isApplied }
}

describe('a member', () => {
  test.each([
    ['the number of proposals', { proposalsMax: 20 }, { value: new Uint8Array(0) }],
    ['the bytes of proposals', { proposalBytesMax: 203_000 }, { value: new Uint8Array(10_000) }],
    [
      'the bytes that proposals copy',
      { proposalBytesMax: 203_000 },
      { value: new Uint8Array(0), ignoreValue: true },
    ],
  ])('limits a user to half of %s', async (_, settings, put) => {
    const { cluster, propose, isApplied } = await clusterWithUsers(settings)
    for (const user of ['hog', 'other', 'root']) {
      await isApplied(user, { type: 'put', key: Buffer.from(user), value: new Uint8Array(10_000) })
    }
    const take: Take = async (user) => {
      const watched = propose(user, { type: 'put', key: Buffer.from(user), ...put })
      await setImmediate()
      return watched.outcome === 'pending'
    }
    expect(await contend(take)).toEqual({ hog: 10, other: 1, root: 9 })
    await cluster.pass(200)
    expect(await takeAll(take, 'hog')).toBe(10)
  })

  test('limits a user to half of the leases, whichever members grant them, and again after revocations', async () => {
    const { cluster, isApplied } = await clusterWithUsers()
    for (const { member } of cluster.running) {
      const { leases } = member!.stateMachine
      Object.defineProperty(leases, 'size', { get: () => LEASES_MAX - 10 + [...leases].length })
    }
    const ids: string[] = []
    const take: Take = (user) => {
      const id = String(ids.length + 1).padStart(16, '0')
      return isApplied(
        user,
        { type: 'leaseGrant', id, ttlSeconds: 900 },
        cluster.running[ids.push(id) % 3],
      )
    }
    expect(await contend(take)).toEqual({ hog: 5, other: 1, root: 4 })
    for (const id of ids) await isApplied('root', { type: 'leaseRevoke', id })
    expect(await takeAll(take, 'hog')).toBe(5)
  })

  test("limits a user's share of machine names, even with concurrent requests to all members", async () => {
    const { cluster, propose, isApplied } = await clusterWithUsers()
    let count = 0
    const trim = (user: string, length: number): RequestBody => {
      const prefix = Buffer.from(`${`machine/${user}${count++}`.padEnd(length, 'x')}/`)
      return { type: 'trimHistory', prefix, revision: 1 }
    }
    const own = trim('hog', 20_000)
    expect(await isApplied('hog', own)).toBe(true)
    expect(await isApplied('hog', trim('hog', 600_000))).toBe(false)
    for (const host of cluster.running) {
      for (let left = 30; left > 0; left--) propose('hog', trim('hog', 20_000), host)
    }
    await cluster.pass(200)
    await takeAll((user) => isApplied(user, trim(user, 20_000)), 'hog')
    expect(cluster.leader.member!.stateMachine.store.trimmed.bytes / MIB).toBeCloseTo(0.45, 1)
    expect(await isApplied('hog', own)).toBe(true)
    expect(await isApplied('other', trim('other', 20_000))).toBe(true)
    expect(await isApplied('root', trim('root', 400_000))).toBe(true)
  })
})

test('a user gets half of the queue and of the running slots for expensive reads', async () => {
  const turns: (() => void)[] = []
  const timers = { endOfTurn: (turn: () => void) => void turns.push(turn) } as Timers
  const reads = new CostlyReads({ clock: new ManualTimers(), timers, requestTimeoutMs: 1000 })
  const begun: string[] = []
  function* endless(user: string): Slices<void> {
    begun.push(user)
    for (;;) yield
  }
  const take: Take = (user) => {
    let isTaken = true
    const confinedUser = user === 'root' ? undefined : user
    reads.add(endless(user), { confinedUser, isAborted: false, failed: () => (isTaken = false) })
    return isTaken
  }
  expect(await takeAll(take, 'hog')).toBe(WAITING_MAX / 2)
  turns.shift()!()
  expect([await take('other'), await takeAll(take, 'root')]).toEqual([true, WAITING_MAX / 2 + 1])
  turns.shift()!()
  expect(begun).toEqual(['hog', 'hog', 'other', 'root'])
})

test("a flood of logins evicts the user's own tokens", () => {
  const tokens = new TokenTable()
  for (let index = 1; index <= TOKENS_MAX + 1; index++) {
    const caller = { user: index === 1 ? 'other' : 'hog', revision: 1 }
    tokens.put({ index, digest: '', ttlSeconds: 300, caller })
  }
  const users = [1, 2, 3].map((index) => tokens.get(index)?.caller.user)
  expect(users).toEqual(['other', undefined, 'hog'])
})
