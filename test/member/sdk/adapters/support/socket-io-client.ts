// A Socket.IO client that records its events until the test ends.

import { once } from 'node:events'
import type { Server } from 'socket.io'
import { io } from 'socket.io-client'
import { onTestFinished } from 'vitest'

export async function connectClient(url: string) {
  const socket = io(url, { transports: ['websocket'], forceNew: true, reconnectionDelay: 20 })
  onTestFinished(() => void socket.disconnect())
  await new Promise<void>((resolve) => socket.once('connect', resolve))
  const seen: unknown[][] = []
  socket.onAny((...event: unknown[]) => seen.push(event))
  socket.on('connect', () => seen.push(['connect']))
  socket.on('disconnect', (reason) => seen.push(['disconnect', reason]))
  return { socket, id: socket.id!, seen }
}

export type Client = Awaited<ReturnType<typeof connectClient>>

/** Ends the connection as a network would, and waits until the server has noticed. */
export async function lose({ socket }: Client, server: Server): Promise<void> {
  const noticed = once(server.sockets.sockets.get(socket.id!)!, 'disconnect')
  socket.io.reconnection(false).engine.close()
  await noticed
}

/** Connects to the server that a load balancer might choose. Returns whether the state is back. */
export async function resume({ socket }: Client, url: string): Promise<boolean> {
  Reflect.set(socket.io, 'uri', url)
  await new Promise<void>((resolve) => socket.connect().once('connect', resolve))
  return socket.recovered
}
