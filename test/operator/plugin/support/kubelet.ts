// The kubelet endpoints that a real API server calls, for pods that are test processes: logs, and
// port-forward over a WebSocket as container runtimes implement it.

import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { createServer, type Server } from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { type WebSocket, WebSocketServer } from 'ws'
import { testCa, leaf } from '../../../support/certificates.ts'

const FOLLOW_EVERY_MS = 20

export interface ServedPod {
  /** The address of the pod's ports, or undefined if it has none. */
  readonly address?: string
  /** Each line begins with its time and a space. */
  readonly log: () => readonly string[]
}

export class Kubelet {
  /** The pods by `NAMESPACE/NAME`. */
  readonly pods = new Map<string, ServedPod>()
  /** A tunnel breaks at a request that begins with one of these. Each entry breaks one tunnel. */
  readonly breaksAt: string[] = []
  readonly #server: Server
  readonly #sockets: WebSocketServer
  readonly #followers = new Set<ServerResponse>()

  private constructor() {
    const { certificate: cert, key } = leaf(testCa())
    this.#server = createServer({ cert, key }, (request, response) => this.#log(request, response))
    this.#sockets = new WebSocketServer({ server: this.#server })
    this.#sockets.on('connection', (socket, request) => this.#forward(socket, request))
  }

  static async start(): Promise<Kubelet> {
    const kubelet = new Kubelet()
    await once(kubelet.#server.listen(0, '127.0.0.1'), 'listening')
    return kubelet
  }

  /** The status of a Node that points to this kubelet. */
  get nodeStatus(): object {
    const { port } = this.#server.address() as AddressInfo
    const addresses = [{ type: 'InternalIP', address: '127.0.0.1' }]
    return { addresses, daemonEndpoints: { kubeletEndpoint: { Port: port } } }
  }

  get followerCount(): number {
    return this.#followers.size
  }

  /** Drops all connections, as a restart would. */
  breakConnections(): void {
    for (const response of this.#followers) response.destroy()
    for (const socket of this.#sockets.clients) socket.terminate()
  }

  async stop(): Promise<void> {
    this.breakConnections()
    this.#server.closeAllConnections()
    await new Promise((resolve) => this.#server.close(resolve))
  }

  #find({ url }: IncomingMessage) {
    const { pathname, searchParams: query } = new URL(url!, 'https://kubelet')
    return { pod: this.pods.get(pathname.split('/').slice(2, 4).join('/')), query }
  }

  #log(request: IncomingMessage, response: ServerResponse): void {
    const { pod, query } = this.#find(request)
    if (pod === undefined) {
      response.writeHead(400).end('container "member" is waiting to start')
      return
    }
    const sinceMs = Date.parse(query.get('sinceTime') ?? '1970-01-01T00:00:00Z')
    let sent = Math.max(0, pod.log().length - Number(query.get('tailLines') ?? Infinity))
    const send = () => {
      const lines = pod.log().slice(sent)
      sent += lines.length
      for (const line of lines) {
        const space = line.indexOf(' ')
        if (Date.parse(line.slice(0, space)) < sinceMs) continue
        response.write(`${query.has('timestamps') ? line : line.slice(space + 1)}\n`)
      }
    }
    response.flushHeaders()
    send()
    if (!query.has('follow')) return void response.end()
    const timer = setInterval(send, FOLLOW_EVERY_MS)
    this.#followers.add(response)
    response.once('close', () => {
      clearInterval(timer)
      this.#followers.delete(response)
    })
  }

  #forward(socket: WebSocket, request: IncomingMessage): void {
    const { pod, query } = this.#find(request)
    const port = Number(query.get('port'))
    const send = (channel: number, data: Buffer) =>
      socket.send(Buffer.concat([Buffer.of(channel), data]))
    socket.on('error', () => socket.terminate())
    for (const channel of [0, 1]) send(channel, Buffer.of(port & 0xff, port >> 8))
    if (pod?.address === undefined) {
      send(1, Buffer.from(`error forwarding port ${port}: connection refused`))
      socket.close()
      return
    }
    const inner = connect(port, pod.address).setNoDelay()
    inner.on('data', (data: Buffer) => send(0, data))
    inner.on('error', (error) =>
      send(1, Buffer.from(`error forwarding port ${port}: ${error.message}`)),
    )
    inner.on('close', () => socket.close())
    socket.on('message', (message: Buffer) => {
      const [start] = this.breaksAt
      if (start === undefined || !message.toString('latin1', 1).startsWith(start)) {
        inner.write(message.subarray(1))
        return
      }
      this.breaksAt.shift()
      inner.destroy()
    })
    socket.on('close', () => inner.destroy())
  }
}
