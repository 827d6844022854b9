// Connects one Socket.IO server to the others. All of its namespaces share one subscription and one
// heartbeat, so a dynamic namespace costs the cluster nothing and knows the other servers at once.

import { pause } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import { randomId } from '../../../../../lib/prng.ts'
import { TIMEOUT_MS } from '../../../client/rpc-client.ts'
import type { CallOptions } from '../../../client/channel.ts'
import type { ProgramTimes } from '../../../client/running-time.ts'
import { messagesOf, prefixOf, PUBLISHER_ID_LENGTH } from '../../topics/layout.ts'
import { inBackground, isBackground, outsideTrace } from '../../tracing/background.ts'
import { ADAPTER_TIMEOUT_MS, type AdapterOptions, type ClusterSource } from '../adapter-options.ts'
import { CircuitBreaker } from '../circuit-breaker.ts'
import type { Position, Posted } from './backlog.ts'
import { decodeEnvelope, encodeEnvelope, type Envelope, type Header } from './envelope.ts'
import { type Answer, Peers } from './peers.ts'

const HEARTBEAT_MS = 1000
const RESUBSCRIBE_MS = 1000
/** A new server's requests wait this long for the others to answer its hello. */
const DISCOVERY_MS = 500
/** An answer is sent in parts of this many items, because the size of a message is limited. */
const PART_ITEMS = 100

export interface LinkOptions extends Omit<AdapterOptions, 'prefix'> {
  readonly topic: string
}

export interface LinkListener {
  /** The link calls this first for every envelope, regardless of its sender and recipient. */
  posted(posted: Posted): void
  received(namespace: string, from: string, body: unknown): void
  /** The subscription has started again, and messages may have been missed. */
  missed(): void
}

export interface Question {
  readonly namespace: string
  readonly requestId: string
  readonly body: unknown
  readonly timeoutMs: number
}

export class Link {
  readonly id = randomId()
  readonly #topic: string
  readonly timeoutMs: number
  readonly times: ProgramTimes
  readonly #listener: LinkListener
  readonly #breaker: CircuitBreaker
  readonly #peers: Peers
  readonly #asking = new Set<Promise<void>>()
  readonly #closed = new AbortController()
  /** The time at which the first hello was written. */
  #greetedAtMs: number | undefined

  constructor(cluster: ClusterSource, options: LinkOptions, listener: LinkListener) {
    this.#topic = options.topic
    this.timeoutMs = options.timeoutMs ?? ADAPTER_TIMEOUT_MS
    this.#listener = listener
    this.#breaker = new CircuitBreaker(cluster, {
      ...options,
      adapter: 'raftbase/socket.io',
      prefix: `topic/${options.topic}/`,
      consequence: "events reach only this server's clients",
      isQuietOnClose: true,
    })
    this.times = this.#breaker.handle.times
    this.#peers = new Peers(this.times.running.timers)
    // The subscription has to precede the first hello, or it could miss the answers.
    this.#breaker.handle.onSettled((failure) => {
      if (failure !== undefined) return this.#closed.abort()
      void outsideTrace(() => this.#listen())
      void this.#keepBeating()
    })
  }

  get peerCount(): number {
    return this.#peers.count
  }

  /** Resolves once the other servers have had the time to answer this one's hello. */
  async discovered(): Promise<void> {
    const greetedAtMs = this.#greetedAtMs ?? (await this.#breaker.run((call) => this.#beat(call)))
    const leftMs = greetedAtMs + DISCOVERY_MS - this.times.running.clock.monotonicMs()
    if (leftMs > 0) await pause(this.times.running.timers, leftMs, this.#closed.signal)
  }

  /** Yields the envelopes of the revisions [low, high). The topic must have a message at `high`. */
  async *history(low: number, high: number): AsyncGenerator<Posted> {
    const prefix = prefixOf(this.#topic)
    const late = new AbortController()
    const message = 'a socket was not recovered, because its events were not read within timeoutMs'
    const timer = this.times.running.timers.after(this.timeoutMs, () =>
      late.abort(new RaftbaseError('TIMEOUT', message)),
    )
    try {
      const options = { prefix, since: low - 1, signal: late.signal }
      for await (const change of this.#breaker.handle.cluster.watch(options)) {
        const { revision, key } = change
        if (revision >= high) return
        if (change.type !== 'put' || key.length !== prefix.length + PUBLISHER_ID_LENGTH) continue
        yield* messagesOf(change.entry).map((bytes, index) => postedAt({ revision, index }, bytes))
      }
      throw closedError()
    } finally {
      timer.cancel()
    }
  }

  /** Throws if the body cannot be encoded. Any later failure is reported. */
  send(namespace: string, body: unknown, to?: string): void {
    const bytes = this.encode({ kind: 'message', namespace, to }, body)
    // A message to one server is a response, which no request of this program has caused.
    this.post(bytes, to === undefined ? {} : inBackground({})).catch((error: unknown) =>
      this.report(error),
    )
  }

  /** Adds the answers of all other servers to `items`, which keeps them even after a failure. */
  ask(question: Question, items: unknown[]): Promise<void> {
    const asking = this.#ask(question, items).finally(() => this.#asking.delete(asking))
    this.#asking.add(asking)
    return asking
  }

  /** Never rejects. If the items cannot be sent, the other server is told why. */
  async answer(to: string, requestId: string, items: readonly unknown[]): Promise<void> {
    const partCount = Math.max(1, Math.ceil(items.length / PART_ITEMS))
    const isUndefined = items.length === 1 && items[0] === undefined
    const post = async (part: Pick<Answer, 'items' | 'failure'>): Promise<void> =>
      this.post(
        this.encode({ kind: 'answer', to }, { requestId, partCount, isUndefined, ...part }),
        inBackground({}),
      )
    try {
      const starts = Array.from({ length: partCount }, (_, part) => part * PART_ITEMS)
      await Promise.all(starts.map((at) => post({ items: items.slice(at, at + PART_ITEMS) })))
    } catch (error) {
      this.report(error)
      await post({ items: [], failure: String(error) }).catch((cause: unknown) =>
        this.report(cause),
      )
    }
  }

  report(error: unknown): void {
    this.#breaker.report(
      error instanceof RaftbaseError
        ? error
        : new RaftbaseError('INTERNAL', String(error), { cause: error }),
    )
  }

  /** Finishes the running requests, and waits until earlier messages are written. Never rejects. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#asking)
    if (this.#closed.signal.aborted) return
    this.#closed.abort()
    if (this.#breaker.isOpen) return
    const bye = this.encode({ kind: 'bye' })
    // This fails if the whole cluster is stopping. Other servers notice the missing heartbeats.
    await this.post(bye, inBackground({ timeoutMs: this.timeoutMs })).catch(() => undefined)
  }

  async #ask(question: Question, items: unknown[]): Promise<void> {
    const { namespace, requestId, body, timeoutMs } = question
    if (this.#closed.signal.aborted) throw closedError()
    const bytes = this.encode({ kind: 'message', namespace }, body)
    // Without a wait, the request keeps its place among this server's messages.
    const sinceMs = this.times.running.clock.monotonicMs() - (this.#greetedAtMs ?? Infinity)
    if (sinceMs < DISCOVERY_MS) await this.discovered()
    if (this.#peers.count === 0) return
    const collected = this.#peers.collect(requestId, items, timeoutMs)
    this.#breaker
      .run((options) => this.post(bytes, options))
      .catch((error: unknown) => this.#peers.fail(requestId, error))
    await collected
  }

  encode(header: Omit<Header, 'from'>, body?: unknown): Uint8Array {
    return encodeEnvelope({ ...header, from: this.id }, body)
  }

  /** Nobody waits for an event, so by default it may outlast a longer outage than a request. */
  async post(bytes: Uint8Array, options?: CallOptions): Promise<void> {
    const timeoutMs = options?.timeoutMs ?? Math.max(TIMEOUT_MS, this.timeoutMs)
    await this.#breaker.handle.whenOpen(timeoutMs, (cluster, call) =>
      cluster.publish(this.#topic, bytes, isBackground(options) ? inBackground(call) : call),
    )
  }

  /** Returns the time of the first hello. */
  async #beat(options: CallOptions): Promise<number> {
    const kind = this.#greetedAtMs === undefined ? 'hello' : 'alive'
    await this.post(this.encode({ kind }), inBackground(options))
    this.#greetedAtMs ??= this.times.running.clock.monotonicMs()
    return this.#greetedAtMs
  }

  async #keepBeating(): Promise<void> {
    while (!this.#closed.signal.aborted) {
      // A cluster that has just opened may still be adding members, so the hello waits like an event.
      const options = this.#greetedAtMs === undefined ? {} : { timeoutMs: this.timeoutMs }
      await this.#beat(options).catch((error: unknown) => {
        if (!this.#closed.signal.aborted) this.report(error)
      })
      await pause(this.times.timers, HEARTBEAT_MS, this.#closed.signal)
    }
  }

  async #listen(): Promise<void> {
    const { signal } = this.#closed
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      try {
        const subscription = this.#breaker.handle.cluster.subscribe(this.#topic, { signal })
        await subscription.started
        if (!isFirst) this.#listener.missed()
        let position = { revision: 0, index: 0 }
        for await (const { revision, bytes } of subscription) {
          position = { revision, index: revision === position.revision ? position.index + 1 : 0 }
          this.#receive(position, bytes)
        }
        // Only the closing of the cluster ends a subscription without an error.
        this.#closed.abort()
      } catch (error) {
        // The cluster may come from another copy of the package, which has its own error class.
        if ((error as RaftbaseError).code === 'SHUTTING_DOWN') this.#closed.abort()
        if (signal.aborted) return
        this.report(error)
      }
      await pause(this.times.timers, RESUBSCRIBE_MS, this.#closed.signal)
    }
  }

  #receive(position: Position, bytes: Uint8Array): void {
    try {
      const posted = postedAt(position, bytes)
      this.#listener.posted(posted)
      const { envelope } = posted
      const { kind, from } = envelope
      if (from !== this.id) this.#receiveFromPeer(envelope)
      else if (kind === 'alive' && envelope.to === undefined) this.#peers.heardOwnHeartbeat()
    } catch (error) {
      this.report(error)
    }
  }

  #receiveFromPeer(envelope: Envelope): void {
    const { kind, from, to = this.id, namespace = '/' } = envelope
    if (kind === 'hello' || kind === 'alive') this.#peers.add(from)
    else if (kind === 'bye') this.#peers.remove(from)
    else this.#peers.heard(from)
    if (to !== this.id || this.#closed.signal.aborted) return
    if (kind === 'message') this.#listener.received(namespace, from, envelope.readBody())
    else if (kind === 'answer') this.#peers.answer(from, envelope.readBody() as Answer)
    else if (kind === 'hello') {
      const reply = this.encode({ kind: 'alive', to: from })
      this.post(reply, inBackground({})).catch((error: unknown) => this.report(error))
    }
  }
}

function postedAt({ revision, index }: Position, bytes: Uint8Array): Posted {
  return { revision, index, bytes: bytes.length, envelope: decodeEnvelope(bytes) }
}

function closedError(): RaftbaseError {
  return new RaftbaseError('SHUTTING_DOWN', 'the Socket.IO server or its cluster is closed')
}
