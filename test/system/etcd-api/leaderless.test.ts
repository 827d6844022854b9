// Tests a member that has lost its leader and finds no other: what it still serves, what it
// refuses, and which calls it ends so that clients try another member.

import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { memberList, memberStatus } from './support/administration-client.ts'
import { IS_ETCD, SYSTEM } from './support/etcd-cluster.ts'
import { refusalOf, type WatchStream } from './support/etcd-client.ts'
import { ask } from './support/http-client.ts'
import { type Minority, startMinority } from './support/minority.ts'

const NO_LEADER = 'etcdserver: no leader'
const NEEDS_LEADER = { hasleader: 'true' }
/** The stream may also be reset, which a client treats the same way. */
const ENDED_IN_TIME = /^(4 context deadline exceeded|-1 reset 8)$/

describe(`on ${SYSTEM}`, { concurrent: true }, () => {
  let left: Minority | undefined
  let leaderRequired: WatchStream
  let patient: WatchStream
  let jsonWatch: Promise<string>
  /** These two take the full request timeout. */
  let readiness: ReturnType<typeof ask>
  let write: Promise<string>

  beforeAll(async () => {
    left = await startMinority(IS_ETCD)
    const { client, url } = left
    ;[leaderRequired, patient] = [client.watch(NEEDS_LEADER), client.watch()]
    for (const watch of [leaderRequired, patient]) {
      watch.create({ key: 'a' })
      await watch.next()
    }
    const headers = { 'grpc-metadata-hasleader': 'true' }
    const body = '{"create_request":{"key":"YQ=="}}'
    jsonWatch = ask(`${url}/v3/watch`, { method: 'POST', headers, body }).then((a) => a.body)
    await left.isolate()
    await eventually('the loss of the leader', async () =>
      (await ask(`${url}/health`)).body.includes('RAFT NO LEADER') ? true : undefined,
    )
    readiness = ask(`${url}/readyz`)
    write = refusalOf(client.put({ key: 'a' }))
  })
  afterAll(() => left?.stop())

  describe('an isolated member', { concurrent: false }, () => {
    test('/health reports the missing leader, unless the check is serializable', async () => {
      const { status, headers, body } = await ask(`${left!.url}/health`)
      expect([status, headers['content-type'], body]).toEqual([
        503,
        'text/plain; charset=utf-8',
        '{"health":"false","reason":"RAFT NO LEADER"}\n',
      ])
      const local = await ask(`${left!.url}/health?serializable=true`)
      expect([local.status, local.body]).toEqual([200, '{"health":"true","reason":""}'])
    })

    test('calls and streams that need a leader are refused at once, over gRPC and as JSON', async () => {
      const { client, url } = left!
      expect(await refusalOf(client.put({ key: 'a' }, NEEDS_LEADER))).toBe(`14 ${NO_LEADER}`)
      expect(await client.watch(NEEDS_LEADER).call.ended()).toEqual({
        code: 14,
        message: NO_LEADER,
      })
      const headers = { 'grpc-metadata-hasleader': 'true' }
      const put = await ask(`${url}/v3/kv/put`, { method: 'POST', headers, body: '{"key":"YQ=="}' })
      expect([put.status, JSON.parse(put.body)]).toEqual([503, { code: 14, message: NO_LEADER }])
    })

    test('a call ends with the deadline of its client', async () => {
      const put = left!.client.put({ key: 'a' }, { 'grpc-timeout': '300m' })
      expect(await refusalOf(put)).toMatch(ENDED_IN_TIME)
    })

    test('open streams that require a leader end soon, and others stay open', async () => {
      expect(await leaderRequired.call.ended()).toEqual({ code: 14, message: NO_LEADER })
      const lines = (await jsonWatch).trimEnd().split('\n')
      expect(lines).toHaveLength(2)
      expect(JSON.parse(lines[1]!)).toMatchObject({ error: { code: 14, message: NO_LEADER } })
      expect(patient.call.ending).toBeUndefined()
    })

    test('it is live but not ready, and lists the failed check with its reason beside the passing ones', async () => {
      expect((await ask(`${left!.url}/livez`)).body).toBe('ok\n')
      const { status, body } = await readiness
      expect([status, body.trimEnd().split('\n').toSorted()]).toEqual([
        503,
        [
          '[+]data_corruption ok',
          '[+]non_learner ok',
          '[+]serializable_read ok',
          expect.stringMatching(/^\[-\]linearizable_read failed: etcdserver: /),
        ],
      ])
      expect((await ask(`${left!.url}/readyz?exclude=linearizable_read`)).status).toBe(200)
    })

    test('it reports that it has no leader, and lists the last known members', async () => {
      const { client } = left!
      const { leader, errors } = await memberStatus(client)
      expect([leader, errors]).toEqual([0n, [NO_LEADER]])
      expect((await memberList(client, { linearizable: false })).members).toHaveLength(3)
      const upToDate = memberList(client, { linearizable: true }, { 'grpc-timeout': '300m' })
      expect(await refusalOf(upToDate)).toMatch(ENDED_IN_TIME)
    })

    test('a write that waits for a leader eventually times out', async () => {
      expect(await write).toMatch(/^(14 etcdserver: .*(timed out|no leader)|4 context deadline)/)
    })
  })
})
