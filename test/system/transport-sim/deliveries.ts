// Checks the transport's guarantees for messages. A message that arrives was sent to this member
// and is unchanged. Messages arrive in order, at most once, without losses in the middle of a
// connection, and as soon as the link can carry them. It also checks the limits of the send queues,
// and that sent messages free their capacity.

import { FRAME_HEADER_BYTES } from '../../../member/src/store/transport/frame.ts'
import type { TransportLimits } from '../../../member/src/store/transport/options.ts'
import type { DropReason } from '../../../member/src/store/transport/transport.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import type { Connection } from './connection.ts'
import { type AnyMessage, encodedOf, type Stamp, stampOf } from './messages.ts'
import type { WireProfile } from './pipe.ts'

/** One message that the transport accepted for one member. */
interface Sent {
  readonly stamp: Stamp
  readonly encoded: Uint8Array
  readonly link: LinkRecord
  readonly dueMs: number
}

/** The messages that were sent on one connection. */
interface LinkRecord {
  readonly connection: Connection
  /** The bytes that the kernel had accepted before the first message. */
  readonly firstByte: number
  bytes: number
  /** The size of the messages in `waiting`. */
  travellingBytes: number
  /** The messages in flight, oldest first. */
  readonly waiting: Sent[]
}

export interface SendReport {
  readonly message: AnyMessage
  readonly to: string
  /** The connection that currently carries messages to this member. */
  readonly link: Connection | undefined
  /** This is undefined if the message was accepted. */
  readonly dropped: DropReason | undefined
  readonly isFirstOfTurn: boolean
}

/** The time that the two processes may add to a message on an undisturbed link. */
const SLACK_MS = 5

export class Deliveries {
  readonly #limits: TransportLimits
  readonly #wire: WireProfile
  readonly #now: () => number
  /** The records by sending process and receiver. */
  readonly #links = new Map<string, LinkRecord>()
  /** The newest process of each sender from which each member has received a message. */
  readonly #newestProcess = new Map<string, number>()
  queuedCount = 0
  arrivedCount = 0
  refusedCount = 0
  bytes = 0

  constructor(options: { limits: TransportLimits; wire: WireProfile; now: () => number }) {
    this.#limits = options.limits
    this.#wire = options.wire
    this.#now = options.now
  }

  onSend({ message, to, link, dropped, isFirstOfTurn }: SendReport): void {
    if (dropped !== undefined) {
      if (dropped !== 'queueFull') return
      this.refusedCount++
      // Between two turns an empty socket means an empty queue.
      if (isFirstOfTurn && link?.dialler.writableLength === 0) {
        fail('queue', `${message.type} to ${to} is refused while nothing waits`)
      }
      return
    }
    if (link === undefined) return fail('queue', 'took a message without a connection')
    const stamp = stampOf(message)!
    const encoded = encodedOf(message)
    const frameBytes = FRAME_HEADER_BYTES + encoded.length
    const { sendQueueBytes } = this.#limits
    const record = this.#recordOf(link, `${stamp.processNumber} ${to}`)
    const leftBytes = link.there.takenBytes - record.firstByte
    // Pings share the connection with the messages.
    record.bytes = Math.max(record.bytes, leftBytes) + frameBytes
    const waitingBytes = record.bytes - leftBytes
    if (waitingBytes > sendQueueBytes) {
      fail('queue', `${waitingBytes} bytes wait for ${to}, of ${sendQueueBytes} allowed`)
    }
    record.travellingBytes += frameBytes
    const dueMs = this.#now() + this.#travelMs(record.travellingBytes)
    record.waiting.push({ stamp, encoded, link: record, dueMs })
    this.queuedCount++
    this.bytes += frameBytes
  }

  onArrival(by: string, from: string, message: AnyMessage): void {
    const stamp = stampOf(message)
    if (stamp === undefined) return fail('delivery', `${by} got a ${message.type} nobody sent`)
    const what = `${message.type} ${stamp.processNumber}.${stamp.number} from ${from} to ${by}`
    const record = this.#links.get(`${stamp.processNumber} ${by}`)
    const next = record?.waiting.shift()
    if (next === undefined) return fail('delivery', `${what} was not sent, or arrived before`)
    if (next.stamp.number !== stamp.number) {
      fail('delivery', `${what} arrived when ${next.stamp.number} was next`)
    }
    if (Buffer.compare(next.encoded, encodedOf(message)) !== 0) {
      fail('delivery', `${what} is not what was sent`)
    }
    const pair = `${from} ${by}`
    const newest = this.#newestProcess.get(pair) ?? 0
    if (stamp.processNumber < newest)
      fail('delivery', `${what} came after a message of life ${newest}`)
    this.#newestProcess.set(pair, stamp.processNumber)
    next.link.travellingBytes -= FRAME_HEADER_BYTES + next.encoded.length
    this.#checkDelay(next, what)
    this.arrivedCount++
  }

  /** Returns the number of messages in flight on open connections. */
  waitingCount(isOpen: (connection: Connection) => boolean): number {
    let count = 0
    for (const { connection, waiting } of this.#links.values()) {
      if (isOpen(connection)) count += waiting.length
    }
    return count
  }

  /**
   * Returns the connection's record. Messages of an earlier connection must not arrive any more.
   */
  #recordOf(connection: Connection, key: string): LinkRecord {
    const known = this.#links.get(key)
    if (known?.connection === connection) return known
    const firstByte = connection.there.takenBytes
    const record = { connection, firstByte, bytes: 0, travellingBytes: 0, waiting: [] }
    this.#links.set(key, record)
    return record
  }

  /**
   * Returns the longest time that the link needs for these bytes, if it sends one buffer at a time,
   * three quarters full.
   */
  #travelMs(bytes: number): number {
    const { bufferBytes, bytesPerMs, delayMaxMs } = this.#wire
    const buffers = Math.ceil(bytes / (0.75 * bufferBytes)) + 1
    return buffers * (delayMaxMs + bufferBytes / bytesPerMs) + SLACK_MS
  }

  #checkDelay({ link, dueMs }: Sent, what: string): void {
    if (link.connection.isDisturbed || this.#now() <= dueMs) return
    const lateMs = Math.round(this.#now() - dueMs)
    fail('delay', `${what} arrived ${lateMs} ms after the wire could have carried it`)
  }
}

function fail(guarantee: string, what: string): never {
  throw new CheckFailure(guarantee, what)
}
