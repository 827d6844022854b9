// Runs Socket.IO and plain topics in three processes, while the leader and then the majority fail.

import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../../member/src/sdk/index.ts'
import { Instances } from './support/instances.ts'
import { connectClient } from './support/socket-io-client.ts'

const APP = join(import.meta.dirname, 'support/socket-io-app.ts')
const NUMBERS = Array.from({ length: 200 }, (_, i) => i)
const KILL_AT = 50

/** Starts a client that publishes to a topic and records its messages. */
async function startSubscriber(ports: readonly number[]) {
  const cluster = connect({ endpoints: ports.map((port) => `http://127.0.0.1:${port}`) })
  const subscription = cluster.subscribe('numbers')
  const seen: unknown[][] = []
  const reading = Array.fromAsync(subscription, (message) => seen.push(message.json<unknown[]>()))
  onTestFinished(async () => {
    await subscription.return()
    await Promise.all([reading, cluster.close()])
  })
  await subscription.started
  return { cluster, seen }
}

function numbersOf(sender: unknown, events: readonly unknown[][]): unknown[] {
  return events.filter((event) => event.at(-2) === sender).map((event) => event.at(-1))
}

test('events and messages arrive once and in order through a killed leader, and local clients need no majority', async () => {
  const instances = await Instances.started(APP)
  const leader = await instances.cluster.agreedLeader()
  const [one, two] = instances.running.filter((instance) => instance !== leader)
  const users = await Promise.all([one!, two!].map((at) => connectClient(instances.url(at))))
  const { socket, seen } = users[0]!
  const lost = await connectClient(instances.url(leader))
  await expect.poll(() => socket.emitWithAck('count')).toBe(3)
  const ports = [leader, one!, two!].map(({ clientPort }) => clientPort)
  const clients = await Promise.all([ports, ports.toReversed()].map(startSubscriber))
  await Promise.all(clients.map(({ cluster }) => cluster.publish('numbers', [])))

  const pending: Promise<unknown>[] = []
  for (const number of NUMBERS) {
    for (const user of users) user.socket.emit('say', number)
    pending.push(...clients.map(({ cluster }, i) => cluster.publish('numbers', [i, number])))
    await setTimeout(2)
    if (number === KILL_AT) pending.push(instances.cluster.kill(leader))
  }
  // This request is still addressed to the killed instance too.
  expect(await socket.emitWithAck('count')).toBe(2)
  await Promise.all(pending)
  for (const user of users) {
    for (const { name } of [one!, two!]) {
      await expect.poll(() => numbersOf(name, user.seen)).toEqual(NUMBERS)
    }
  }
  for (const i of [0, 1]) await expect.poll(() => numbersOf(i, clients[0]!.seen)).toEqual(NUMBERS)
  await expect.poll(() => clients[1]!.seen).toEqual(clients[0]!.seen)

  await instances.cluster.kill(two!)
  socket.emit('say', -1)
  // The event precedes this answer, so it has not waited for the cluster.
  await socket.emitWithAck('reports')
  expect(seen.at(-1)).toEqual(['said', one!.name, -1])
  const reports = async () => {
    const all = (await socket.emitWithAck('reports')) as string[]
    return all.filter((report) => report.includes('available'))
  }
  const outage = "the cluster is unavailable, so events reach only this server's clients"
  await expect.poll(async () => (await reports()).at(-1)).toBe(outage)
  const before = await reports()
  expect(await socket.emitWithAck('count')).toMatch(/not sent, because the cluster is unavailable/)

  await instances.start(leader)
  await expect.poll(reports).toEqual([...before, 'the cluster is available again'])
  await expect.poll(() => socket.emitWithAck('count')).toBe(2)
  lost.socket.emit('say', -2)
  await expect.poll(() => seen.at(-1)).toEqual(['said', leader.name, -2])
})
