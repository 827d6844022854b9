// A Socket.IO client that records its events until the test ends.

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
