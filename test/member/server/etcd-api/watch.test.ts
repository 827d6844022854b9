// Tests progress notifications. A client that reconnects resumes from the notified revision and
// requests nothing before it.

import { expect, test } from 'vitest'
import type { Call } from '../../../../member/src/net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import type { Status } from '../../../../member/src/net/grpc/status.ts'
import { watch } from '../../../../member/src/server/etcd-api/services/watch.ts'
import { Store } from '../../../../member/src/store/mvcc/store.ts'
import {
  decodeWatchResponse,
  encodeWatchRequest,
  newWatchCreateRequest,
  newWatchProgressRequest,
  type WatchResponse,
} from '../../../../member/src/wire/watch.gen.ts'
import { loneMember } from './lone-member.ts'

const KEY = Buffer.from('a')
const PROGRESS = encodeWatchRequest({
  requestUnion: { type: 'progressRequest', value: newWatchProgressRequest() },
})

test('a progress notification is sent only after all earlier events', async () => {
  const store = new Store()
  for (let i = 0; i < 3; i++) store.put({ key: KEY, value: KEY })
  const { services } = loneMember(store)
  const notifyProgress = (): void => {
    for (const lasting of services.longLived) lasting.notifyProgress()
  }
  const answers: WatchResponse[] = []
  const call: Call = {
    path: '/etcdserverpb.Watch/Watch',
    header: () => undefined,
    send: (message) => answers.push(decodeWatchResponse(message.subarray(PREFIX_BYTES))) > 0,
    end: () => undefined,
  }
  const handler = watch(call, services)
  const value = newWatchCreateRequest({ key: KEY, startRevision: 2n, progressNotify: true })
  handler.message(encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }))
  expect(answers.splice(0)).toMatchObject([{ created: true }])
  // The watcher has not received its history yet.
  notifyProgress()
  handler.message(PROGRESS)
  expect(answers).toEqual([])
  await expect.poll(() => answers.flatMap(({ events }) => events)).toHaveLength(3)
  answers.length = 0
  // The events have just shown the watcher its revision.
  notifyProgress()
  expect(answers).toEqual([])
  notifyProgress()
  expect(answers).toMatchObject([{ header: { revision: store.revision }, events: [] }])
  handler.closed()
})

test('a progress notification covers all watchers of a call, or is not sent', async () => {
  const store = new Store()
  for (let i = 0; i < 3; i++) store.put({ key: KEY, value: KEY })
  const { services } = loneMember(store)
  const answers: WatchResponse[] = []
  const call: Call = {
    path: '/etcdserverpb.Watch/Watch',
    header: () => undefined,
    send: (message) => answers.push(decodeWatchResponse(message.subarray(PREFIX_BYTES))) > 0,
    end: () => undefined,
  }
  const handler = watch(call, services)
  // One watcher is up to date, and the other has not received its history yet.
  for (const startRevision of [0n, 2n]) {
    const value = newWatchCreateRequest({ key: KEY, startRevision })
    handler.message(encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }))
  }
  handler.message(PROGRESS)
  expect(answers.splice(0)).toMatchObject([{ created: true }, { created: true }])
  await expect.poll(() => answers.flatMap(({ events }) => events)).toHaveLength(3)
  handler.message(PROGRESS)
  expect(answers.at(-1)).toMatchObject({ header: { revision: store.revision }, watchId: -1n })
  handler.closed()
})

test('a client that requests progress without reading gets one notification, and is eventually cut off', async () => {
  const store = new Store()
  store.put({ key: KEY, value: KEY })
  const { services } = loneMember(store)
  const answers: WatchResponse[] = []
  const endings: Status[] = []
  const call: Call = {
    path: '/etcdserverpb.Watch/Watch',
    header: () => undefined,
    send: (message) => answers.push(decodeWatchResponse(message.subarray(PREFIX_BYTES))) === 0,
    end: (ending) => void endings.push(ending),
  }
  const handler = watch(call, services)
  const value = newWatchCreateRequest({ key: KEY, progressNotify: true })
  handler.message(encodeWatchRequest({ requestUnion: { type: 'createRequest', value } }))
  expect(answers.splice(0)).toMatchObject([{ created: true }])
  for (let i = 0; i < 10; i++) {
    handler.message(PROGRESS)
    for (const lasting of services.longLived) lasting.notifyProgress()
  }
  expect(answers).toEqual([])
  handler.ready()
  expect(answers.splice(0)).toMatchObject([{ header: { revision: 2 }, watchId: -1n }])
  for (let i = 0; i <= 100_000; i++) handler.message(PROGRESS)
  expect([answers, endings]).toMatchObject([[], [{ code: 8 }]])
})

test('a call has a limited number of watchers, and each cancellation frees one slot', () => {
  let last: Uint8Array = new Uint8Array(0)
  const call: Call = {
    path: '/etcdserverpb.Watch/Watch',
    header: () => undefined,
    send(message) {
      last = message
      return true
    },
    end: () => undefined,
  }
  const handler = watch(call, loneMember(new Store()).services)
  const ask = (request: Uint8Array): WatchResponse => {
    handler.message(request)
    return decodeWatchResponse(last.subarray(PREFIX_BYTES))
  }
  const value = newWatchCreateRequest({ key: KEY })
  const create = encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
  for (let i = 1; i < 100_000; i++) handler.message(create)
  for (let watchId = 1n; watchId <= 10n; watchId++) {
    expect(ask(create)).toMatchObject({ created: true, canceled: false })
    expect(ask(create)).toMatchObject({
      canceled: true,
      cancelReason: 'etcdserver: too many requests',
    })
    ask(encodeWatchRequest({ requestUnion: { type: 'cancelRequest', value: { watchId } } }))
  }
  handler.closed()
})

test('watchers with different ids share the bytes of a large event', () => {
  const { store, services, notifyWatchers } = loneMember(new Store())
  const sent: Uint8Array[] = []
  const send = (bytes: Uint8Array) => sent.push(bytes) > 0
  const path = '/etcdserverpb.Watch/Watch'
  const handler = watch(
    { path, header: () => undefined, send, sendPiece: send, end() {} },
    services,
  )
  const value = newWatchCreateRequest({ key: KEY })
  const create = encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
  for (let i = 0; i < 2; i++) handler.message(create)
  store.put({ key: KEY, value: Buffer.alloc(100_000) })
  notifyWatchers()
  const [first, head, events] = sent.slice(2)
  expect(events?.buffer === first!.buffer).toBe(true)
  const second = Buffer.concat([head!, events!])
  expect(second.readUInt32BE(1)).toBe(second.length - PREFIX_BYTES)
  expect(decodeWatchResponse(second.subarray(PREFIX_BYTES))).toMatchObject({
    watchId: 1n,
    events: [{ kv: { modRevision: 2 } }],
  })
  handler.closed()
  expect(services.budget.watcherBytes).toBe(0)
})

test('watchers share the encoded bytes of a change only if their responses are identical', () => {
  const store = new Store()
  const other = Buffer.from('b')
  store.put({ key: KEY, value: Buffer.from('old') })
  const { services, notifyWatchers } = loneMember(store)
  const heard = [{}, {}, { prevKv: true }, {}, { watchId: 7n }, {}, { key: other }].map((asked) => {
    const messages: Uint8Array[] = []
    const call: Call = {
      path: '/etcdserverpb.Watch/Watch',
      header: () => undefined,
      send: (message) => messages.push(message) > 0,
      end: () => undefined,
    }
    const value = newWatchCreateRequest({ key: KEY, ...asked })
    const create = encodeWatchRequest({ requestUnion: { type: 'createRequest', value } })
    watch(call, services).message(create)
    messages.length = 0
    return messages
  })
  for (const key of [KEY, other, KEY]) store.put({ key, value: Buffer.from('new') })
  notifyWatchers()
  const said = heard.map((messages) =>
    messages.map((message) => {
      const { watchId, events } = decodeWatchResponse(message.subarray(PREFIX_BYTES))
      const { kv, prevKv } = events[0]!
      return `${watchId}:${kv!.modRevision}:${Buffer.from(prevKv?.value ?? []).toString()}`
    }),
  )
  const usual = ['0:3:', '0:5:']
  expect(said).toEqual([
    usual,
    usual,
    ['0:3:old', '0:5:new'],
    usual,
    ['7:3:', '7:5:'],
    usual,
    ['0:4:'],
  ])
  expect(new Set(heard.flat()).size).toBeLessThan(heard.flat().length)
})
