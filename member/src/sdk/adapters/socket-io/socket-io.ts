// The entry point of `raftbase/socket.io`, which connects Socket.IO servers through one topic.

import type { Adapter, ClusterMessage } from 'socket.io-adapter'
import { systemTimers } from '../../../../../lib/clock.ts'
import type { Validators } from '../../options.ts'
import { TOPIC } from '../../topics/layout.ts'
import {
  ADAPTER_VALIDATORS,
  type AdapterOptions,
  checkAdapterArguments,
  type ClusterSource,
} from '../adapter-options.ts'
import { checkVersion } from '../versions.ts'
import { type Emitter, emitterOf } from './emitter.ts'
import { Link, type LinkOptions } from './link.ts'
import { answerWithoutNamespace, type Namespace, NamespaceAdapter } from './namespace-adapter.ts'
import { Recovery } from './recovery.ts'

export type { Emitter } from './emitter.ts'

export interface SocketIoOptions extends Omit<AdapterOptions, 'prefix'> {
  /** Servers with the same topic share their clients. The default is `socket.io`. */
  readonly topic?: string | undefined
}

const DEFAULT_TOPIC = 'socket.io'
const { prefix: _, ...SHARED_VALIDATORS } = ADAPTER_VALIDATORS
const VALIDATORS: Validators<SocketIoOptions> = { topic: TOPIC, ...SHARED_VALIDATORS }

/**
 * Returns the argument for `io.adapter`. Closing the Socket.IO server leaves the cluster open.
 * Without a majority, events wait up to 10 seconds for the other instances and are then dropped. An
 * event above `maxRequestBytes` reaches only local clients, and is reported as REQUEST_TOO_LARGE.
 * @example
 * import { createAdapter } from 'raftbase/socket.io'
 * import { Server } from 'socket.io'
 *
 * const io = new Server(3000)
 * io.adapter(createAdapter(cluster))
 */
export function createAdapter(
  cluster: ClusterSource,
  options: SocketIoOptions = {},
): (namespace: object) => Adapter {
  checkAdapterArguments('createAdapter', cluster, options, VALIDATORS)
  checkVersion('createAdapter', ['socket.io'], options)
  const linkOptions = { ...options, topic: options.topic ?? DEFAULT_TOPIC }
  const servers = new WeakMap<object, ServerAdapters>()
  // Socket.IO calls this with `new`, which an arrow function does not allow.
  return function adapterOf(given) {
    const namespace = given as Namespace
    let adapters = servers.get(namespace.server)
    if (adapters === undefined || adapters.isClosed) {
      adapters = new ServerAdapters(cluster, linkOptions, namespace.server)
      servers.set(namespace.server, adapters)
    }
    return adapters.add(namespace)
  }
}

/**
 * Returns an emitter for a process without a Socket.IO server. Its `timeoutMs` is 10,000 by
 * default.
 * @example
 * import { createEmitter } from 'raftbase/socket.io'
 *
 * const emitter = createEmitter(cluster)
 */
export function createEmitter(cluster: ClusterSource, options: SocketIoOptions = {}): Emitter {
  checkAdapterArguments('createEmitter', cluster, options, VALIDATORS)
  return emitterOf(cluster, { ...options, topic: options.topic ?? DEFAULT_TOPIC })
}

/** The adapters of one server's namespaces. Their link closes with the last of them. */
class ServerAdapters {
  readonly #adapters = new Map<string, NamespaceAdapter>()
  readonly #link: Link
  readonly #recovery: Recovery | undefined
  #closing: Promise<void> | undefined

  constructor(cluster: ClusterSource, options: LinkOptions, server: Namespace['server']) {
    this.#link = new Link(cluster, options, {
      received: (nsp, uid, body) => this.#receive({ ...(body as ClusterMessage), nsp, uid }),
      posted: (posted) => this.#recovery?.record(posted),
      missed: () => {
        this.#recovery?.restart()
        this.#adapters.forEach((adapter) => adapter.dropConnections())
      },
    })
    // oxlint-disable-next-line no-underscore-dangle -- Socket.IO gives its options this name.
    const durationMs = server._opts?.connectionStateRecovery?.maxDisconnectionDuration
    this.#recovery = durationMs === undefined ? undefined : new Recovery(this.#link, durationMs)
  }

  get isClosed(): boolean {
    return this.#closing !== undefined
  }

  add(namespace: Namespace): NamespaceAdapter {
    const shared = { link: this.#link, recovery: this.#recovery }
    const adapter = new NamespaceAdapter(namespace, shared, async () => {
      // A dynamic namespace may have been created again under the same name.
      if (this.#adapters.get(namespace.name) === adapter) this.#adapters.delete(namespace.name)
      if (this.#adapters.size === 0) await (this.#closing ??= this.#link.close())
    })
    this.#adapters.set(namespace.name, adapter)
    return adapter
  }

  #receive(message: ClusterMessage): void {
    const adapter = this.#adapters.get(message.nsp)
    if (adapter === undefined) return answerWithoutNamespace(this.#link, message)
    try {
      adapter.receive(message)
    } catch (error) {
      // The error of the application's listener is uncaught, as for any other event.
      systemTimers.endOfTurn(() => {
        throw error
      })
    }
  }
}
