// A joining member replays the cluster's past, and serves clients nothing from that time (X1, X11).

import { expect, test } from 'vitest'
import type { RequestBody } from '../../../../../member/src/store/apply/request.ts'
import { digestOf } from '../../../../../member/src/store/node/auth/simple-tokens.ts'
import { MemberHost } from '../../../../../member/src/store/node/host.ts'
import { loginIndex } from '../../../../../member/src/store/node/requests/outcomes.ts'
import { type Host, MemberCluster, put, watch } from '../../../../support/member-cluster.ts'

const CALL = { timeoutMs: 5000 }
const LETTERS = 'abcdefghijklmnop'
const TURN_ON: readonly RequestBody[] = (
  [
    { action: 'addUser', user: 'root', passwordHash: new Uint8Array(0), hasNoPassword: true },
    { action: 'grantRole', user: 'root', role: 'root' },
    { action: 'enable' },
  ] as const
).map((change) => ({ type: 'auth', change }))

async function outcomeOf<T>(cluster: MemberCluster, request: Promise<T>): Promise<T> {
  const watched = watch(request)
  await cluster.until('an answer', () => watched.outcome !== 'pending')
  return request
}

/**
 * Returns an initial member with a key and with authentication on, and a member that waits to be
 * added.
 */
async function scene() {
  const cluster = new MemberCluster({ count: 2, settings: { raisesNewCluster: true } })
  const [first, second] = cluster.hosts as [Host, Host]
  const initialMember = await cluster.start(first, {}, [
    { name: 'n1', peerUrls: ['http://n1:2380'] },
  ])
  await cluster.until('the newest level', () => initialMember.stateMachine.level > 0)
  await outcomeOf(cluster, put(first, 'secret').ended)
  for (const request of TURN_ON) {
    await outcomeOf(
      cluster,
      initialMember.requests.propose(request, CALL, () => {}),
    )
  }
  const newcomer = await cluster.start(second, {}, [])
  const logIn = async (): Promise<string> => {
    const login = { type: 'login', digest: digestOf(LETTERS), ttlSeconds: 300 } as const
    const caller = { user: 'root', revision: initialMember.access.revision }
    const index = initialMember.requests.propose(login, { ...CALL, caller }, loginIndex)
    return `${LETTERS}.${await outcomeOf(cluster, index)}`
  }
  const add = (): Promise<unknown> => {
    const learner = { id: second.id, name: 'n2', peerUrls: ['http://n2:2380'] }
    return outcomeOf(
      cluster,
      initialMember.membership.change({ type: 'addLearner', ...learner }, CALL),
    )
  }
  return { cluster, newcomer, logIn, add }
}

test('a joining member serves clients only once it has applied the entry that added it', async () => {
  const { cluster, newcomer, add } = await scene()
  const { time } = cluster
  const options = { name: 'n2', version: '1', electionMs: 1000, clock: time, timers: time }
  const host = new MemberHost(options)
  host.attach(newcomer)
  host.complete()
  expect(host.serving).toBeUndefined()
  await add()
  const served = await cluster.until('that it serves', () => host.serving)
  expect([served.access.isEnabled, served.status().keyCount]).toEqual([true, 1])
})

test('a joining member accepts a token from before it was added', async () => {
  const { cluster, newcomer, logIn, add } = await scene()
  const before = await logIn()
  await add()
  await cluster.until('that it has joined', () => !newcomer.access.isNewcomer)
  const after = await logIn()
  await cluster.pass(300)
  expect(newcomer.access.identify({ token: before })).toMatchObject({ user: 'root' })
  expect(newcomer.access.identify({ token: after })).toMatchObject({ user: 'root' })
})
