// Tests logins on three instances of Express and of Fastify, through the loss of the leader, of the
// majority and of every process.

import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { eventually } from '../../../support/eventually.ts'
import { expectAtMostNightly } from '../../../support/nightly.ts'
import { pollJson } from '../../../support/poll.ts'
import { Instances } from './support/instances.ts'
import type { SessionApp } from './support/session-app.ts'
import { Browser } from './support/session-routes.ts'

const PROGRAM = join(import.meta.dirname, 'support/session-app.ts')
const PLUGIN_TIMEOUT_MS = 2000
const USERS = ['ada', 'bob', 'cy', 'dee']
/** The library's default timeout is 10 s, and the store's is 2 s. */
const FAILURE_MS_MAX = 6000
const OUTAGE = /the cluster is unavailable, so requests with a session fail/g

describe.each([
  ['express', 'express'],
  ['fastify [nightly]', 'fastify'],
] as const)('sessions on %s', (_, library) => {
  const app: SessionApp = { library, pluginTimeout: PLUGIN_TIMEOUT_MS }

  test('survive a killed leader, and fail fast without a majority', async () => {
    const instances = await Instances.started(PROGRAM, app)
    const leader = await instances.cluster.agreedLeader()
    const [one, other] = instances.running.filter((instance) => instance !== leader)
    const browsers = USERS.map(() => new Browser())
    const everybody = (url: (user: string) => string) =>
      Promise.all(browsers.map((browser, i) => browser.visit(url(USERS[i]!))))
    const known = USERS.map((text) => ({ status: 200, text }))
    await everybody((user) => instances.url(leader, `/login/${user}`))
    expect(await everybody(() => instances.url(one!, '/user'))).toEqual(known)

    const leaving = new Browser()
    await leaving.visit(instances.url(leader, '/login/eve'))
    const stolen = new Browser(leaving.cookie)
    const killed = instances.cluster.kill(leader)
    const [during, logout] = await Promise.all([
      everybody(() => instances.url(other!, '/user')),
      leaving.visit(instances.url(one!, '/logout')),
      killed,
    ])
    expect([during, logout.status]).toEqual([known, 200])
    expect((await stolen.visit(instances.url(other!, '/user'))).text).toBe('nobody')

    const survivor = await instances.loseMajority()
    const url = instances.url(survivor, '/user')
    const fromMs = performance.now()
    // If each of these rounds waited for the timeout, they would take 20 s.
    for (let round = 0; round < 10; round++) {
      expect(await everybody(() => url)).toMatchObject(USERS.map(() => ({ status: 503 })))
    }
    expect((await new Browser().visit(instances.url(survivor, '/login/eve'))).status).toBe(503)
    expectAtMostNightly('the failing requests', performance.now() - fromMs, FAILURE_MS_MAX)

    await instances.start(leader)
    await eventually(async () => (await browsers[0]!.visit(url)).status === 200)
    expect(await everybody(() => url)).toEqual(known)
    expect(survivor.output.match(OUTAGE)).toHaveLength(1)
  })
})

test("Fastify's plugin waits for its peers past pluginTimeout, and closes its member [nightly]", async () => {
  const app: SessionApp = { library: 'fastify', pluginTimeout: PLUGIN_TIMEOUT_MS }
  const instances = await Instances.created(PROGRAM, app)
  const [first, ...others] = instances.cluster.members
  const started = instances.start(first!)
  await eventually(async () => (await pollJson(`${first!.api}/cluster/nodes`)) !== undefined)
  const lateMs = performance.now() + PLUGIN_TIMEOUT_MS
  await eventually(() => performance.now() > lateMs)
  await Promise.all([started, ...others.map((other) => instances.start(other))])
  const login = await new Browser().visit(instances.url(first!, '/login/ada'))
  expect(login).toEqual({ status: 200, text: 'done' })
  // Fastify's logger writes levels as numbers, and the member's own as names.
  expect(first!.output).toMatch(/^\{"level":30,.*"msg":"member started"/m)
  expect(await instances.cluster.kill(first!, 'SIGTERM')).toBe(0)
})
