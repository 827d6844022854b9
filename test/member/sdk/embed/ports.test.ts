// Tests calls between a program and its member's thread, with both ends in this thread. Each call
// ends once, neither end retains a finished call, and a slow reader applies backpressure.

import { getEventListeners } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { RpcClient, SYSTEM_DEPENDENCIES } from '../../../../member/src/client/rpc-client.ts'
import { Outbox } from '../../../../member/src/sdk/embed/outbox.ts'
import { PortCalls } from '../../../../member/src/sdk/embed/port-calls.ts'
import { PortChannel } from '../../../../member/src/sdk/embed/port-channel.ts'
import { pack, unpack } from '../../../../member/src/sdk/embed/port-codec.ts'
import type { FromMember, ToMember } from '../../../../member/src/sdk/embed/port-messages.ts'
import {
  serializeError,
  deserializeError,
} from '../../../../member/src/sdk/embed/serialized-error.ts'
import type { Call, CallHandler } from '../../../../member/src/net/grpc/connection.ts'
import { PREFIX_BYTES } from '../../../../member/src/net/grpc/message-reader.ts'
import { CODES, OK, status as statusOf } from '../../../../member/src/net/grpc/status.ts'
import { countHeld } from '../../../support/garbage.ts'

const REFUSED = statusOf('invalidArgument', 'no')

/** A call as the member's services see it, and the events that its handler has received. */
interface Served {
  readonly call: Call
  readonly heard: string[]
}

/** `serve` is called for each new call, and for each event that its handler receives. */
function setUp(serve: (call: Call, event: string) => void = () => undefined) {
  const served: Served[] = []
  const posted: ToMember[] = []
  const accept = (call: Call): CallHandler => {
    const heard: string[] = []
    served.push({ call, heard })
    const hear = (event: string): void => {
      heard.push(event)
      serve(call, event)
    }
    serve(call, 'begun')
    return {
      needsMessage: false,
      message: (bytes) => hear(Buffer.from(bytes).toString()),
      halfClosed: () => hear('halfClosed'),
      ready: () => hear('ready'),
      closed: () => hear('closed'),
    }
  }
  const outbox = new Outbox<FromMember>({
    postMessage: (batch: readonly unknown[]) => {
      for (const message of unpack<FromMember>(structuredClone(batch)))
        if ('id' in message) channel.receive(message)
    },
  })
  const calls = new PortCalls({ accept, outbox, log: { error() {} } })
  const channel = new PortChannel({
    postMessage: (batch: readonly unknown[]) => {
      for (const message of unpack<ToMember>(structuredClone(batch))) {
        posted.push(message)
        if (message.type === 'call') calls.begin(message)
        else if (message.type === 'read') calls.read(message.id, message.count)
        else if (message.type === 'cancel') calls.cancel(message.id)
      }
    },
  })
  return { channel, served, posted }
}

/** Builds a response as the services do: with space for the prefix, inside a larger buffer. */
function reply(text: string): Uint8Array {
  const memory = Buffer.alloc(1000)
  memory.write(text, 100 + PREFIX_BYTES)
  return memory.subarray(100, 100 + PREFIX_BYTES + text.length)
}

test('a call gets one response', async () => {
  const { channel, served } = setUp((call, event) => {
    if (event === 'halfClosed') call.end(OK, reply('answer'))
  })
  const request = Buffer.from('-question-').subarray(1, 9)
  const { status, message } = await channel.call('/a/B', request, { timeoutMs: 20.2 })
  expect([status, Buffer.from(message!).toString()]).toEqual([OK, 'answer'])
  const [{ call, heard }] = served as [Served]
  expect(heard).toEqual(['question', 'halfClosed', 'closed'])
  // The timeout is rounded up, so that no request ends early.
  expect([call.path, call.header('grpc-timeout'), call.header('other')]).toEqual([
    '/a/B',
    '21m',
    undefined,
  ])
  // Anything that the services send after the end is discarded.
  call.send(reply('late'))
  call.end(OK)
  await setImmediate()
  expect(heard).toHaveLength(3)
})

const messagesWith = (payload: Uint8Array): (ToMember | FromMember)[] => [
  { type: 'call', id: 1, path: '/a/B', request: payload, timeoutMs: 0.5, token: 'token' },
  { type: 'cancel', id: 1 },
  { type: 'message', id: 2, message: payload },
  { type: 'end', id: 2, status: REFUSED, message: undefined },
  { type: 'end', id: 3, status: OK, message: payload },
]

test.each([0, 256, 5000])(
  'a batch carries its messages unchanged, and only their own %i bytes of a larger buffer',
  (length) => {
    const memory = Uint8Array.from({ length: 100_000 }, (_, i) => i % 256)
    const bytes = memory.subarray(3, 3 + length)
    const expected = structuredClone(messagesWith(bytes.slice()))
    const batch: unknown[] = []
    for (const message of messagesWith(bytes)) pack(batch, message)
    memory.fill(0)
    // The clone turns each Buffer into a plain Uint8Array.
    expect(structuredClone(unpack(structuredClone(batch)))).toEqual(expected)
    const views = batch.filter((item) => item instanceof Uint8Array)
    expect(views.filter(({ buffer }) => buffer.byteLength !== length)).toHaveLength(0)
  },
)

test('a cancelled call ends on both sides, and later responses to it are discarded', async () => {
  const { channel, served } = setUp()
  const aborter = new AbortController()
  const given = channel.call('/a/B', Buffer.from('x'), { signal: aborter.signal })
  const received: string[] = []
  const listener = { message: () => received.push('message'), ended: () => received.push('ended') }
  const stream = channel.listen('/a/C', Buffer.from('y'), listener)
  await setImmediate()
  aborter.abort()
  stream.cancel()
  stream.cancel()
  expect((await given).status.code).toBe(CODES.canceled)
  await setImmediate()
  expect(served.map(({ heard }) => heard)).toEqual([
    ['x', 'halfClosed', 'closed'],
    ['y', 'halfClosed', 'closed'],
  ])
  for (const { call } of served) call.end(OK, reply('late'))
  await setImmediate()
  expect(received).toEqual([])
})

test.each([
  ['begun', ['closed']],
  ['x', ['x', 'closed']],
])(
  'the handler of a call that is refused at "%s" gets no further events',
  async (moment, expected) => {
    const { channel, served } = setUp((call, event) => {
      if (event === moment) call.end(REFUSED)
    })
    const { status } = await channel.call('/a/B', Buffer.from('x'), {})
    expect([status, served[0]!.heard]).toEqual([REFUSED, expected])
  },
)

test('neither side, nor a long-lived signal, retains a finished call', async () => {
  const { channel, served } = setUp((call, event) => {
    if (event === 'halfClosed' && call.path !== '/never') call.end(OK)
  })
  const { signal } = new AbortController()
  const held: WeakRef<object>[] = []
  const hold = <Kept extends object>(object: Kept): Kept => {
    held.push(new WeakRef(object))
    return object
  }
  // This is a separate function, so that its variables do not keep the objects alive.
  const call = async (path: string): Promise<void> => {
    const listener = hold({ message: () => undefined, ended: () => undefined })
    const stream = channel.listen(path, Buffer.from('x'), listener)
    await channel.call('/once', Buffer.from('x'), { signal })
    stream.cancel()
    await setImmediate()
    for (const one of served.splice(0)) hold(one.call)
  }
  await call('/ends')
  await call('/never')
  expect(await countHeld(held)).toBe(0)
  expect(getEventListeners(signal, 'abort')).toEqual([])
  expect(channel.isClosed).toBe(false)
})

test('a slow reader pauses the member, and gets the remaining messages when it resumes', async () => {
  const { channel, served } = setUp()
  const read: string[] = []
  const stream = channel.listen('/a/B', Buffer.from('x'), {
    message: (bytes) => read.push(Buffer.from(bytes).toString()),
    ended: () => read.push('ended'),
  })
  await setImmediate()
  const [{ call, heard }] = served as [Served]
  stream.flow(false)
  let sent = 0
  while (call.send(reply(`${++sent}`)) && sent < 1000);
  await setImmediate()
  stream.flow(false)
  await setImmediate()
  expect([sent, heard.includes('ready')]).toEqual([16, false])
  stream.flow(true)
  await setImmediate()
  // The whole window is available again, and no more than that.
  for (let i = 0; i < 50; i++) {
    expect(call.send(reply(`${++sent}`))).toBe(true)
    await setImmediate()
  }
  expect(heard.filter((event) => event === 'ready')).toEqual(['ready'])
  stream.flow(false)
  while (call.send(reply(`${++sent}`)) && sent < 1000);
  expect(sent).toBe(16 + 50 + 16)
  call.end(OK)
  await setImmediate()
  expect(read).toEqual([...Array.from({ length: sent }, (_, i) => `${i + 1}`), 'ended'])
})

test('when the member has stopped, every call ends and no new one starts', async () => {
  const { channel, posted } = setUp((call, event) => {
    if (call.path === '/over' && event === 'halfClosed') call.end(OK)
  })
  const ended: number[] = []
  const listener = {
    message: () => undefined,
    ended: ({ code }: { code: number }) => ended.push(code),
  }
  const waiting = channel.call('/a/B', Buffer.from('x'), {})
  channel.listen('/a/C', Buffer.from('y'), listener)
  channel.listen('/over', Buffer.from('y'), { ...listener, ended: () => ended.push(CODES.ok) })
  await setImmediate()
  channel.close()
  channel.close()
  const late = channel.call('/a/B', Buffer.from('x'), {})
  channel.listen('/a/C', Buffer.from('y'), listener)
  for (const { status } of await Promise.all([waiting, late])) {
    expect(status.code).toBe(CODES.unavailable)
  }
  await setImmediate()
  expect(ended).toEqual([CODES.ok, CODES.unavailable, CODES.unavailable])
  expect(posted).toHaveLength(3)
})

test('a write in flight when the member fails has an unknown outcome, and a later one is not applied', async () => {
  const { channel } = setUp(() => undefined)
  const rpc = new RpcClient(channel, SYSTEM_DEPENDENCIES)
  const write = { path: '/a/B', encode: () => Buffer.from('x'), decode() {}, isIdempotent: false }
  const calls = [rpc.call(write, {}), rpc.call({ ...write, isRead: true }, {})]
  await setImmediate()
  channel.close()
  expect(await Promise.allSettled([...calls, rpc.call(write, {})])).toMatchObject(
    ['OUTCOME_UNKNOWN', 'SHUTTING_DOWN', 'SHUTTING_DOWN'].map((code) => ({ reason: { code } })),
  )
})

test("a member's error reaches the program unchanged, except for details that cannot be cloned", () => {
  const details = { field: 'name', file: undefined, retry: () => 1 }
  const error = new RaftbaseError('DATA_DIR_LOCKED', 'in use', { details })
  const received = deserializeError(structuredClone(serializeError(error)))
  expect(received).toBeInstanceOf(RaftbaseError)
  expect(received).toMatchObject({ code: 'DATA_DIR_LOCKED', message: 'in use' })
  expect((received as RaftbaseError).details).toEqual({ field: 'name' })
  const bug = new TypeError('x is not a function')
  const { message, stack } = bug
  // The stack trace is that of the other thread.
  const failure = deserializeError(structuredClone(serializeError(bug)))
  expect(failure).toMatchObject({ code: 'INTERNAL', cause: { message, stack } })
  expect(deserializeError(serializeError('thrown text'))).toMatchObject({
    cause: { message: 'thrown text' },
  })
})
