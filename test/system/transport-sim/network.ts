// The simulated network between the members: listeners, connections and their faults. Each process
// gets its own PeerNetwork. The HTTP on top of it is that of Node.js.

import type { Prng } from '../../../lib/prng.ts'
import type {
  PeerNetwork,
  PeerPort,
  Server,
  Socket,
} from '../../../member/src/store/transport/socket.ts'
import { SimProcess } from '../../../member/src/simulator/environment/process.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'
import { Connection, type Side } from './connection.ts'
import type { WireProfile } from './pipe.ts'
import { SimSocket, type SocketOptions } from './socket.ts'

export interface NetworkOptions {
  readonly world: World
  readonly prng: Prng
  readonly wire: WireProfile
  /** This is called when a process closes one side of a connection, or ends. */
  readonly onClosed: (connection: Connection, by: Side) => void
}

/** A lost connection attempt is retried after this time, which doubles with each retry. */
const CONNECT_AGAIN_MS = 1000

interface Listening {
  readonly server: Server
  readonly process: SimProcess
  readonly accepted: Set<SimSocket>
}

type Ending = Pick<SocketOptions, 'remoteAddress' | 'allowHalfOpen' | 'onClose'>

interface Attempt {
  readonly socket: SimSocket
  readonly process: SimProcess
  readonly from: string
  readonly to: URL
}

export class SimNetwork {
  readonly #options: NetworkOptions
  /** The listeners by `host:port`. */
  readonly #listening = new Map<string, Listening>()
  readonly #connections = new Set<Connection>()
  readonly #sockets = new WeakMap<SimProcess, Set<SimSocket>>()
  /** The directions that are cut, each as `from to`. */
  readonly #cuts = new Set<string>()

  constructor(options: NetworkOptions) {
    this.#options = options
  }

  /** The connections that are open on at least one side. */
  get connections(): readonly Connection[] {
    return [...this.#connections]
  }

  /** Returns the network through which one process at `host` reaches the others. */
  networkOf(host: string, process: SimProcess): PeerNetwork {
    return {
      createListener: ({ http }) => this.#listenable({ server: http, host, process }),
      connect: (url) => this.#connect({ from: host, to: url, process }),
    }
  }

  /** Blocks all traffic from `from` to `to`. Bytes in flight wait until the cut heals. */
  cut(from: string, to: string): void {
    this.#cuts.add(`${from} ${to}`)
    this.#applyCuts()
  }

  heal(from: string, to: string): void {
    this.#cuts.delete(`${from} ${to}`)
    this.#applyCuts()
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.has(`${from} ${to}`)
  }

  /**
   * Returns the connection that carries messages from `from` to `to`, or undefined if there is
   * none.
   */
  linkOf(from: string, to: string): Connection | undefined {
    return this.connections.find(
      (connection) =>
        connection.from === from &&
        connection.to === to &&
        connection.isOpen('dialler') &&
        connection.isLink,
    )
  }

  /** Returns the number of sockets that this process has open. */
  socketCountOf(process: SimProcess): number {
    return this.#sockets.get(process)?.size ?? 0
  }

  /** Opens `count` connections that never send anything. */
  callSilently(from: string, url: string, count: number): void {
    const process = new SimProcess({ world: this.#options.world, clockRate: 1, turnMs: 0 })
    for (let i = 0; i < count; i++) {
      const socket = this.#connect({ from, to: new URL(url), process })
      socket.on('error', () => {})
      socket.resume()
    }
  }

  #onClosed(connection: Connection, by: Side): void {
    this.#options.onClosed(connection, by)
    if (!connection.isOpen('dialler') && !connection.isOpen('acceptor')) {
      this.#connections.delete(connection)
    }
  }

  #applyCuts(): void {
    for (const connection of this.#connections) {
      const { from, to } = connection
      connection.hold({ there: this.isCut(from, to), back: this.isCut(to, from) })
    }
  }

  /** Makes `server` listen in the simulation instead of on a real port. */
  #listenable(options: { server: Server; host: string; process: SimProcess }): PeerPort {
    const { server, host, process } = options
    const { world } = this.#options
    const accepted = new Set<SimSocket>()
    let port = 0
    const close = (): void => {
      this.#listening.delete(`${host}:${port}`)
    }
    process.onKill(close)
    return {
      listen: (address) =>
        new Promise((onListening) => {
          port = address.port
          this.#listening.set(`${host}:${port}`, { server, process, accepted })
          world.schedule({ delayMs: 0, owner: process, run: () => world.act(onListening) })
        }),
      address: () => ({ address: host, port, family: 'IPv4' }),
      close: async () => {
        close()
        await Promise.all(
          [...accepted].map((socket) => new Promise((closed) => socket.once('close', closed))),
        )
      },
    }
  }

  #socket(process: SimProcess, options: Ending): SimSocket {
    const open = this.#sockets.get(process) ?? new Set()
    this.#sockets.set(process, open)
    const onClose = (): void => {
      open.delete(socket)
      options.onClose()
    }
    const { world, wire } = this.#options
    const { writableBytes } = wire
    const socket = new SimSocket({ ...options, world, process, writableBytes, onClose })
    open.add(socket)
    return socket
  }

  #connect(options: { from: string; to: URL; process: SimProcess }): Socket {
    const { from, to, process } = options
    const connection = new Connection({ ...this.#options, from, to: to.hostname })
    const socket = this.#socket(process, {
      remoteAddress: to.hostname,
      allowHalfOpen: false,
      onClose: () => connection.close('dialler'),
    })
    process.onKill(() => connection.close('dialler'))
    this.#try({ socket, process, from, to }, connection, CONNECT_AGAIN_MS)
    return socket as unknown as Socket
  }

  #try(attempt: Attempt, connection: Connection, againMs: number): void {
    const { world, wire } = this.#options
    const { socket, from, to, process } = attempt
    const run = (): void => {
      if (socket.destroyed || !process.isAlive) return
      if (this.isCut(from, to.hostname) || this.isCut(to.hostname, from)) {
        const again = (): void => this.#try(attempt, connection, againMs * 2)
        world.schedule({ delayMs: againMs, run: again })
        return
      }
      const listening = this.#listening.get(to.host)
      if (listening === undefined) {
        socket.reader.schedule(wire.delayMinMs, () => socket.fail('ECONNREFUSED'))
        return
      }
      this.#accept(attempt, connection, listening)
    }
    world.schedule({ delayMs: wire.delayMinMs, run })
  }

  #accept({ socket, from }: Attempt, connection: Connection, listening: Listening): void {
    const { wire } = this.#options
    const { server, process, accepted } = listening
    const other = this.#socket(process, {
      remoteAddress: from,
      allowHalfOpen: true,
      onClose: () => {
        accepted.delete(other)
        connection.close('acceptor')
      },
    })
    process.onKill(() => connection.close('acceptor'))
    this.#connections.add(connection)
    connection.open({
      dialler: socket,
      acceptor: other,
      onClosed: (by) => this.#onClosed(connection, by),
    })
    socket.reader.schedule(wire.delayMinMs, () => {
      if (!socket.destroyed) socket.connected({ out: connection.there, in: connection.back })
    })
    other.reader.schedule(0, () => {
      if (accepted.size >= (server.maxConnections ?? Infinity)) {
        other.destroy()
        return
      }
      accepted.add(other)
      other.connected({ out: connection.back, in: connection.there })
      server.emit('connection', other as unknown as Socket)
    })
  }
}
