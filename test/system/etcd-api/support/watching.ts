// Shared helpers of the watch tests, which create watchers and read their responses.

import { expect } from 'vitest'
import type { RequestOp } from '../../../../member/src/wire/kv.gen.ts'
import type { WatchResponse } from '../../../../member/src/wire/watch.gen.ts'
import { bytes, type EtcdClient, text, type WatchStream } from './etcd-client.ts'
import type { Metadata } from './grpc-client.ts'

export const PUT = 0
export const DELETE = 1

/**
 * Formats a response's events as `PUT key=value` or `DELETE key`. Only the part of a key after its
 * last slash is shown.
 */
export function eventsOf({ events }: WatchResponse): string[] {
  return events.map(({ type, kv }) => {
    const key = text(kv?.key).split('/').at(-1)!
    return type === PUT ? `PUT ${key}=${text(kv?.value)}` : `DELETE ${key}`
  })
}

/** Expects the next response to confirm a new watcher, and returns that watcher's ID. */
export async function created(stream: WatchStream): Promise<bigint> {
  const answer = await stream.next()
  expect(answer).toMatchObject({ created: true, canceled: false, events: [], cancelReason: '' })
  return answer.watchId
}

/** Opens a call with one watcher on a prefix, which must end in a slash. */
export async function watching(
  client: EtcdClient,
  prefix: string,
  fields: Parameters<WatchStream['create']>[0] = {},
  metadata?: Metadata,
): Promise<WatchStream> {
  const stream = client.watch(metadata)
  stream.create({ key: prefix, rangeEnd: `${prefix.slice(0, -1)}0`, ...fields })
  await created(stream)
  return stream
}

/**
 * Requests a progress notification, and returns the responses that precede it. Use it on the member
 * that served the last change.
 */
export async function untilProgress(stream: WatchStream): Promise<WatchResponse[]> {
  stream.requestProgress()
  const answers = [await stream.next()]
  while (answers.at(-1)!.watchId !== -1n) answers.push(await stream.next())
  expect(answers.at(-1)).toMatchObject({ created: false, canceled: false, events: [] })
  return answers.slice(0, -1)
}

/** Returns the next `count` events, however many responses carry them. */
export async function nextEvents(stream: WatchStream, count: number): Promise<string[]> {
  const events: string[] = []
  while (events.length < count) events.push(...eventsOf(await stream.next()))
  return events
}

/** A put within a transaction. */
export function putOp(key: string, value: string, lease = 0n): RequestOp {
  const fields = { key: bytes(key), value: bytes(value), lease }
  const none = { prevKv: false, ignoreValue: false, ignoreLease: false }
  return { request: { type: 'requestPut', value: { ...fields, ...none } } }
}
