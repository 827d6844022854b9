// Tests the timers of the gRPC server: idle calls and connections, periods without a leader, and
// shutdown.

import { Buffer } from 'node:buffer'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { GRPC_SETTINGS } from '../../../support/grpc-settings.ts'
import { ERROR_CODES, RaftbaseError } from '../../../../lib/errors.ts'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { failureStatus, refusalStatus } from '../../../../member/src/server/etcd-api/error-map.ts'
import { GrpcServer } from '../../../../member/src/server/etcd-api/server.ts'
import { type Status, status } from '../../../../member/src/net/grpc/status.ts'
import { timeoutOf } from '../../../../member/src/net/grpc/timeout.ts'
import { HeaderReader, encodeLiterals } from '../../../../member/src/net/http2/hpack.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import type { Admission } from '../../../../member/src/store/node/requests/admission.ts'
import { problemResponse } from '../../../../member/src/server/rest/errors.ts'
import { encodeWatchRequest, newWatchCreateRequest } from '../../../../member/src/wire/watch.gen.ts'
import { ByteBudget } from '../../../../member/src/net/budget/byte-budget.ts'
import {
  END_HEADERS,
  END_STREAM,
  type Frame,
  frame,
  FrameClient,
  GOAWAY,
  HEADERS,
  PREFACE,
} from '../../../support/http2-frames.ts'
import { ManualTimers } from '../../../support/manual-timers.ts'
import { loneMember } from './lone-member.ts'

const ELECTION_MS = 1000
const WATCH = '/etcdserverpb.Watch/Watch'

function scene() {
  const timers = new ManualTimers()
  const { member } = loneMember(new Store())
  const state = { leader: '1' as string | undefined }
  Object.defineProperty(member, 'leader', { get: () => state.leader })
  const server = new GrpcServer({
    budget: new ByteBudget(),
    ...GRPC_SETTINGS,
    node: {
      get serving() {
        return member
      },
    },
    admission: undefined as unknown as Admission,
    clock: timers,
    timers,
    log: { error() {}, debug() {} },
    requestTimeoutMs: 7000,
    requestBytesMax: () => 1000,
    electionMs: ELECTION_MS,
    hasOwnHttp2: true,
    progressMs: 600_000,
  })
  server.start()
  const begin = (headers: Readonly<Record<string, string>> = {}, path = WATCH) => {
    const endings: Status[] = []
    const call: Call = {
      path,
      header: (name) => headers[name],
      send: () => true,
      end: (status) => void endings.push(status),
    }
    server.accept(call)
    return endings
  }
  const connect = async (): Promise<FrameClient> => {
    const client = new FrameClient()
    server.serve(client.server, () => undefined)
    await client.exchange(PREFACE)
    return client
  }
  return { timers, server, state, begin, connect }
}

function callOf(path: string): Buffer {
  const fields = encodeLiterals([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', path],
    ['content-type', 'application/grpc'],
  ])
  return frame(HEADERS, END_HEADERS, 1, fields)
}

/** Returns the gRPC fields of each response, and 'goodbye' for each GOAWAY. */
function summarize(frames: readonly Frame[]): unknown[] {
  return frames.flatMap<unknown>(({ type, flags, payload }) => {
    if (type === GOAWAY) return ['goodbye']
    if (type !== HEADERS) return []
    const fields = new HeaderReader().read(payload, 10_000)!
    expect(flags).toBe(END_HEADERS | END_STREAM)
    return [fields.filter(([name]) => name.startsWith('grpc-')).map(([, value]) => value)]
  })
}

test('only calls that require a leader end after three election timeouts in a row without one', () => {
  const { timers, state, begin } = scene()
  const needy = begin({ hasleader: 'true' })
  const patient = begin()
  for (const [leader, elections] of [
    [undefined, 2],
    ['2', 1],
    [undefined, 2],
  ] as const) {
    state.leader = leader
    timers.advance(elections * ELECTION_MS)
  }
  expect(needy).toEqual([])
  const refused = begin({ hasleader: 'true' })
  timers.advance(ELECTION_MS)
  const noLeader = [{ code: 14, message: 'etcdserver: no leader' }]
  expect([needy, refused, patient]).toEqual([noLeader, noLeader, []])
})

test('a request that does not arrive ends within twenty seconds, a silent connection after two hours', async () => {
  const { timers, connect } = scene()
  const client = await connect()
  await client.exchange(callOf('/etcdserverpb.KV/Put'))
  timers.advance(10_000)
  expect(summarize(await client.exchange())).toEqual([])
  timers.advance(10_000)
  expect(summarize(await client.exchange())).toEqual([
    ['identity,gzip', '4', 'grpc: the request did not arrive in time'],
  ])
  timers.advance(7_190_000)
  expect(summarize(await client.exchange())).toEqual([])
  timers.advance(20_000)
  expect(summarize(await client.exchange())).toEqual(['goodbye'])
})

test('watchers that request progress notifications get them at the configured interval', () => {
  const { timers, server } = scene()
  let sent = 0
  const call: Call = {
    path: WATCH,
    header: () => undefined,
    send: () => ++sent > 0,
    end: () => undefined,
  }
  const value = newWatchCreateRequest({ key: Buffer.from('a'), progressNotify: true })
  server
    .accept(call)
    .message(encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }))
  const heard = [599_999, 1, 599_999, 1].map((ms) => {
    timers.advance(ms)
    return sent
  })
  expect(heard).toEqual([1, 2, 2, 3])
})

test('a stop ends long-lived calls, refuses new ones, and waits for the rest only for the grace period', async () => {
  const { timers, server, begin, connect } = scene()
  const lasting = begin()
  const client = await connect()
  await client.exchange(callOf('/etcdserverpb.KV/Put'))
  let isOver = false
  const stopped = server.stop(1000).then(() => (isOver = true))
  const gone = [{ code: 14, message: 'etcdserver: server stopped' }]
  expect([lasting, begin()]).toEqual([gone, gone])
  expect(summarize(await client.exchange())).toEqual(['goodbye'])
  timers.advance(999)
  await setImmediate()
  expect(isOver).toBe(false)
  timers.advance(1)
  await stopped
  expect(timers.count).toBe(0)
})

test('a stop completes when the last connection closes', async () => {
  const { timers, server, connect } = scene()
  const clients = [await connect(), await connect()]
  await clients[0]!.exchange(callOf('/etcdserverpb.KV/Put'))
  const stopped = server.stop(1000)
  clients[0]!.socket.end()
  for (const client of clients) await client.exchange()
  await stopped
  expect(timers.count).toBe(0)
  await server.stop(1000)
  expect(timers.count).toBe(0)
})

test.each([
  ['1H', 3_600_000],
  ['2M', 120_000],
  ['3S', 3000],
  ['40m', 40],
  ['5000u', 5],
  ['6000000n', 6],
  ['1n', 1],
  ['0S', 1],
  // A value that cannot be parsed is treated as absent.
  ['99999999H', 4_000_000],
  ['123456789m', 4_000_000],
  ['5', 4_000_000],
  ['-5m', 4_000_000],
  ['5s', 4_000_000],
  ['', 4_000_000],
  [undefined, 4_000_000],
])("a grpc-timeout of %s gives %d ms if the member's own timeout is 4,000,000 ms", (text, ms) => {
  const call = { header: () => text } as unknown as Call
  expect(timeoutOf(call, 4_000_000)).toBe(ms)
})

test('gRPC reports a request as not applied only if REST does too (guarantee 4)', () => {
  const undone = ERROR_CODES.filter((code) => {
    const error = new RaftbaseError(code, 'x')
    const { outcome } = JSON.parse(String(problemResponse(error).body)) as { outcome?: string }
    const isUndone = failureStatus(error)?.isUndone === true
    expect([code, isUndone && outcome !== 'notApplied']).toEqual([code, false])
    return isUndone
  })
  expect(undone).toEqual(['TIMEOUT'])
})

test('temporary and member-local errors map to UNAVAILABLE, so that clients try another member', () => {
  const { code: unavailable } = status('unavailable', '')
  const goElsewhere = ERROR_CODES.filter(
    (code) => failureStatus(new RaftbaseError(code, 'x'))?.code === unavailable,
  )
  expect(goElsewhere.toSorted()).toEqual([
    'NOT_LEADER',
    'NOT_READY',
    'NO_LEADER',
    'OUTCOME_UNKNOWN',
    'SHUTTING_DOWN',
    'TIMEOUT',
  ])
  expect(refusalStatus('epochDiffers').code).toBe(unavailable)
})
