// A Socket.IO application for instances.ts. Its clients broadcast, and ask what the adapter knows.

import { createServer } from 'node:http'
import { Server } from 'socket.io'
import type * as Entry from '../../../../../member/src/sdk/adapters/socket-io/socket-io.ts'
import { load, port, raftbase, settings } from './instance.ts'

const { createAdapter } = load('socket.io') as typeof Entry
const member = await raftbase.startMember(settings)
const reports: string[] = []
const record = (_fields: object, message: string): void => void reports.push(message)
const http = createServer((_request, response) => response.end())
const io = new Server(http)
io.adapter(createAdapter(member, { logger: { info: record, warn: record } }))

io.on('connection', (socket) => {
  socket.on('say', (number: number) => io.emit('said', settings.name, number))
  socket.on('reports', (ack: (reports: string[]) => void) => ack(reports))
  socket.on('count', (ack: (count: number | string) => void) => {
    io.fetchSockets().then(
      ({ length }) => ack(length),
      (error: Error) => ack(error.message),
    )
  })
})
http.listen(port, '127.0.0.1')
