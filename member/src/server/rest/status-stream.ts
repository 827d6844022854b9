// GET /v1/status/stream sends the member's status as server-sent events. Each event is complete, so
// a slow reader can skip some. Only the newest event is buffered for it.

import type { ServerResponse } from 'node:http'
import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import { defined } from '../../../../lib/defined.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { UserShares } from '../../net/budget/user-shares.ts'
import type { ByteBudget } from '../../net/budget/byte-budget.ts'
import type { MemberNode } from '../../store/node/facade.ts'
import { type Application, applicationField } from './application.ts'
import type { StatusEvent } from '../../wire/rest-contract.ts'
import { EventStream, formatEvent, HEARTBEAT_MS } from './event-stream.ts'

interface Watcher {
  readonly stream: EventStream
  /** Returns whether the user still has permission to read the status. */
  readonly isAllowed: () => boolean
  readonly confinedUser: string | undefined
  /** The newest event that could not be sent because the connection is blocked. */
  pending: string | undefined
}

export interface StatusStreamsOptions {
  readonly node: MemberNode
  readonly application?: Application | undefined
  readonly timers: Timers
  readonly budget: ByteBudget
  /** The limit on concurrent streams. */
  readonly streamsMax: number
}

export class StatusStreams {
  readonly #options: StatusStreamsOptions
  readonly #watchers = new Set<Watcher>()
  readonly #shares = new UserShares()
  #unsubscribe: (() => void) | undefined
  #heartbeat: TimerHandle | undefined
  #number = 0
  #newest = ''
  #isBroadcastDue = false

  constructor(options: StatusStreamsOptions) {
    this.#options = options
  }

  get count(): number {
    return this.#watchers.size
  }

  /**
   * Returns a function that takes ownership of the response and starts the stream. Throws
   * OVERLOADED if there are too many streams.
   */
  admit(isAllowed: () => boolean, confinedUser?: string): (response: ServerResponse) => void {
    const { streamsMax } = this.#options
    const free = streamsMax - this.#watchers.size
    if (free <= 0 || !this.#shares.allows(confinedUser, 1, free)) {
      throw new RaftbaseError('OVERLOADED', 'too many status streams', {
        details: { reason: `${free > 0 ? 'the user has its share of ' : ''}${streamsMax} streams` },
      })
    }
    return (response) => this.#open(response, { isAllowed, confinedUser })
  }

  /** Sends every watcher the final status, and ends the streams. */
  close(): void {
    this.#broadcast()
    for (const { stream } of this.#watchers) stream.end()
  }

  #open(response: ServerResponse, reader: Pick<Watcher, 'isAllowed' | 'confinedUser'>): void {
    const stream = new EventStream(response, {
      budget: this.#options.budget,
      onDrain: () => this.#drain(watcher),
      onClose: () => this.#leave(watcher),
    })
    const watcher: Watcher = { ...reader, stream, pending: undefined }
    this.#shares.add(watcher.confinedUser, 1)
    this.#watchers.add(watcher)
    this.#unsubscribe ??= this.#options.node.onChange(() => this.#broadcastSoon())
    this.#heartbeat ??= this.#options.timers.every(HEARTBEAT_MS, () => this.#beat())
    const data = JSON.stringify(statusEvent(this.#options))
    if (data === this.#newest) this.#send(watcher, formatEvent('status', data, this.#number))
    else this.#broadcast()
  }

  /** All changes within one turn of the event loop become one event. */
  #broadcastSoon(): void {
    if (this.#isBroadcastDue) return
    this.#isBroadcastDue = true
    this.#options.timers.endOfTurn(() => {
      this.#isBroadcastDue = false
      this.#broadcast()
    })
  }

  #broadcast(): void {
    if (this.#watchers.size === 0) return
    const data = JSON.stringify(statusEvent(this.#options))
    if (data === this.#newest) return
    this.#newest = data
    this.#number++
    const event = formatEvent('status', data, this.#number)
    for (const watcher of this.#watchers) this.#send(watcher, event)
  }

  #send(watcher: Watcher, event: string): void {
    if (!watcher.isAllowed()) this.#disconnect(watcher)
    else if (watcher.stream.isBlocked) watcher.pending = event
    else watcher.stream.write(event)
  }

  #drain(watcher: Watcher): void {
    const { pending } = watcher
    watcher.pending = undefined
    if (pending !== undefined) this.#send(watcher, pending)
  }

  #beat(): void {
    for (const watcher of this.#watchers) {
      if (watcher.isAllowed()) watcher.stream.beat()
      else this.#disconnect(watcher)
    }
  }

  /** The reader learns the reason when it reconnects. */
  #disconnect(watcher: Watcher): void {
    watcher.pending = undefined
    watcher.stream.end()
    this.#leave(watcher)
  }

  #leave(watcher: Watcher): void {
    if (this.#watchers.delete(watcher)) this.#shares.add(watcher.confinedUser, -1)
    if (this.#watchers.size > 0) return
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#heartbeat?.cancel()
    this.#heartbeat = undefined
    this.#newest = ''
  }
}

function statusEvent({ node, application }: StatusStreamsOptions): StatusEvent {
  const status = node.status()
  const { clusterId, memberId, leader } = status
  const leaderName = status.members.find(({ id }) => id === leader)?.name
  return {
    name: status.name,
    ...defined({ clusterId, memberId }),
    state: status.state,
    startupPhase: status.startupPhase,
    dataDirectory: status.dataDirectory.state,
    ready: node.isReady(),
    ...applicationField(application),
    ...(status.isLogRead ? { role: status.role, term: status.term } : {}),
    ...defined({ leader, leaderName }),
    ...(status.isLogRead ? { membershipEpoch: status.membershipEpoch } : {}),
  }
}
