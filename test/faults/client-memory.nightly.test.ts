// A member with default settings and a nearly full store, under a real memory limit of 256 MiB,
// survives clients that never read and answers that are as large as its store.

import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import { expect, onTestFinished, test, vi } from 'vitest'
import * as auth from '../../member/src/wire/auth.gen.ts'
import {
  etcdClient,
  expectBoundedPeak,
  expectMixWithinBudget,
  putLargeValues,
  type Target,
  times,
  VALUE,
} from '../member/budget/mixed-clients.ts'
import { eventually } from '../support/eventually.ts'
import { ProcessCluster } from '../support/process-cluster.ts'
import { ca, certificateFlags } from '../support/secure-member.ts'
import { ROOT_LOGIN, UserAdmin } from '../support/user-admin.ts'
import { createMemoryCgroup } from './support/memory-cgroup.ts'

vi.setConfig({ testTimeout: 180_000 })

/** With the large values, these fill nine tenths of the default quota. */
const FILLER_COUNT = 190
const FILLER = VALUE.subarray(0, 100_000)

async function startFilled(flags: readonly string[] = []) {
  const cluster = await ProcessCluster.create(1, flags)
  const group = createMemoryCgroup(256 * 2 ** 20)
  onTestFinished(async () => {
    await cluster.destroy()
    group.remove()
  })
  const member = cluster.members[0]!
  member.launcher = group.launcher
  cluster.startAll()
  await cluster.agreedLeader()
  const client = await putLargeValues({ member })
  for (let i = 0; i < FILLER_COUNT; i++) await client.put({ key: `x${i}`, value: FILLER })
  return { cluster, member, client }
}

async function restartWithUsersAndTls(cluster: ProcessCluster): Promise<Target> {
  const member = cluster.members[0]!
  const admin = new UserAdmin(`http://127.0.0.1:${member.clientPort}`)
  await admin.addRoot()
  await admin.turn('on')
  await cluster.kill(member)
  member.output = ''
  cluster.start(member, [
    ...cluster.flags(member).map((flag) => flag.replace('-client-url=http', '$&s')),
    ...certificateFlags(cluster).filter((flag) => /^-(cert|key)-file/.test(flag)),
  ])
  const target = { member, ca: ca.certificate }
  const login = auth.encodeAuthenticateRequest({ name: 'root', password: ROOT_LOGIN.password })
  // The login fails until the member has started.
  const tryLogin = () =>
    etcdClient(target)
      .ask('etcdserverpb.Auth/Authenticate', login)
      .catch(() => undefined)
  const reply = await eventually('a login', tryLogin, { explain: () => member.output })
  return { ...target, headers: { authorization: auth.decodeAuthenticateResponse(reply).token } }
}

test.each([
  { seed: 4, http2: 'own', isSecure: false },
  { seed: 5, http2: 'own', isSecure: true },
  { seed: 6, http2: 'node', isSecure: true },
])('clients that never read do not end the member: %o', async ({ seed, http2, isSecure }) => {
  const { cluster, member } = await startFilled([`-client-http2=${http2}`])
  const target = isSecure ? await restartWithUsersAndTls(cluster) : { member }
  await expectMixWithinBudget(target, { seed, extraCount: 30 })
})

test('watchers of previous values all hear that the whole store was deleted', async () => {
  const { member, client } = await startFilled()
  const range = { key: 'a', rangeEnd: 'z' }
  const watches = times(4, () => etcdClient({ member }).watch())
  for (const watch of watches) {
    watch.create({ ...range, prevKv: true })
    await watch.next()
  }
  const create = { key: btoa('a'), range_end: btoa('z'), prev_kv: true }
  const { body } = await fetch(`http://127.0.0.1:${member.clientPort}/v3/watch`, {
    method: 'POST',
    body: JSON.stringify({ create_request: create }),
  })
  const input = Readable.from(body!)
  const lines = createInterface({ input })[Symbol.asyncIterator]()
  await lines.next()
  const { deleted } = await client.delete(range)
  for (const watch of watches) expect((await watch.next()).events.length).toBe(deleted)
  const { result } = JSON.parse((await lines.next()).value!) as { result: { events: unknown[] } }
  expect(result.events.length).toBe(deleted)
  expect(member.output).not.toContain('slow client')
  expectBoundedPeak(member)
})
