// One limit for the connections of all ports that serve clients. It also counts and logs the
// connections that any port drops. server/boot/connection-plan.ts decides how high the limit is.

import type { Server } from 'node:http'
import type { DropArgument } from 'node:net'
import type { Clock } from '../../../../lib/clock.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { Counter, Family, Registry } from '../../../../lib/telemetry/metrics.ts'
import { PORT_CONNECTIONS_MIN } from '../../config/limits.ts'
import { ConnectionMemory } from './connection-memory.ts'

const LOG_PERIOD_MS = 60_000
const MEMORY_REMEDY = 'give the member more memory, or set --max-client-connections'
const PORT_REMEDY = 'close connections to this port, which has a limit of its own'

interface ConnectionLimitOptions {
  readonly clientsMax: number
  /** The remedy that the log suggests for raising `clientsMax`. */
  readonly cure: string
  readonly registry: Registry
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly log: Pick<Logger, 'warn'>
}

export class ConnectionLimit {
  readonly memory: ConnectionMemory
  readonly #options: ConnectionLimitOptions
  readonly #refused: Family<Counter>
  #openCount = 0

  constructor(options: ConnectionLimitOptions) {
    const { registry, clientsMax, clock, log } = options
    this.#options = options
    registry.gaugeFrom(
      { name: 'raftbase_listener_open_connections', help: 'Connections of clients and probes.' },
      () => this.#openCount,
    )
    registry.gaugeFrom(
      { name: 'raftbase_listener_max_connections', help: 'The limit on client connections.' },
      () => clientsMax,
    )
    this.#refused = registry.counterFamily({
      name: 'raftbase_listener_refused_connections_total',
      help: 'Connections rejected at a limit, by the setting of their port, such as client-url.',
      labelNames: ['listener'],
    })
    registry.gaugeFrom(
      { name: 'raftbase_listener_memory_bytes', help: 'Estimated memory of client connections.' },
      () => this.memory.usedBytes,
    )
    registry.gaugeFrom(
      {
        name: 'raftbase_listener_max_memory_bytes',
        help: 'Current memory limit for client connections.',
      },
      () => this.memory.capacityBytes,
    )
    const closed = registry.counter({
      name: 'raftbase_listener_closed_connections_total',
      help: 'Open connections closed for lack of memory.',
    })
    let loggedAtMs = Number.NEGATIVE_INFINITY
    this.memory = new ConnectionMemory(({ remoteAddress }) => {
      closed.increment()
      if (clock.monotonicMs() - loggedAtMs < LOG_PERIOD_MS) return
      loggedAtMs = clock.monotonicMs()
      const fields = { remoteAddress, closedCount: closed.value, cure: MEMORY_REMEDY }
      log.warn(fields, 'closed a connection: connections take too much memory')
    })
  }

  /** Returns whether a port that holds `portCount` connections may add one, and counts it if so. */
  take(portCount: number): boolean {
    const isFull = this.#openCount >= this.#options.clientsMax || this.memory.isFull
    if (isFull && portCount >= PORT_CONNECTIONS_MIN) return false
    this.#openCount++
    return true
  }

  release(): void {
    this.#openCount--
  }

  /** Counts every `drop` event of a port, and logs at most one a minute. */
  reportDrops(http: Server, field: string): void {
    const { clock, log, clientsMax, cure } = this.#options
    const refused = this.#refused.labelled(field)
    let loggedAtMs = Number.NEGATIVE_INFINITY
    http.on('drop', (dropped?: DropArgument & { readonly isOverSharedLimit?: true }) => {
      refused.increment()
      if (clock.monotonicMs() - loggedAtMs < LOG_PERIOD_MS) return
      loggedAtMs = clock.monotonicMs()
      const shared =
        this.#openCount < clientsMax
          ? { limit: this.#openCount, cure: MEMORY_REMEDY }
          : { limit: clientsMax, cure }
      const reached = dropped?.isOverSharedLimit
        ? shared
        : { limit: http.maxConnections, cure: PORT_REMEDY }
      log.warn(
        { field, remoteAddress: dropped?.remoteAddress, refusedCount: refused.value, ...reached },
        'refused a connection: too many are open',
      )
    })
  }
}
