// A member with the smallest budget closes clients that do not read, and serves all that do.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  budgetMetric,
  etcdClient,
  expectBoundedPeak,
  expectMixWithinBudget,
  startSmallMember,
  times,
  VALUE,
} from './mixed-clients.ts'

async function lengthOf(url: string, init?: RequestInit): Promise<number> {
  return (await (await fetch(url, init)).bytes()).length
}

async function readSteadily({ body }: Response): Promise<void> {
  let bytes = 0
  for await (const { length } of body as AsyncIterable<Uint8Array>) {
    bytes += length
    if (bytes > 20 * VALUE.length) return
    await setTimeout(length / 5000)
  }
}

describe.each(['own', 'node'])('with -client-http2=%s', (http2) => {
  test.each([2, 3])('clients that never read stay within the budget (seed %i)', async (seed) => {
    await expectMixWithinBudget(await startSmallMember(http2), { seed, extraCount: 30 })
  })

  test('readers that request many times the budget at once get everything', async () => {
    const { member, client } = await startSmallMember(http2)
    const gateway = `http://127.0.0.1:${member.clientPort}/v3/kv/range`
    const body = JSON.stringify({ key: btoa('a') })
    const lengths = await Promise.all([
      ...times(60, async () => (await client.range({ key: 'a' })).kvs[0]!.value.length),
      ...times(60, async (i) => {
        const watch = client.watch()
        watch.create({ key: 'b', watchId: BigInt(i), startRevision: 1n })
        await watch.next()
        const { watchId, events } = await watch.next()
        expect(watchId).toBe(BigInt(i))
        return events[0]!.kv!.value.length
      }),
      ...times(
        3,
        async () =>
          (await client.put({ key: 'c', value: VALUE, prevKv: true })).prevKv!.value.length,
      ),
      ...times(40, () => lengthOf(`${member.api}/v1/kv/a`)),
      ...times(4, () => lengthOf(`${member.api}/v1/kv`)),
      ...times(40, () => lengthOf(gateway, { method: 'POST', body })),
    ])
    expect(Math.min(...lengths)).toBe(VALUE.length)
    expect(await budgetMetric({ member }, 'paused_answers_total')).toBeGreaterThan(0)
    expect(await budgetMetric({ member }, 'closed_connections_total')).toBe(0)
    expectBoundedPeak(member)
  })
})

test('a steady reader of pipelined lists gets all of them', async () => {
  const { member, client } = await startSmallMember('own')
  const socket = connect(member.apiPort, '127.0.0.1')
  const request = 'GET /v1/kv HTTP/1.1\r\nhost: x\r\n'
  socket.write(`${request}\r\n${request}connection: close\r\n\r\n`)
  const listBytes = 3 * 6 * VALUE.length
  let waiting: Promise<unknown> | undefined
  let bytes = 0
  for await (const { length } of socket as AsyncIterable<Buffer>) {
    waiting ??= client.range({ key: 'a' })
    bytes += length
    // The first list is read at 4 MB a second.
    if (bytes < listBytes) await setTimeout(length / 4000)
  }
  await waiting
  expect(bytes).toBeGreaterThan(2 * listBytes)
})

test('a steady reader of an event above the budget stays connected, even if the member is paused', async () => {
  const { member, client } = await startSmallMember('own')
  for (let i = 0; i < 15; i++) await client.put({ key: `x${i}`, value: VALUE })
  const create = { key: btoa('x'), range_end: btoa('y'), prev_kv: true }
  const watch = () =>
    fetch(`http://127.0.0.1:${member.clientPort}/v3/watch`, {
      method: 'POST',
      body: JSON.stringify({ create_request: create }),
    })
  const responses = [await watch(), await watch()]
  await client.delete({ key: 'x', rangeEnd: 'y' })
  // The previous values count, so one of the watchers waits.
  expect(await budgetMetric({ member }, 'answer_bytes')).toBeLessThan(20 * VALUE.length)
  member.child!.kill('SIGSTOP')
  await setTimeout(3000)
  member.child!.kill('SIGCONT')
  await Promise.all(responses.map(readSteadily))
  expect(await budgetMetric({ member }, 'closed_connections_total')).toBe(0)
})

test('a reader of pipelined gateway ranges gets all of them', async () => {
  const { member } = await startSmallMember('own')
  const socket = connect(member.clientPort, '127.0.0.1')
  // The later reads are serializable, so their responses would be ready before the first.
  const requests = times(60, (i) => {
    const body = JSON.stringify({ key: btoa('a'), serializable: i > 0 })
    const head = `host: x\r\ncontent-length: ${body.length}${i === 59 ? '\r\nconnection: close' : ''}`
    return `POST /v3/kv/range HTTP/1.1\r\n${head}\r\n\r\n${body}`
  })
  socket.write(requests.join(''))
  let bytes = 0
  for await (const { length } of socket as AsyncIterable<Buffer>) bytes += length
  expect(bytes).toBeGreaterThan(80 * VALUE.length)
})

test("a steady reader with large windows stays on Node.js' HTTP/2", async () => {
  const { member, client } = await startSmallMember('node')
  for (let i = 0; i < 20; i++) await client.put({ key: `x${i}`, value: VALUE })
  // This link carries 4 MB a second.
  const link = createServer((near) => {
    const far = connect(member.clientPort, '127.0.0.1')
    for (const end of [near, far])
      end.on('error', () => near.destroy()).on('close', () => near.destroy())
    near.pipe(far).on('data', (chunk: Buffer) => {
      near.write(chunk)
      far.pause()
      void setTimeout(chunk.length / 4000).then(() => far.resume())
    })
  })
  onTestFinished(() => void link.close())
  await once(link.listen(0, '127.0.0.1'), 'listening')
  const slow = etcdClient({
    member: { ...member, clientPort: (link.address() as AddressInfo).port },
  })
  await slow.range({ key: 'none' })
  slow.grpc.session.settings({ initialWindowSize: 2 ** 30 })
  slow.grpc.session.setLocalWindowSize(2 ** 30)
  const watch = slow.watch()
  watch.create({ key: 'x', rangeEnd: 'y', prevKv: true })
  await watch.next()
  await client.delete({ key: 'x', rangeEnd: 'y' })
  await client.range({ key: 'a' })
  expect(await budgetMetric({ member }, 'closed_connections_total')).toBe(0)
  expect((await watch.next()).events).toHaveLength(20)
})
