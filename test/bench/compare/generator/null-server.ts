// A server that answers every call with a revision and does nothing else. Against it the generator shows what it costs and how
// much it can offer. As a program it prints its port, and ends when its standard input closes.

import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import * as h2 from './frames.ts'
import { bytesField, numberField } from './protobuf.ts'

const STATUS_200 = Buffer.of(0x88)
const ANSWER = bytesField(1, numberField(3, 1))
const TRAILERS = Buffer.from('\x00\x0bgrpc-status\x010', 'latin1')

function serve(socket: Socket): void {
  const output = new h2.FrameOutput(socket)
  let kept: Buffer = h2.NOTHING
  let prefaceBytes = h2.PREFACE.length
  output.openWindows()
  socket.on('error', () => socket.destroy())
  socket.on('data', (chunk: Buffer) => {
    const bytes = kept.length === 0 ? chunk : Buffer.concat([kept, chunk])
    const from = Math.min(prefaceBytes, bytes.length)
    prefaceBytes -= from
    let dataBytes = 0
    const rest = h2.eachFrame(bytes, from, bytes.length, (type, flags, stream, start, end) => {
      if (type !== h2.DATA) return
      dataBytes += end - start
      if (!(flags & h2.END_STREAM)) return
      output.frame(h2.HEADERS, h2.END_HEADERS, stream, STATUS_200)
      output.message(0, stream, ANSWER)
      output.frame(h2.HEADERS, h2.END_HEADERS | h2.END_STREAM, stream, TRAILERS)
    })
    kept = bytes.subarray(rest)
    if (dataBytes > 0) output.windowUpdate(0, dataBytes)
    output.flush()
  })
}

const server = createServer({ noDelay: true }, serve).listen({ host: '127.0.0.1', port: 0 })
await once(server, 'listening')
console.log((server.address() as AddressInfo).port)
process.stdin.on('close', () => process.exit(0)).resume()
