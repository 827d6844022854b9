// Tests what subscribers receive when writes are batched, lost, delayed or refused.

import { expect, test } from 'vitest'
import type { Reply } from '../../../member/src/client/channel.ts'
import { EXPIRING_TXN } from '../../../member/src/client/methods.ts'
import { NO_LEADER } from '../../../member/src/server/etcd-api/error-map.ts'
import { status } from '../../../member/src/net/grpc/status.ts'
import type { Message } from '../../../member/src/sdk/index.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'
import { LOST, outcomeOf, Program } from './program.ts'

const WRITE = EXPIRING_TXN.path.split('/').at(-1)!

function collect(messages: AsyncIterable<Message>) {
  const seen: string[] = []
  const read = async (): Promise<void> => {
    for await (const { value } of messages) seen.push(value)
  }
  return { seen, outcome: outcomeOf(read()) }
}

function start(level = 3) {
  const program = new Program(new ApplyingMember({ level }))
  const { cluster, member } = program
  return { program, cluster, member, ...collect(cluster.subscribe('t')) }
}

test.each([2, 3])('at level %i, the messages of one turn are one write', async (level) => {
  const { program, cluster, member, seen } = start(level)
  const reused = Buffer.from('bytes')
  const sent = ['text', '', { a: 1 }, reused].map((message) => cluster.publish('t', message))
  reused.fill(0)
  const others = ['tt', 't/u', 't/~u'].map((topic) => cluster.publish(topic, 'other'))
  await program.pass(500)
  await Promise.all(others)
  expect(seen).toEqual(['text', '', '{"a":1}', 'bytes'])
  expect(await Promise.all(sent)).toEqual(Array.from(sent, () => ({ revision: 2 })))
  expect(member.store.revision).toBe(5)
})

type Fault = (send: () => Promise<Reply>, delay: (send: () => unknown) => void) => Promise<Reply>
const FAULTS: Record<string, Fault> = {
  'response is lost': (send) => send().then(() => LOST),
  'request is lost': async () => LOST,
  'request is delayed': async (send, delay) => (delay(send), LOST),
}

test.each(Object.keys(FAULTS))('a message whose %s arrives once and in order', async (fault) => {
  const { program, cluster, seen } = start()
  const sent = [outcomeOf(cluster.publish('t', 'a'))]
  await program.pass(500)
  let delayed: (() => unknown) | undefined
  program.once(WRITE, (send) => {
    sent.push(outcomeOf(cluster.publish('t', 'c')))
    return FAULTS[fault]!(send, (late) => (delayed = late))
  })
  sent.push(outcomeOf(cluster.publish('t', 'b')))
  await program.pass(500)
  await delayed?.()
  await program.pass(500)
  expect(seen).toEqual(['a', 'b', 'c'])
  expect(sent).toEqual([2, 3, 4].map((revision) => ({ value: { revision } })))
})

test.each([0, 1])(
  'a write in doubt whose key is gone is not sent again, after %i earlier writes',
  async (count) => {
    const { program, cluster, seen } = start()
    const earlier = Array.from({ length: count }, () => 'a')
    for (const message of earlier) outcomeOf(cluster.publish('t', message))
    await program.pass(500)
    program.once(WRITE, async (send) => {
      await send()
      await new Program(program.member).cluster.kv.delete({ prefix: 'topic/' })
      return LOST
    })
    const doubtful = outcomeOf(cluster.publish('t', 'b'))
    await program.pass(500)
    const next = outcomeOf(cluster.publish('t', 'c'))
    await program.pass(500)
    expect(seen).toEqual([...earlier, 'b', 'c'])
    expect([doubtful.error, next.error]).toEqual(['OUTCOME_UNKNOWN', undefined])
  },
)

test('each message keeps its own timeout and signal, and one that was not sent never arrives', async () => {
  const { program, cluster, seen } = start()
  const { intercept } = program
  program.intercept = async () => ({ status: NO_LEADER })
  const aborter = new AbortController()
  const sent = [{ timeoutMs: 200 }, { timeoutMs: Infinity }].map((options, i) =>
    outcomeOf(cluster.publish('t', `sent ${i}`, options)),
  )
  await program.pass(100)
  const queued = [{ timeoutMs: 200 }, { signal: aborter.signal }].map((options) =>
    outcomeOf(cluster.publish('t', 'queued', options)),
  )
  aborter.abort('given up')
  await program.pass(300)
  expect(sent).toEqual([{ error: 'OUTCOME_UNKNOWN' }, {}])
  expect(queued).toEqual([{ error: 'TIMEOUT' }, { error: 'given up' }])
  program.intercept = intercept
  await program.pass(1000)
  expect(seen).toEqual(['sent 0', 'sent 1'])
})

test('the queue of a publisher is bounded, and has room again once it is written', async () => {
  const { program, cluster } = start()
  const aborter = new AbortController()
  const large = Buffer.alloc(1024 * 1024)
  for (let i = 0; i < 64; i++) outcomeOf(cluster.publish(`t${i}`, large, aborter))
  const refused = cluster.publish('t', '')
  aborter.abort()
  await expect(refused).rejects.toMatchObject({
    code: 'OVERLOADED',
    details: { reason: 'publishQueueFull' },
  })
  const later = outcomeOf(cluster.publish('t', ''))
  await program.pass(500)
  expect(later).toEqual({ value: { revision: 2 } })
})

test('a batch that is too large for the cluster is split', async () => {
  const { program, cluster, seen } = start()
  program.once(WRITE, async () => ({
    status: status('invalidArgument', 'etcdserver: request is too large'),
  }))
  const sent = ['a', 'b', 'c'].map((message) => outcomeOf(cluster.publish('t', message)))
  await program.pass(1000)
  expect(seen).toEqual(['a', 'b', 'c'])
  expect(sent).toEqual([2, 2, 3].map((revision) => ({ value: { revision } })))
})

test('a subscriber resumes after a lost connection, and gets an error if it has missed messages', async () => {
  const { program, cluster, member } = start()
  const subscription = cluster.subscribe('t')
  await subscription.started
  const miss = async (...messages: string[]): Promise<void> => {
    program.messagesLeft = 0
    for (const message of messages) {
      outcomeOf(cluster.publish('t', message))
      await program.pass(500)
    }
  }
  await miss('a', 'b')
  program.disconnect()
  await program.pass(500)
  await miss('c', 'd')
  member.compact()
  program.disconnect()
  await program.pass(500)
  expect((await subscription.next()).value?.value).toBe('a')
  expect((await subscription.next()).value?.value).toBe('b')
  await expect(subscription.next()).rejects.toMatchObject({
    code: 'REVISION_COMPACTED',
    message: expect.stringMatching(/slow or disconnected.*subscribe again/),
    details: { reason: 'fellBehind', topic: 't' },
  })
})

test('a subscription starts once a member has it, and ends at a value that is no batch', async () => {
  const program = new Program()
  const { cluster, member } = program
  program.watchRefusal = NO_LEADER
  const subscription = cluster.subscribe('t')
  const started = outcomeOf(subscription.started)
  await program.pass(500)
  expect('value' in started).toBe(false)
  program.watchRefusal = undefined
  await program.pass(500)
  expect('value' in started).toBe(true)
  member.put(`topic/t/~${'0'.repeat(24)}`, 'by hand')
  const { outcome } = collect(subscription)
  await program.pass(100)
  expect([outcome, member.watching.count]).toEqual([{ error: 'INVALID_ARGUMENT' }, 0])
})

test.each([
  ['topic', '', 'a'],
  ['topic', '\ud800', 'a'],
  ['message', 't', undefined],
  ['message', 't', new Map()],
])('publish names a bad %s', async (field, topic, message) => {
  await expect(new Program().cluster.publish(topic, message!)).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    details: { field },
  })
})

const closed = (call: string) => ({
  code: 'SHUTTING_DOWN',
  message: `${call}: this program's member or client has been closed`,
})

test('close ends subscribe, watchInstances and watch without an error, but not later calls', async () => {
  const program = new Program(new ApplyingMember({ level: 3 }))
  const { cluster } = program
  const instances = cluster.watchInstances()
  await instances.next()
  const loops = [cluster.subscribe('t'), instances, cluster.watch()]
  const ends = Promise.allSettled(loops.map((loop) => loop.next()))
  await program.pass(0)
  await cluster.close()
  const ended = { value: { done: true } }
  expect(await ends).toMatchObject([ended, ended, ended])
  await expect(cluster.watch().next()).rejects.toMatchObject(closed('watch'))
  await expect(cluster.subscribe('t').next()).rejects.toMatchObject(closed('subscribe'))
  await expect(cluster.watchInstances().next()).rejects.toMatchObject({ code: 'SHUTTING_DOWN' })
})

test('in a nearly full store, only the messages fail that do not fit by themselves', async () => {
  const { program, cluster, member, seen } = start()
  member.entryQuotaBytes = 16 * 5000
  let writeCount = 0
  program.intercept = (method, send) => ((writeCount += Number(method === WRITE)), send())
  const small = Array.from({ length: 200 }, (_, i) => String(i).padEnd(100))
  const large = small.map((message) => message.padEnd(5000))
  const sent = [...large, ...small].map((message) => outcomeOf(cluster.publish('t', message)))
  await program.pass(4000)
  expect(sent.slice(0, 200)).toEqual(large.map(() => ({ error: 'NO_SPACE' })))
  expect(seen).toEqual(small)
  expect(writeCount).toBeLessThan(30)
})

test('a message arrives once if a proxy repeats a write that has no session', async () => {
  const { program, cluster, seen } = start()
  program.once(WRITE, (send) => send().then(send))
  await Promise.all([cluster.publish('t', 'once'), program.pass(500)])
  expect(seen).toEqual(['once'])
})
