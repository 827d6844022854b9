// Tests that a turn's calls travel as one request, and that each write is applied once.

import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Reply } from '../../../member/src/client/channel.ts'
import { NO_LEADER, refusalStatus } from '../../../member/src/server/etcd-api/error-map.ts'
import { CODES, OK, status } from '../../../member/src/net/grpc/status.ts'
import * as wire from '../../../member/src/wire/batch.gen.ts'
import { BATCH_WINDOW } from '../../../member/src/wire/batch-limits.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, Program } from './program.ts'

/** Returns a program whose session is open, and the methods that it calls from then on. */
async function start(level = 4) {
  const program = new Program(new ApplyingMember({ level }))
  const { kv } = program.cluster
  await kv.put('text', 'text')
  const methods: string[] = []
  program.intercept = (method, send) => (methods.push(method), send())
  const add = (options = {}) => kv.increment('n', options).then(({ value }) => value)
  return { program, kv, methods, add }
}

function replyOf(fields: Partial<wire.BatchResponse>): Reply {
  return { status: OK, message: wire.encodeBatchResponse(wire.newBatchResponse(fields)) }
}

test('the reads and writes of one key are one request, and each has its own result', async () => {
  const { kv, methods, add } = await start()
  const get = () => kv.get('n').then(({ value }) => value)
  const refused = outcomeOf(kv.increment('text'))
  expect(await Promise.all([get(), add(), get(), add(), get()])).toEqual([
    undefined,
    1,
    '1',
    2,
    '2',
  ])
  expect([refused.error, methods]).toEqual(['INVALID_ARGUMENT', ['Batch']])
})

test('a read of a deadline does not see the touch that follows it', async () => {
  const { kv, methods } = await start()
  const touch = (ttlSeconds: number) => kv.touch('text', { ttlSeconds })
  const [first, read] = await Promise.all([touch(10), kv.expiry('text'), kv.get('text')])
  expect([read, methods.splice(0)]).toEqual([first, ['Batch']])
  const [before, second, between] = await Promise.all([
    kv.expiry('text'),
    touch(20),
    kv.expiry('text'),
    touch(30),
  ])
  expect([before, between]).toEqual([first, second])
  expect(methods).toEqual(['Deadlines', 'Batch'])
})

test('a read that a write follows does not show a key long past its deadline', async () => {
  const { program, kv } = await start()
  await kv.put('token', '', { ttlSeconds: 1 })
  await program.pass(5000)
  const details = { reason: 'overdue' }
  await expect(Promise.all([kv.get('token'), kv.delete('token')])).rejects.toMatchObject({
    code: 'TIMEOUT',
    details,
  })
})

test('the writes of a batch keep their order across keys', async () => {
  const { kv } = await start()
  const written = await Promise.all(['a', 'a', 'b'].map((key) => kv.put(key, '')))
  expect(written.map(({ revision }) => revision)).toEqual([3, 4, 5])
})

test('a read does not fail with the writes of its batch', async () => {
  const { program, kv } = await start()
  program.once('Batch', async () => ({
    status: status('resourceExhausted', 'database space exceeded'),
  }))
  const written = outcomeOf(kv.put('text', ''))
  expect([(await kv.get('text')).value, written.error]).toEqual(['text', 'NO_SPACE'])
})

test('a program that blocks before its call has left does not use up the timeout', async () => {
  const { program, add } = await start()
  program.once('Batch', async () => LOST)
  const outcome = outcomeOf(add())
  program.blockedMs += 11_000
  await program.pass(100)
  expect(outcome).toEqual({ value: 1 })
})

test('a turn beyond the limits of a batch is split', async () => {
  const { kv, methods, add } = await start()
  expect((await Promise.all(Array.from({ length: 1100 }, () => add()))).at(-1)).toBe(1100)
  await Promise.all(Array.from({ length: 400 }, (_, i) => kv.put(`${i}`, 'v'.repeat(900))))
  expect(methods).toHaveLength(3 + 2)
})

test('a batch that a proxy finds too large is split, and later ones are for a minute', async () => {
  const { program, methods, add } = await start()
  program.once('Batch', async () => ({ status: status('resourceExhausted', 'too large') }))
  expect(await Promise.all([add(), add()])).toEqual([1, 2])
  expect(methods.splice(0)).toEqual(['Batch', 'Batch'])
  program.blockedMs += 60_000
  await Promise.all([add(), add()])
  expect(methods).toEqual(['Batch'])
})

const FAULTS: Record<string, (send: () => Promise<Reply>) => Promise<Reply>> = {
  'the request is lost': async () => LOST,
  'the response is lost': (send) => send().then(() => LOST),
  'a proxy repeats the request': (send) => send().then(send),
  "a proxy's second copy is refused": (send) => send().then(() => ({ status: NO_LEADER })),
}

test.each(Object.keys(FAULTS))('writes are applied once if %s', async (fault) => {
  const { program, kv, add } = await start()
  const double = () => kv.transaction(async (t) => t.put('n', 2 * Number((await t.get('n')).value)))
  for (const write of [add, double]) {
    program.once('Batch', FAULTS[fault]!)
    await Promise.all([write(), program.pass(100)])
  }
  expect((await kv.get('n')).value).toBe('2')
})

test.each([
  {
    fault: async () => ({ status: NO_LEADER, isDirect: true as const }),
    error: 'NO_LEADER',
    value: 1,
  },
  { fault: FAULTS["a proxy's second copy is refused"]!, error: 'OUTCOME_UNKNOWN', value: 2 },
  { fault: FAULTS['the response is lost']!, error: 'OUTCOME_UNKNOWN', value: 2 },
])('a retry leaves out a call that ended with $error', async ({ fault, error, value }) => {
  const { program, add } = await start()
  program.once('Batch', fault)
  const outcomes = [add({ timeoutMs: 10 }), add()].map(outcomeOf)
  await program.pass(100)
  expect(outcomes).toEqual([{ error }, { value }])
})

test.each([
  { reply: { status: NO_LEADER }, error: 'OUTCOME_UNKNOWN' },
  { reply: { status: NO_LEADER, isDirect: true as const }, error: 'NO_LEADER' },
])('an unbatched write ends with $error after refusals', async ({ reply, error }) => {
  const { program, add } = await start(3)
  program.intercept = async () => ({ status: NO_LEADER, isDirect: true })
  program.once('Increment', async () => reply)
  const outcome = outcomeOf(add({ timeoutMs: 300 }))
  await program.pass(500)
  expect(outcome).toEqual({ error })
})

test('a slow batch keeps its result, and later ones stay within the window', async () => {
  const { program, kv, add } = await start()
  program.once('Batch', FAULTS['the response is lost']!)
  const slow = add()
  await setImmediate()
  for (let i = 1; i < BATCH_WINDOW; i++) await kv.put('other', '')
  expect(await Promise.all([slow, kv.put('other', ''), program.pass(100)])).toContain(1)
})

test('a refused write is retried only if no later write of its key was applied', async () => {
  const { program, kv } = await start()
  const overloaded = { code: CODES.resourceExhausted, message: 'etcdserver: too many requests' }
  const refused = wire.newCallResult({ status: wire.newCallStatus(overloaded) })
  const done = wire.newCallResult()
  program.once('Batch', async () => replyOf({ results: [refused, done, refused, done] }))
  const outcomes = [1, 2, 3].map((i) => outcomeOf(kv.put('a', i)))
  const read = kv.get('a')
  await program.pass(100)
  expect(outcomes.map(({ error }) => error)).toEqual(['OVERLOADED', undefined, undefined])
  expect((await read).value).toBe('3')
})

test('a write is not refused for the lack of an earlier one that is retried', async () => {
  const { program, kv } = await start()
  const results = [NO_LEADER, refusalStatus('keyNotFound')].map(({ code, message }) =>
    wire.newCallResult({ status: wire.newCallStatus({ code, message }) }),
  )
  program.once('Batch', async () => replyOf({ results }))
  await Promise.all([kv.put('a', 1), kv.put('a', 2, { keepTtl: true }), program.pass(100)])
  expect((await kv.get('a')).value).toBe('2')
})

test('a write that may be older than the loss of its session is not sent again', async () => {
  const { program, add } = await start()
  program.once('Batch', async (send) => {
    await send()
    program.blockedMs += 600
    return replyOf({ isForgotten: true, idleMs: 1000 })
  })
  const details = { reason: 'sessionForgotten' }
  await expect(add()).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN', details })
  expect(await add()).toBe(2)
})

test.each([3, 4])('a client goes on in a cluster that is restored at level %i', async (level) => {
  const { program, add } = await start()
  program.moveTo(new ApplyingMember({ level }))
  const outcomes = [add(), add()].map(outcomeOf)
  await program.pass(2000)
  expect(outcomes).toEqual([{ value: 1 }, { value: 2 }])
})

test('a running client begins to batch once its cluster can', async () => {
  const { program, methods, add } = await start(3)
  await add()
  program.moveTo(new ApplyingMember({ level: 4 }))
  await program.pass(1000)
  await add()
  expect(methods).toEqual(['Increment', 'Batch', 'Batch'])
})

test('a client works behind a proxy that bars batches', async () => {
  const program = new Program(new ApplyingMember({ level: 4 }))
  const barred = { status: { ...status('permissionDenied', ''), details: { httpStatus: 403 } } }
  program.intercept = async (method, send) => (method === 'Batch' ? barred : send())
  expect(await program.cluster.kv.put('a', '')).toEqual({ revision: 2 })
})

const countOf = async (entries: AsyncIterable<unknown>) => (await Array.fromAsync(entries)).length

test.each([10, 5000])(
  'a list and a delete of %i keys keep their places among writes',
  async (count) => {
    const { program, kv, methods } = await start()
    await Promise.all(Array.from({ length: count }, (_, i) => kv.put(`p/${i}`, '')))
    const list = (options = {}) => countOf(kv.list({ prefix: 'p/', ...options }))
    const put = (key: string) => kv.put(key, '').then(() => 'put')
    const remove = () => kv.delete({ prefix: 'p/' }).then((deleted) => deleted.count)
    methods.length = 0
    expect([await Promise.all([list({ limit: 3 }), put('p/0')]), methods]).toEqual([
      [3, 'put'],
      ['Batch'],
    ])
    program.once('Batch', FAULTS['the response is lost']!)
    const calls = [
      list(),
      put('p/x'),
      list({ reverse: true }),
      put('p/y'),
      remove(),
      put('p/z'),
      list(),
    ]
    await program.pass(1000)
    expect(await Promise.all(calls)).toEqual([count, 'put', count + 1, 'put', count + 2, 'put', 1])
    // The large delete is deferred until it has an entry of its own.
    expect(methods.filter((method) => method === 'Batch')).toHaveLength(count === 10 ? 2 : 5)
  },
)

test('a long list that a write follows outlasts a compaction', async () => {
  const { program, kv } = await start()
  await Promise.all(Array.from({ length: 5000 }, (_, i) => kv.put(`p/${i}`, '')))
  const entries = kv.list({ prefix: 'p/' })
  await Promise.all([entries.next(), kv.put('p/0', 'new')])
  program.member.compact()
  expect(await countOf(entries)).toBe(4999)
})

test('a read that comes too late for its revision may be repeated, and shows no later write', async () => {
  const { program, kv } = await start()
  program.once('Batch', (send) => send().then(() => (program.member.compact(), LOST)))
  const list = (options = {}) => countOf(kv.list({ prefix: 't', ...options }))
  const calls = [list(), kv.expiry('text'), list({ compacted: 'continue' }), kv.delete('text')]
  const [results] = await Promise.all([Promise.allSettled(calls), program.pass(100)])
  const late = { reason: { code: 'TIMEOUT', details: { reason: 'overtaken' } } }
  expect(results).toMatchObject([late, late, { value: 0 }, { value: { count: 1 } }])
})

test.each([false, true])(
  'writes are applied once if an older member refuses their batch (applied before: %s)',
  async (isApplied) => {
    const { program, kv, add } = await start()
    program.once('Batch', async (send) => {
      if (isApplied) await send()
      return { status: status('invalidArgument', 'a write with a range must be the only write') }
    })
    const calls = [
      add(),
      kv.get('text'),
      countOf(kv.list({ prefix: 't' })),
      kv.delete({ prefix: 't' }),
      add(),
    ]
    expect(await Promise.all(calls)).toMatchObject([1, { value: 'text' }, 1, { count: 1 }, 2])
  },
)
