// Watch streams on one member. Each busy stream has to bring every revision once and in order; the delay of an event counts from
// the time for which its put was planned.

import { setTimeout as sleep } from 'node:timers/promises'
import { SpoiledRun, WrongResult } from '../errors.ts'
import { Histogram, type Percentiles } from '../statistics.ts'
import type { Receiver } from './channel.ts'
import { WATCH } from './client.ts'
import { GrpcConnection } from './grpc-connection.ts'
import { bytesField, Fields } from './protobuf.ts'

const CONNECTIONS = 4
const WAIT_MS_MAX = 60_000
const CREATED = 3
const CANCELED = 4
const EVENT = 11

interface Watched {
  readonly key: Buffer
  readonly end?: Buffer
}

export class Watchers implements Receiver {
  readonly #connections: readonly GrpcConnection[]
  /** Of the last event of each stream. */
  readonly #revisions: number[] = []
  readonly #plannedMs = new Map<number, number>()
  readonly #delay = new Histogram()
  readonly #answer = new Fields()
  readonly #event = new Fields()
  #created = 0
  #events = 0
  #error: Error | undefined

  constructor(port: number) {
    this.#connections = Array.from({ length: CONNECTIONS }, () => new GrpcConnection(port))
  }

  get events(): number {
    return this.#events
  }

  get delayMs(): Percentiles {
    return this.#delay.percentiles()
  }

  /** One stream for each list of watchers. Returns when the member has confirmed them all. */
  async open(streams: readonly (readonly Watched[])[]): Promise<void> {
    for (const [i, watchers] of streams.entries()) {
      this.#revisions.push(0)
      const send = this.#connections[i % CONNECTIONS]!.stream(WATCH, this, i)
      for (const { key, end } of watchers) {
        send(bytesField(1, bytesField(1, key), ...(end === undefined ? [] : [bytesField(2, end)])))
      }
    }
    const count = streams.flat().length
    await this.#until(() => this.#created >= count, `${count} watchers`)
  }

  readonly onSend = (stamp: number, plannedMs: number): void => {
    this.#plannedMs.set(stamp, plannedMs)
  }

  /** Returns when each stream has brought exactly so many events. */
  async delivered(each: number): Promise<void> {
    const count = each * this.#revisions.length
    await this.#until(() => this.#events >= count, `${count} events`)
    if (this.#events > count || new Set(this.#revisions).size > 1) {
      throw new WrongResult(`the streams did not bring ${each} events each`)
    }
  }

  close(): void {
    for (const connection of this.#connections) connection.close()
  }

  onMessage(stream: number, bytes: Buffer, start: number, end: number): void {
    const nowMs = performance.now()
    const answer = this.#answer.open(bytes, start, end)
    for (let field = answer.next(); field !== 0; field = answer.next()) {
      if (field === CREATED) this.#created++
      if (field === CANCELED) this.#error ??= new WrongResult('a watcher was canceled')
      if (field !== EVENT) continue
      const event = this.#event.open(bytes, answer.start, answer.end)
      const revision = event.find(2) ? event.enter().number(3) : 0
      const stamp = event.find(5) ? bytes.readUInt32BE(event.start) : -1
      const plannedMs = this.#plannedMs.get(stamp)
      const last = this.#revisions[stream]!
      if (plannedMs === undefined) this.#error ??= new WrongResult('an event belongs to no put')
      else this.#delay.add(nowMs - plannedMs)
      if (last !== 0 && revision !== last + 1) {
        this.#error ??= new WrongResult(`a watch brought revision ${revision} after ${last}`)
      }
      this.#revisions[stream] = revision
      this.#events++
    }
  }

  onEnd(_stream: number, status: number, message: string): void {
    this.#error ??= new SpoiledRun(`a watch ended with status ${status}: ${message}`)
  }

  async #until(isDone: () => boolean, what: string): Promise<void> {
    const deadlineMs = performance.now() + WAIT_MS_MAX
    for (;;) {
      if (this.#error !== undefined) throw this.#error
      if (isDone()) return
      if (performance.now() > deadlineMs) throw new WrongResult(`not all of ${what} have come`)
      await sleep(5)
    }
  }
}
