// Tests what can happen during a REST request: another client writes its key, its user changes, or
// other stream clients connect and disconnect.

import type { ServerResponse } from 'node:http'
import { Writable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { AuthNode } from '../../../../member/src/store/node/auth-node.ts'
import { HEARTBEAT_MS } from '../../../../member/src/server/rest/event-stream.ts'
import { KeyStreams } from '../../../../member/src/server/rest/key-streams.ts'
import { REST_LIMITS } from '../../../../member/src/server/rest/limits.ts'
import { sendSnapshot } from '../../../../member/src/server/rest/routes/maintenance.ts'
import { StatusStreams } from '../../../../member/src/server/rest/status-stream.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { MEMBER_IDS, MemoryMemberNode } from '../../../support/memory-member-node.ts'
import { testApp } from './support.ts'

const KEY = '/v1/kv/k'
const MEMBER = `/cluster/members/${MEMBER_IDS[2]}`

test.each(['PUT', 'DELETE'] as const)(
  'a %s with If-Match fails if the key is written between its read and its write',
  async (method) => {
    const { app, node } = testApp()
    await app.inject({ method: 'PUT', url: KEY, payload: 'seen' })
    const etag = String((await app.inject({ url: KEY })).headers['etag'])
    const get = node.get.bind(node)
    vi.spyOn(node, 'get').mockImplementationOnce(async (request, options) => {
      const found = await get(request, options)
      await node.put({ key: request.key, value: Buffer.from('theirs') }, options)
      return found
    })
    const { statusCode } = await app.inject({ method, url: KEY, headers: { 'if-match': etag } })
    expect([statusCode, (await app.inject({ url: KEY })).body]).toEqual([412, 'theirs'])
  },
)

/** Returns an app in which each admission yields a caller with the next auth revision. */
function withUsers() {
  const access = {
    isEnabled: true,
    revision: 0,
    refusal: undefined as RaftbaseError | undefined,
    admit: async () => ({ user: 'root', revision: ++access.revision }),
    confinedUser: () => undefined,
    errorOf: (): RaftbaseError | undefined => access.refusal,
  }
  return { access, ...testApp({}, undefined, undefined, access as unknown as AuthNode) }
}

function unauthenticated(reason: string): RaftbaseError {
  return new RaftbaseError('UNAUTHENTICATED', reason, { details: { reason } })
}

const OLD = unauthenticated('oldRevision')

test.each<[string, readonly RaftbaseError[], number, readonly number[]]>([
  ['users that have changed', [OLD, OLD], 200, [1, 2, 3]],
  ['users that keep changing', [OLD, OLD, OLD], 401, [1, 2, 3]],
  ['a user that is gone', [unauthenticated('userNotFound')], 401, [1]],
  ['an unknown outcome', [new RaftbaseError('OUTCOME_UNKNOWN', 'late')], 504, [1]],
])(
  'a write that encounters %s is reauthorized only while a retry can help',
  async (_, errors, code, callers) => {
    const { app, node } = withUsers()
    const put = vi.spyOn(node, 'put')
    for (const error of errors) put.mockRejectedValueOnce(error)
    expect((await app.inject({ method: 'PUT', url: KEY, payload: 'value' })).statusCode).toBe(code)
    const attempts = put.mock.calls.map(([{ value }, { caller }]) => [
      String(value),
      caller?.revision,
    ])
    expect(attempts).toEqual(callers.map((revision) => ['value', revision]))
  },
)

test('a request that began before authentication was enabled is then authorized and continues', async () => {
  const { app, node, access } = withUsers()
  access.isEnabled = false
  vi.spyOn(node, 'put').mockImplementationOnce(() => {
    access.isEnabled = true
    return Promise.reject(unauthenticated('userEmpty'))
  })
  expect((await app.inject({ method: 'PUT', url: KEY, payload: 'v' })).statusCode).toBe(200)
  expect(node.lastOptions?.caller).toMatchObject({ user: 'root' })
})

test.each([
  ['GET', KEY, undefined],
  ['GET', '/v1/kv', undefined],
  ['PUT', KEY, undefined],
  ['DELETE', KEY, undefined],
  ['GET', '/v1/snapshot', undefined],
  ['POST', '/v1/compaction', { revision: 1 }],
  ['POST', '/cluster/leader', {}],
  ['POST', '/cluster/finalize', {}],
  ['DELETE', MEMBER, undefined],
  ['POST', `${MEMBER}/promote`, {}],
] as const)(
  '%s %s passes its user, deadline and abort signal to the cluster',
  async (method, path, body) => {
    const { app, node } = withUsers()
    await app.inject({ method, url: `${path}?timeout=1m`, payload: JSON.stringify(body) ?? '' })
    expect(node.lastOptions).toMatchObject({ caller: { user: 'root' }, signal: expect.anything() })
    expect(node.lastOptions!.timeoutMs).toBeGreaterThan(REST_LIMITS.deadlineMsDefault)
  },
)

test('a membership change is refused if its permission is revoked while it is queued (X10)', async () => {
  const { app, node, access } = withUsers()
  vi.spyOn(node, 'changeMembership').mockImplementation(async (_request, options) => {
    access.refusal = new RaftbaseError('PERMISSION_DENIED', 'no')
    const { mustBeAllowed } = options as { readonly mustBeAllowed?: () => void }
    mustBeAllowed?.()
    return { epoch: 1, id: undefined }
  })
  expect((await app.inject({ method: 'DELETE', url: MEMBER })).statusCode).toBe(403)
})

/** Returns a response that accepts each chunk when `take` calls `done`. */
function reader(take = (done: () => void): void => done()) {
  const heard: string[] = []
  const stream = new Writable({
    highWaterMark: 1000,
    write(chunk: Buffer, _encoding, done) {
      heard.push(chunk.toString())
      take(done)
    },
  })
  const response = Object.assign(stream, { writeHead() {}, req: { socket: stream } })
  return { heard, response: response as unknown as ServerResponse }
}

test.each(['keys', 'status'])(
  'a client of the %s stream is served although others disconnect before or during its stream',
  async (what) => {
    const [timers, node] = [new ManualTimers(), new MemoryMemberNode()]
    const keys = new KeyStreams({
      keys: node.keys,
      timers,
      streamsMax: 2,
      budget: new ByteBudget(),
    })
    const status = new StatusStreams({ node, timers, streamsMax: 2, budget: new ByteBudget() })
    const key = Buffer.from('k')
    for (let term = 0; term < 3; term++) {
      const [leaving, staying] = [reader(), reader()]
      for (const { response } of [leaving, staying]) {
        const begin = what === 'keys' ? keys.open({ prefix: key }) : status.admit(() => true)
        begin(response)
      }
      expect(staying.heard.join()).toContain(what === 'keys' ? 'id: 1' : 'event: status')
      leaving.response.destroy()
      await setImmediate()
      staying.heard.length = 0
      node.keys.notify(key, 2, undefined)
      node.leader = MEMBER_IDS[(term + 1) % 3]
      node.changed()
      await setImmediate()
      timers.advance(HEARTBEAT_MS)
      expect(staying.heard).toEqual([expect.stringMatching(/^event: /), ': heartbeat\n\n'])
      staying.response.destroy()
      await setImmediate()
      expect([timers.count, node.listenerCount, node.keys.watchCount]).toEqual([0, 0, 0])
    }
  },
)

test('a status client that loses its permission gets no further events, but other clients do', async () => {
  const node = new MemoryMemberNode()
  const streams = new StatusStreams({
    node,
    timers: new ManualTimers(),
    streamsMax: 2,
    budget: new ByteBudget(),
  })
  const [refused, other] = [reader(), reader()]
  let isAllowed = true
  streams.admit(() => isAllowed)(refused.response)
  streams.admit(() => true)(other.response)
  isAllowed = false
  node.leader = MEMBER_IDS[1]
  node.changed()
  await setImmediate()
  const told = [refused, other].map(({ heard }) => heard.join().includes('"leaderName":"n2"'))
  expect([told, refused.response.writableEnded, streams.count]).toEqual([[false, true], true, 1])
})

test('the stall timeout of a snapshot download restarts with each chunk', async () => {
  const [timers, node] = [new ManualTimers(), new MemoryMemberNode()]
  node.exportChunks = async function* () {
    for (let i = 0; i < 5; i++) yield new Uint8Array(2000)
  }
  const snapshot = await node.exportSnapshot({ consistency: 'linearizable' }, { timeoutMs: 1000 })
  const pauseMs = REST_LIMITS.snapshotStallMs - 1
  const { heard, response } = reader((done) => void timers.after(pauseMs, done))
  const sent = sendSnapshot(response, { snapshot, timers, limits: REST_LIMITS })
  for (let i = 0; i < 5; i++) {
    await setImmediate()
    timers.advance(pauseMs)
  }
  await sent
  expect([heard.length, response.writableEnded, timers.count]).toEqual([5, true, 0])
})
