// Sends events from a process that has no Socket.IO server. It only publishes, so the servers do not
// count it or wait for its answers.

import { MessageType } from 'socket.io-adapter'
import type { RaftbaseError } from '../../../../../lib/errors.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { TIMEOUT_MS } from '../../../client/rpc-client.ts'
import { checkArgument, type Validator, NAME } from '../../options.ts'
import type { ClusterSource } from '../adapter-options.ts'
import { CircuitBreaker } from '../circuit-breaker.ts'
import { encodeEnvelope, EVENT_PACKET } from './envelope.ts'
import type { LinkOptions } from './link.ts'

type Rooms = string | readonly string[]

/** The methods of Socket.IO's server that need no answer. Each selection returns a new emitter. */
export interface Emitter {
  /**
   * Selects a namespace.
   * @example
   * emitter.of('/admin').emit('reload')
   */
  of(namespace: string): Emitter
  /**
   * Selects the clients in these rooms.
   * @example
   * emitter.to('lobby').emit('message', 'hello')
   */
  to(rooms: Rooms): Emitter
  /**
   * This is another name for `to`.
   * @example
   * emitter.in(['lobby', 'support']).emit('message', 'hello')
   */
  in(rooms: Rooms): Emitter
  /**
   * Leaves out the clients in these rooms.
   * @example
   * emitter.except('muted').emit('message', 'hello')
   */
  except(rooms: Rooms): Emitter
  /**
   * Sets whether the servers may compress the event.
   * @example
   * emitter.compress(false).emit('tick')
   */
  compress(compress: boolean): Emitter
  readonly volatile: Emitter
  /**
   * Sends an event to the selected clients. It takes no acknowledgement callback.
   * @example
   * emitter.emit('price', { item: 'tea', cents: 350 })
   */
  emit(event: string, ...args: unknown[]): true
  /**
   * Sends an event to the servers.
   * @example
   * emitter.serverSideEmit('reload-config')
   */
  serverSideEmit(event: string, ...args: unknown[]): void
  /**
   * Makes the selected clients join these rooms.
   * @example
   * emitter.in('user:ada').socketsJoin('admins')
   */
  socketsJoin(rooms: Rooms): void
  /**
   * Makes the selected clients leave these rooms.
   * @example
   * emitter.in('user:ada').socketsLeave('admins')
   */
  socketsLeave(rooms: Rooms): void
  /**
   * Disconnects the selected clients. With true, it also closes their connections.
   * @example
   * emitter.in('user:ada').disconnectSockets(true)
   */
  disconnectSockets(close?: boolean): void
  /**
   * Waits until all earlier calls are written. Rejects if one has failed since the last flush.
   * @example
   * emitter.emit('done')
   * await emitter.flush()
   */
  flush(): Promise<void>
}

const EVERYBODY = { rooms: [] as string[], except: [] as string[], flags: {} }
const RESERVED = /^(?:connect|connect_error|disconnect|disconnecting|newListener|removeListener)$/
const EVENT: Validator = {
  accepted: 'a name that Socket.IO has not reserved',
  isValid: (value) => ['string', 'number'].includes(typeof value) && !RESERVED.test(String(value)),
}
const NO_CALLBACK: Validator = {
  accepted: 'no callback: use a Socket.IO server to receive acknowledgements',
  isValid: (value) => typeof value !== 'function',
}

/** @internal */
export function emitterOf(source: ClusterSource, options: LinkOptions): Emitter {
  const { topic, timeoutMs = TIMEOUT_MS } = options
  const report = { adapter: 'raftbase/socket.io', consequence: 'events are dropped' }
  const breaker = new CircuitBreaker(source, { ...options, ...report, prefix: `topic/${topic}/` })
  const from = randomId()
  const writes = new Set<Promise<unknown>>()
  const failures: unknown[] = []

  const send = (namespace: string, type: MessageType, data: object): true => {
    const bytes = encodeEnvelope({ kind: 'message', from, namespace }, { type, data })
    const write = breaker.handle
      .whenOpen(timeoutMs, async (cluster, call) => cluster.publish(topic, bytes, call))
      .catch((error: RaftbaseError) => {
        failures[0] ??= error
        breaker.report(error)
      })
      .finally(() => writes.delete(write))
    writes.add(write)
    return true
  }

  const select = (nsp: string, opts: typeof EVERYBODY): Emitter => ({
    of(name) {
      checkArgument('emitter.of', 'namespace', name, NAME)
      return select(name.startsWith('/') ? name : `/${name}`, EVERYBODY)
    },
    to: (rooms) => select(nsp, { ...opts, rooms: opts.rooms.concat(rooms) }),
    in: (rooms) => select(nsp, opts).to(rooms),
    except: (rooms) => select(nsp, { ...opts, except: opts.except.concat(rooms) }),
    compress: (compress) => select(nsp, { ...opts, flags: { ...opts.flags, compress } }),
    get volatile() {
      return select(nsp, { ...opts, flags: { ...opts.flags, volatile: true } })
    },
    emit(...data) {
      const packet = { type: EVENT_PACKET, data: checked('emitter.emit', data) }
      return send(nsp, MessageType.BROADCAST, { packet, opts })
    },
    serverSideEmit(...data) {
      send(nsp, MessageType.SERVER_SIDE_EMIT, { packet: checked('emitter.serverSideEmit', data) })
    },
    socketsJoin: (to) => void send(nsp, MessageType.SOCKETS_JOIN, { opts, rooms: [to].flat() }),
    socketsLeave: (of) => void send(nsp, MessageType.SOCKETS_LEAVE, { opts, rooms: [of].flat() }),
    disconnectSockets(close = false) {
      send(nsp, MessageType.DISCONNECT_SOCKETS, { opts, close })
    },
    async flush() {
      await Promise.all(writes)
      if (failures.length > 0) throw failures.pop()
    },
  })
  return select('/', EVERYBODY)
}

function checked(call: string, data: readonly unknown[]): readonly unknown[] {
  checkArgument(call, 'event', data[0], EVENT)
  checkArgument(call, 'args', data.at(-1), NO_CALLBACK)
  return data
}
