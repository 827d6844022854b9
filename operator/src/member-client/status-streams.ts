// Holds each member's `GET /v1/status/stream` open, and triggers a reconcile of its cluster on
// every event. A failover is thus seen when it happens, not at the next poll. The event's contents
// are ignored, because the reconcile queries the members itself.

import { pause, type Timers } from '../../../lib/clock.ts'
import type { Logger } from '../../../lib/telemetry/logger.ts'
import type { Prng } from '../../../lib/prng.ts'
import { eventsOf } from '../../../member/src/client/rest-client/events.ts'
import { download } from '../../../member/src/client/rest-client/request.ts'
import type { ObjectKey } from '../api/kube-object.ts'
import { Backoff } from '../../../lib/backoff.ts'
import type { Enqueue } from '../controller/reconciler.ts'
import { RESPONSE_BYTES_MAX, connectionTo } from './connections.ts'
import type { FollowedMember, MemberStreams } from './member-client.ts'
import type { MemberTrust } from './trust.ts'

const CONNECT_TIMEOUT_MS = 5000
/** Members send a comment every few seconds. */
const INACTIVITY_MS = 30_000
/** An event is a status without its lists. */
const EVENT_BYTES_MAX = 64 * 1024
const BACKOFF_BASE_MS = 200
const BACKOFF_MAX_MS = 10_000
/** The limit for all clusters together. Any further members are only polled. */
const STREAMS_MAX = 4000

export interface StatusStreamsOptions {
  readonly timers: Timers
  readonly trust: MemberTrust
  readonly prng: Prng
  readonly log: Logger
  /** Called for each event, and when a stream that was open breaks. */
  readonly enqueue: Enqueue
  readonly inactivityMs?: number | undefined
}

interface Follower {
  readonly baseUrl: string
  readonly stop: () => void
  readonly run: Promise<void>
}

export class StatusStreams implements MemberStreams {
  readonly #options: StatusStreamsOptions
  /** Keyed by cluster, then by member. */
  readonly #clusters = new Map<string, Map<string, Follower>>()
  readonly #ending = new Set<Promise<void>>()
  #count = 0
  #openCount = 0
  #isStopped = false

  constructor(options: StatusStreamsOptions) {
    this.#options = options
  }

  /** The number of connected streams. */
  get openCount(): number {
    return this.#openCount
  }

  follow(cluster: ObjectKey, members: readonly FollowedMember[]): void {
    if (this.#isStopped) return
    const at = `${cluster.namespace}/${cluster.name}`
    const followers = this.#clusters.get(at) ?? new Map<string, Follower>()
    const wanted = new Map(members.map(({ name, baseUrl }) => [name, baseUrl]))
    for (const [name, follower] of followers) {
      if (wanted.get(name) === follower.baseUrl) continue
      this.#end(follower)
      followers.delete(name)
    }
    for (const { name, baseUrl } of members) {
      if (followers.has(name)) continue
      if (this.#count >= STREAMS_MAX) {
        this.#options.log.warn({ ...cluster, member: name }, 'too many status streams: polled only')
        break
      }
      followers.set(name, this.#start(cluster, baseUrl))
    }
    if (followers.size === 0) this.#clusters.delete(at)
    else this.#clusters.set(at, followers)
  }

  /** Closes every stream, and resolves once none is open. */
  async stop(): Promise<void> {
    this.#isStopped = true
    for (const followers of this.#clusters.values()) {
      for (const follower of followers.values()) this.#end(follower)
    }
    this.#clusters.clear()
    await Promise.all(this.#ending)
  }

  #start(cluster: ObjectKey, baseUrl: string): Follower {
    const aborter = new AbortController()
    this.#count++
    const run = this.#run(cluster, baseUrl, aborter.signal)
    return { baseUrl, stop: () => aborter.abort(), run }
  }

  #end({ stop, run }: Follower): void {
    this.#count--
    stop()
    this.#ending.add(run)
    void run.finally(() => this.#ending.delete(run))
  }

  async #run(cluster: ObjectKey, baseUrl: string, signal: AbortSignal): Promise<void> {
    const { timers, prng, log, enqueue } = this.#options
    const times = { baseMs: BACKOFF_BASE_MS, maxMs: BACKOFF_MAX_MS, prng }
    const backoff = new Backoff(times)
    while (!signal.aborted) {
      const wasOpen = await this.#read(baseUrl, signal, () => {
        backoff.reset()
        enqueue(cluster)
      })
      if (signal.aborted) return
      // A closed stream is often the first sign that a member is gone.
      if (wasOpen) enqueue(cluster)
      const retryInMs = backoff.nextMs()
      log.debug({ ...cluster, baseUrl, wasOpen, retryInMs }, 'status stream closed')
      await pause(timers, retryInMs, signal)
    }
  }

  /**
   * Reads one stream until it ends for any reason, and returns whether it had opened. It never
   * throws.
   */
  async #read(baseUrl: string, signal: AbortSignal, onEvent: () => void): Promise<boolean> {
    const { timers, trust, inactivityMs = INACTIVITY_MS, log } = this.#options
    let isOpen = false
    try {
      const response = await download(connectionTo(baseUrl, trust), {
        path: '/v1/status/stream',
        headers: { accept: 'text/event-stream' },
        timeoutMs: CONNECT_TIMEOUT_MS,
        stallTimeoutMs: inactivityMs,
        bytesMax: RESPONSE_BYTES_MAX,
        timers,
        signal,
      })
      if ('status' in response) return false
      isOpen = true
      this.#openCount++
      for await (const { event } of eventsOf(response.chunks, EVENT_BYTES_MAX)) {
        if (event === 'status') onEvent()
      }
    } catch (err) {
      // Members come and go. The reconcile that follows reports any real problem.
      log.debug({ err, baseUrl }, 'status stream failed')
    } finally {
      if (isOpen) this.#openCount--
    }
    return isOpen
  }
}
