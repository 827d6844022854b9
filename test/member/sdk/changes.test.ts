// Tests where a program's watch resumes after its connection is lost.

import { expect, test } from 'vitest'
import type { Caller } from '../../../member/src/client/caller.ts'
import { changesOf } from '../../../member/src/sdk/changes.ts'
import type { Listener } from '../../../member/src/client/channel.ts'
import type { Keys } from '../../../member/src/sdk/keys.ts'
import { status } from '../../../member/src/grpc/status.ts'
import { newEvent, newKeyValue } from '../../../member/src/wire/mvcc.gen.ts'
import {
  decodeWatchRequest,
  encodeWatchResponse,
  newWatchResponse,
} from '../../../member/src/wire/watch.gen.ts'

test("a watch resumes after the last change that it received, not at the store's revision", async () => {
  const calls: { readonly from: bigint; readonly listener: Listener }[] = []
  const caller = {
    isClosed: false,
    listen(_path: string, request: Uint8Array, listener: Listener) {
      const { requestUnion } = decodeWatchRequest(request)
      const from = requestUnion?.type === 'createRequest' ? requestUnion.value.startRevision : -1n
      calls.push({ from, listener })
      return { flow() {}, cancel() {} }
    },
    pause: () => Promise.resolve(),
  } as unknown as Caller
  const stop = new AbortController()
  const changes = changesOf(caller, {} as Keys, { since: 5, signal: stop.signal })
  const first = changes.next()
  const event = newEvent({ kv: newKeyValue({ key: Buffer.from('a'), modRevision: 7 }) })
  const header = { clusterId: 0n, memberId: 0n, revision: 100, raftTerm: 0 }
  const { listener } = calls[0]!
  listener.message(encodeWatchResponse(newWatchResponse({ header, created: true })))
  listener.message(encodeWatchResponse(newWatchResponse({ header, events: [event] })))
  expect((await first).value).toMatchObject({ key: 'a', revision: 7 })
  const second = changes.next()
  listener.ended(status('unavailable', 'gone'))
  await expect.poll(() => calls.map(({ from }) => from)).toEqual([6n, 8n])
  stop.abort()
  await expect(second).rejects.toBe(stop.signal.reason)
})

test('a slow reader applies backpressure to each new connection as it did to the last', async () => {
  const calls: { readonly listener: Listener; readonly flows: boolean[] }[] = []
  const caller = {
    isClosed: false,
    listen(_path: string, _request: Uint8Array, listener: Listener) {
      const flows: boolean[] = []
      calls.push({ listener, flows })
      return { flow: (isWanted: boolean) => flows.push(isWanted), cancel() {} }
    },
    pause: () => Promise.resolve(),
  } as unknown as Caller
  const changes = changesOf(caller, {} as Keys, { since: 0 })
  const first = changes.next()
  let revision = 0
  const next = () =>
    newEvent({ kv: newKeyValue({ key: Buffer.from('a'), modRevision: ++revision }) })
  for (let i = 0; i < 3; i++) {
    const { listener, flows } = calls[i]!
    const events = Array.from({ length: 1000 }, next)
    listener.message(encodeWatchResponse(newWatchResponse({ events })))
    expect(flows).toEqual([false])
    listener.ended(status('unavailable', 'gone'))
    await expect.poll(() => calls.length).toBe(i + 2)
  }
  await first
  await changes.return()
})
