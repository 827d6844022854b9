// Opens one connection to a port of a pod, through the API server's port-forward over a WebSocket.
// The first byte of each message is its channel, 0 for data and 1 for errors, and each channel
// begins with the port in two bytes. This is the only module that imports ws.

import { Duplex } from 'node:stream'
import { type ClientOptions, WebSocket } from 'ws'
import type { Credentials } from '../../src/kube/cluster-access.ts'
import { Failure } from '../failure.ts'
import { refusalOf } from './refusal.ts'

const PROTOCOL = 'v4.channel.k8s.io'
const DATA = 0
const PORT_BYTES = 2
const OPEN_TIMEOUT_MS = 20_000
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024

/** The Kubernetes library's PortForward has no backpressure, and drops the body of a refusal. */
export function openTunnel(
  url: URL,
  { headers, tls, proxy }: Credentials,
  onUnauthorized: () => void,
): Promise<Duplex> {
  const socket = new WebSocket(url, PROTOCOL, {
    ...({ ...tls, headers, agent: proxy } as ClientOptions),
    handshakeTimeout: OPEN_TIMEOUT_MS,
    maxPayload: MESSAGE_BYTES_MAX,
    perMessageDeflate: false,
  })
  return new Promise((resolve, reject) => {
    socket.on('error', (error) => {
      reject(new Failure('unreachable', `port-forward has failed (${error.message})`))
    })
    socket.once('unexpected-response', (_request, response) => {
      if (response.statusCode === 401) onUnauthorized()
      void refusalOf(response, url.pathname)
        .then(({ kind, message }) => {
          throw new Failure(kind === 'forbidden' ? kind : 'unreachable', message)
        })
        .catch(reject)
        .finally(() => socket.terminate())
    })
    socket.once('open', () => resolve(streamOf(socket)))
  })
}

function streamOf(socket: WebSocket): Duplex {
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => socket.resume(),
    write: (chunk: Buffer, _encoding, done) => {
      socket.send(Buffer.concat([Buffer.of(DATA), chunk]), done)
    },
    // The protocol cannot close one direction alone.
    final: (done) => {
      socket.close()
      done()
    },
    destroy: (error, done) => {
      socket.terminate()
      done(error)
    },
  })
  // The caller learns of an error through its own listener, which it may add a moment later, or
  // through the close that follows.
  stream.on('error', () => undefined)
  const begun = new Set<number>()
  socket.on('message', (message: Buffer) => {
    const channel = message[0] ?? DATA
    const data = message.subarray(begun.has(channel) ? 1 : 1 + PORT_BYTES)
    begun.add(channel)
    if (data.length === 0) return
    if (channel !== DATA) stream.destroy(new Error(data.toString()))
    else if (!stream.push(data)) socket.pause()
  })
  socket.on('error', (error) => stream.destroy(error))
  socket.once('close', () => stream.push(null))
  // An agent of node:http calls these methods on the connections that it keeps. A tunnel has
  // nothing to tune.
  const same = () => stream
  return Object.assign(stream, { ref: same, unref: same, setKeepAlive: same, setTimeout: same })
}
