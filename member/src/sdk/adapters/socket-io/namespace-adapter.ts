// The adapter of one namespace. Socket.IO's cluster adapter carries out what other servers ask for.
// This class differs from it in two ways: it serves local clients without waiting for the cluster,
// and it leaves the list of servers and the waiting for answers to the link.

import {
  Adapter,
  type BroadcastOptions,
  ClusterAdapter,
  type ClusterMessage,
  type ClusterResponse,
  MessageType,
  type Room,
  type Session,
} from 'socket.io-adapter'
import { randomId } from '../../../../../lib/prng.ts'
import type { Link } from './link.ts'
import { isRecoverable, type Recovery, type SavedSession } from './recovery.ts'

/** Socket.IO's other adapters wait this long for the answers to a request. */
const REQUEST_MS = 5000

/** The parts of Socket.IO's namespace that are used here. */
export interface Namespace {
  readonly name: string
  readonly server: {
    readonly _opts?: {
      readonly connectionStateRecovery?: { readonly maxDisconnectionDuration: number }
    }
  }
  readonly sockets: ReadonlyMap<string, { readonly conn: { close(): unknown } }>
}

/** The parts that all namespaces of a server share. */
export interface Shared {
  readonly link: Link
  readonly recovery: Recovery | undefined
}

export class NamespaceAdapter extends ClusterAdapter {
  readonly #namespace: Namespace
  readonly #link: Link
  readonly #onClose: () => Promise<void>
  readonly #recovery: Recovery | undefined
  /** The sockets that have missed events, and so cannot be recovered. */
  #dropped = new Set<string>()
  /** Socket.IO asks for the number of servers directly after each `broadcastWithAck`. */
  #serversToAck: Promise<number> | undefined

  constructor(namespace: Namespace, { link, recovery }: Shared, onClose: () => Promise<void>) {
    super(namespace)
    this.#namespace = namespace
    this.#link = link
    this.#recovery = recovery
    this.#onClose = onClose
  }

  override close(): Promise<void> {
    return this.#onClose()
  }

  override serverCount(): Promise<number> {
    const count = this.#serversToAck ?? Promise.resolve(1 + this.#link.peerCount)
    this.#serversToAck = undefined
    return count
  }

  /** Returns the rooms of all servers, as the Redis adapter's method does. */
  async allRooms(): Promise<Set<Room>> {
    const sockets = (await this.fetchSockets({ rooms: new Set() })) as { rooms: Iterable<Room> }[]
    return new Set(sockets.flatMap(({ rooms }) => Array.from(rooms)))
  }

  override addAll(id: string, rooms: Set<Room>): Promise<void> | void {
    this.#recovery?.joined(id, rooms)
    return super.addAll(id, rooms)
  }

  override del(id: string, room: Room): Promise<void> | void {
    this.#recovery?.left(id, room)
    return super.del(id, room)
  }

  override delAll(id: string): void {
    this.#recovery?.left(id)
    super.delAll(id)
  }

  override persistSession(session: SavedSession): void {
    try {
      if (!this.#dropped.delete(session.sid)) this.#recovery?.persist(this.#namespace.name, session)
    } catch (error) {
      this.#link.report(error)
    }
  }

  /** Socket.IO accepts a missing session, although its type does not say so. It hides errors. */
  override async restoreSession(pid: string, offset: string): Promise<Session> {
    const restoring = this.#recovery?.restore(this.#namespace.name, pid, offset)
    return (await restoring?.catch((error: unknown) => this.#link.report(error))) as Session
  }

  // These four methods are not async, so that the caller of `emit` can catch their errors.

  override broadcast(packet: unknown, opts: BroadcastOptions): Promise<void> {
    const data = { packet, opts: encodeOptions(opts) }
    const recovery = isRecoverable(data) ? this.#recovery : undefined
    if (recovery === undefined) this.#forward(MessageType.BROADCAST, opts, { packet })
    else recovery.send(this.#namespace.name, data)
    Adapter.prototype.broadcast.call(this, recovery?.withOffset(packet) ?? packet, opts)
    return Promise.resolve()
  }

  override addSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#forward(MessageType.SOCKETS_JOIN, opts, { rooms })
    Adapter.prototype.addSockets.call(this, opts, rooms)
    return Promise.resolve()
  }

  override delSockets(opts: BroadcastOptions, rooms: Room[]): Promise<void> {
    this.#forward(MessageType.SOCKETS_LEAVE, opts, { rooms })
    Adapter.prototype.delSockets.call(this, opts, rooms)
    return Promise.resolve()
  }

  override disconnectSockets(opts: BroadcastOptions, close: boolean): Promise<void> {
    this.#forward(MessageType.DISCONNECT_SOCKETS, opts, { close })
    Adapter.prototype.disconnectSockets.call(this, opts, close)
    return Promise.resolve()
  }

  override broadcastWithAck(
    packet: unknown,
    opts: BroadcastOptions,
    countClients: (count: number) => void,
    ack: (...args: unknown[]) => void,
  ): void {
    super.broadcastWithAck(packet, opts, countClients, ack)
    const count = async (): Promise<number> => {
      if (opts.flags?.local === true) return 1
      await this.#link.discovered()
      return 1 + this.#link.peerCount
    }
    // The link has reported the failure. Socket.IO handles no rejection, but times out on this count.
    this.#serversToAck = count().catch(() => Infinity)
  }

  override async fetchSockets(opts: BroadcastOptions): Promise<unknown[]> {
    const local = Adapter.prototype.fetchSockets.call(this, opts) as Promise<unknown[]>
    const remote: unknown[] = []
    if (opts.flags?.local !== true) {
      const message = { type: MessageType.FETCH_SOCKETS, data: { opts: encodeOptions(opts) } }
      await this.#ask(message, remote, opts.flags?.timeout ?? REQUEST_MS)
    }
    return [...(await local), ...remote]
  }

  override serverSideEmit(packet: unknown[]): Promise<void> {
    const type = MessageType.SERVER_SIDE_EMIT
    if (typeof packet.at(-1) !== 'function') {
      this.#link.send(this.#namespace.name, { type, data: { packet } })
      return Promise.resolve()
    }
    const ack = packet.at(-1) as (error: unknown, answers: unknown[]) => void
    const answers: unknown[] = []
    return this.#ask({ type, data: { packet: packet.slice(0, -1) } }, answers, REQUEST_MS).then(
      () => ack(null, answers),
      (error: unknown) => ack(error, answers),
    )
  }

  /** Carries out a message of another server. */
  receive(message: ClusterMessage): void {
    if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) {
      return this.onMessage(message)
    }
    const { packet } = message.data
    const recovery = isRecoverable(message.data) ? this.#recovery : undefined
    const { rooms, except, flags } = message.data.opts
    const opts = { rooms: new Set(rooms), except: new Set(except), flags }
    Adapter.prototype.broadcast.call(this, recovery?.withOffset(packet) ?? packet, opts)
  }

  /** Clients reconnect by themselves after this, unlike after `disconnectSockets`. */
  dropConnections(): void {
    this.#dropped = new Set(this.#namespace.sockets.keys())
    for (const socket of this.#namespace.sockets.values()) socket.conn.close()
  }

  protected override doPublish(message: ClusterMessage): Promise<string> {
    this.#link.send(this.#namespace.name, message)
    return Promise.resolve('')
  }

  protected override async doPublishResponse(to: string, response: ClusterResponse): Promise<void> {
    const { type, data } = response
    if (type === MessageType.FETCH_SOCKETS_RESPONSE) {
      await this.#link.answer(to, data.requestId, data.sockets)
    } else if (type === MessageType.SERVER_SIDE_EMIT_RESPONSE) {
      await this.#link.answer(to, data.requestId, [data.packet])
    } else {
      try {
        this.#link.send(this.#namespace.name, response, to)
      } catch (error) {
        this.#link.report(error)
      }
    }
  }

  #forward(type: MessageType, opts: BroadcastOptions, data: object): void {
    if (opts.flags?.local === true) return
    this.#link.send(this.#namespace.name, { type, data: { ...data, opts: encodeOptions(opts) } })
  }

  #ask(message: { type: MessageType; data: object }, items: unknown[], timeoutMs: number) {
    const requestId = randomId()
    const body = { type: message.type, data: { ...message.data, requestId } }
    return this.#link.ask({ namespace: this.#namespace.name, requestId, body, timeoutMs }, items)
  }
}

/** Answers a request for a namespace that this server does not have, such as a dynamic one. */
export function answerWithoutNamespace(link: Link, message: ClusterMessage): void {
  const { type, uid, nsp } = message
  const requestId = 'data' in message && 'requestId' in message.data && message.data.requestId
  if (typeof requestId !== 'string') return
  if (type === MessageType.BROADCAST) {
    const data = { requestId, clientCount: 0 }
    link.send(nsp, { type: MessageType.BROADCAST_CLIENT_COUNT, data }, uid)
  } else if (type === MessageType.FETCH_SOCKETS || type === MessageType.SERVER_SIDE_EMIT) {
    void link.answer(uid, requestId, [])
  }
}

function encodeOptions({ rooms, except = new Set(), flags = {} }: BroadcastOptions) {
  return { rooms: [...rooms], except: [...except], flags }
}
