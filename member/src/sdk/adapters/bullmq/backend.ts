// Assembles BullMQ's backend for one queue. Names have the same form as on Redis, because programs
// see them as the keys of parents and children.

import { Buffer } from 'node:buffer'
import { EventEmitter } from 'node:events'
import type { IQueueBackend, WorkerOptions } from 'bullmq'
import type { Connection } from './connection.ts'
import { QueueClient } from './queue-client.ts'
import { jobReadMethods, queueReadMethods } from './read-methods.ts'
import { type EventId, eventsAfter, lastEventId } from './rules/events.ts'
import { lockMethods, workerMethods } from './worker-methods.ts'
import { addMethods, changeMethods, removeMethods } from './write-methods.ts'

interface Identity {
  readonly name: string
  readonly options: Partial<WorkerOptions>
  /** A sibling uses the connection of a FlowProducer, and does not close it. */
  readonly role: 'producer' | 'worker' | 'listener' | 'sibling'
}

export function backendOf(connection: Connection, identity: Identity): IQueueBackend {
  const { name, options, role } = identity
  const outlastsOutages = role === 'worker' || role === 'listener'
  const client = new QueueClient(connection, `${options.prefix ?? 'bull'}:${name}`, {
    outlastsOutages,
  })
  return Object.assign(
    new Backend(client, identity),
    addMethods(client),
    changeMethods(client),
    removeMethods(client),
    workerMethods(client, options),
    lockMethods(client, options),
    jobReadMethods(client),
    queueReadMethods(client),
  )
}

class Backend extends EventEmitter {
  readonly qualifiedName: string
  readonly keys = {}
  readonly minimumBlockTimeout = 0.001
  readonly #client: QueueClient
  readonly #connection: Connection
  readonly #identity: Identity
  /** The end of the event stream when the listener started. */
  #start: Promise<EventId> | undefined

  constructor(client: QueueClient, identity: Identity) {
    super()
    this.#client = client
    this.#connection = client.connection
    this.#identity = identity
    this.qualifiedName = client.name
    const { name } = identity.options
    if (identity.role !== 'sibling') this.#connection.onError = (error) => this.emit('error', error)
    if (identity.role !== 'worker') return
    client.running.open()
    this.#connection.announce(this.clientName(name ? `:w:${name}` : ''))
  }

  get closing(): Promise<void> | undefined {
    return this.#connection.closing
  }

  async waitUntilReady(): Promise<void> {
    await this.#connection.ready
    await this.#start
  }

  async close(isForced = false): Promise<void> {
    if (this.#identity.role !== 'sibling') await this.#connection.close(isForced)
    if (this.#identity.role === 'worker') this.#client.running.close(isForced)
  }

  disconnect(): Promise<void> {
    return this.close()
  }

  async disconnectBlocking(): Promise<void> {
    this.#connection.interrupt()
  }

  async reconnectBlocking(): Promise<void> {
    this.#connection.resume()
  }

  /** QueueEvents calls this when it starts to listen. */
  async setName(name: string): Promise<void> {
    this.#connection.announce(name)
    await this.#startId()
  }

  async readEvents(id: string, timeoutMs: number): ReturnType<IQueueBackend['readEvents']> {
    const [timeMs = 0, number = 0] = id === '$' ? await this.#startId() : id.split('-').map(Number)
    // BullMQ recognizes this text. Without it, a disconnected listener would call again at once.
    if (this.closing !== undefined) throw new Error('Connection is closed.')
    const events = await this.#client.waitFor((queue) => {
      const found = eventsAfter(queue, [timeMs, number])
      return found.length > 0 ? found : Infinity
    }, timeoutMs || Infinity)
    if (events === undefined) return null
    if (number > 0 && events[0]![1] > number + 1) {
      const message = `a QueueEvents of ${this.qualifiedName} has missed events that were trimmed before it read them: raise the queue's streams.events.maxLen, or return smaller results`
      this.#connection.store.host.warn(`missedEvents/${this.qualifiedName}`, message)
    }
    return [
      [this.toKey('events'), events.map(([ms, count, ...fields]) => [`${ms}-${count}`, fields])],
    ]
  }

  forQueue(name: string, prefix = this.#identity.options.prefix ?? 'bull'): IQueueBackend {
    return backendOf(this.#connection, { name, options: { prefix }, role: 'sibling' })
  }

  toKey(type: string): string {
    return `${this.qualifiedName}:${type}`
  }

  parseNodeKey(key: string): { prefix: string; queueName: string; id: string } {
    const parts = key.split(':')
    const [queueName = '', id = ''] = parts.splice(-2)
    return { prefix: parts.join(':'), queueName, id }
  }

  clientName(suffix = ''): string {
    const { name, options } = this.#identity
    return `${options.prefix ?? 'bull'}:${Buffer.from(name).toString('base64')}${suffix}`
  }

  #startId(): Promise<EventId> {
    this.#start ??= this.#client.read(lastEventId)
    return this.#start
  }
}
