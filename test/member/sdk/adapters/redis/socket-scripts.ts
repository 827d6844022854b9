// Generates calls of two Socket.IO servers and an emitter, and returns their results and the events
// that each client has got.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Server } from 'socket.io'
import { onTestFinished } from 'vitest'
import type { Prng } from '../../../../../lib/prng.ts'
import { DEADLINE_MS, eventually } from '../../../../support/eventually.ts'
import { connectClient, lose, resume } from '../support/socket-io-client.ts'
import type { Side } from './sides.ts'
import { pick, type Script } from './store-scripts.ts'

const STEPS = 25
const ROOMS = ['red', 'blue', 'client0', 'client1', 'client2', 'client3']
const VALUES = [undefined, null, 0, 'text', { list: [1, { at: new Date(0) }] }]

export async function startChat(side: Side, { recovers }: { recovers: boolean }) {
  const start = async () => {
    const http = createServer()
    const recovery = recovers && { connectionStateRecovery: {} }
    const io = new Server(http, { adapter: side.adapter(recovers), ...recovery })
    onTestFinished(() => io.close())
    io.on('echo', (index: number, ack?: (value: unknown) => void) => ack?.(VALUES[index]))
    await once(http.listen(0, '127.0.0.1'), 'listening')
    return { io, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
  }
  const servers = [await start(), await start()]
  const connect = async (i: number) => {
    const { io, url } = servers[i % 2]!
    const client = await connectClient(url)
    client.socket.on('who', (ack) => ack(i))
    const socket = io.sockets.sockets.get(client.id)!
    socket.data = { i }
    await socket.join(`client${i}`)
    return client
  }
  const clients = await Promise.all([0, 1, 2, 3].map(connect))
  for (const { io } of servers)
    await eventually(async () => (await io.sockets.adapter.serverCount()) === 2)
  let mark = 0
  /** Waits until the earlier calls of these senders have reached every connected client. */
  const settle = async (...senders: Pick<Server, 'emit'>[]): Promise<void> => {
    for (const sender of [...senders, ...servers.map(({ io }) => io)]) {
      sender.emit('mark', ++mark)
      await eventually(() =>
        clients.every(({ socket, seen }) => !socket.connected || seen.at(-1)?.[1] === mark),
      )
    }
  }
  return { servers, clients, settle }
}

function select(prng: Prng, io: Server) {
  const some = (count: number) => Array.from({ length: prng.next(count) }, () => pick(prng, ROOMS))
  return io.to(some(3)).except(some(2))
}

/** No event is awaited. A change of rooms comes last, because Redis applies it with a delay. */
function burst(prng: Prng, io: Server): void {
  for (let count = prng.next(4); count > 0; count--) {
    select(prng, io).emit('event', pick(prng, [...VALUES, { bytes: Buffer.of(1, 10) }]), count)
  }
  select(prng, io)[pick(prng, ['socketsJoin', 'socketsLeave'] as const)](ROOMS[prng.next(2)]!)
}

function known(rooms: Iterable<string>): string[] {
  return [...rooms].filter((room) => ROOMS.includes(room)).toSorted()
}

async function socketsOf(selection: Pick<Server, 'fetchSockets'>): Promise<string[]> {
  const sockets = await selection.fetchSockets()
  return sockets.map(({ data, rooms }) => JSON.stringify([data, known(rooms)])).toSorted()
}

const broadcasts: Script = async (side, prng) => {
  const { servers, clients, settle } = await startChat(side, { recovers: false })
  const emitter = side.emitter() as unknown as Server
  const results: unknown[] = []
  for (let step = 0; step < STEPS; step++) {
    const { io } = pick(prng, servers)
    const sender = pick(prng, [io, emitter])
    sender.of('other').emit('event', 'for nobody')
    burst(prng, sender)
    await settle(sender)
    const adapter = io.sockets.adapter as unknown as { allRooms(): Promise<Set<string>> }
    const questions = [
      () => socketsOf(select(prng, io)),
      () => socketsOf(io.local),
      async () => new Set(await select(prng, io).timeout(DEADLINE_MS).emitWithAck('who')),
      () => io.serverSideEmitWithAck('echo', prng.next(VALUES.length)),
      () => {
        emitter.serverSideEmit('echo', step)
        return Promise.all(servers.map((server) => once(server.io.sockets, 'echo')))
      },
      () => adapter.allRooms().then(known),
    ]
    results.push(await pick<() => Promise<unknown>>(prng, questions)())
  }
  pick(prng, [servers[0]!.io, emitter]).disconnectSockets()
  await eventually(() => clients.every(({ socket }) => !socket.connected))
  return [
    ...results,
    ...clients.map(({ seen }) => seen.map((event) => event[0] === 'who' || event)),
  ]
}

const recovery: Script = async (side, prng) => {
  const { servers, clients, settle } = await startChat(side, { recovers: true })
  const results: unknown[] = []
  for (let step = 0; step < STEPS; step++) {
    const { io } = pick(prng, servers)
    burst(prng, io)
    await settle(io)
    // One client stays on each server, so that `settle` waits for both.
    const client = pick(prng, clients.slice(2))
    const home = servers.find((server) => server.io.sockets.sockets.has(client.id))
    if (home === undefined) results.push(await resume(client, pick(prng, servers).url))
    else await lose(client, home.io)
    results.push(await socketsOf(io))
  }
  // The last argument of an event is its offset, whose form is the adapter's own.
  return [...results, ...clients.map(({ seen }) => seen.map((event) => event.slice(0, -1)))]
}

export const SOCKET_SCRIPTS: Record<string, Script> = {
  'Socket.IO': broadcasts,
  "Socket.IO's connection state recovery": recovery,
}
