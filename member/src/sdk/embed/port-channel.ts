// Carries a program's calls to the member's thread. It uses no network, and a blocked event loop in
// the program cannot delay other clients.

import type { Worker } from 'node:worker_threads'
import { SerialTable } from '../../../../lib/serial-table.ts'
import type { Channel, StreamingCall, Listener, Reply, SendOptions } from '../../client/channel.ts'
import { MEMBER_REMOVED } from '../../client/etcd-messages.ts'
import { errorOf } from '../../client/failures.ts'
import { CODES, status, type Status } from '../../net/grpc/status.ts'
import { inMicrotask, Outbox, type Schedule } from './outbox.ts'
import { weightOf } from './port-codec.ts'
import type { FromMember, ToMember } from './port-messages.ts'
import { withoutFlags } from './setting-names.ts'

const STOPPED = status('unavailable', 'etcdserver: server stopped')
const REMOVED = status('failedPrecondition', MEMBER_REMOVED)
const CANCELLED = status('canceled', 'context canceled')

export type PortRequest = Omit<Extract<ToMember, { type: 'call' }>, 'type' | 'id'>

interface Waiting {
  readonly listener: Listener
  readonly ended: (ending: Status, message: Uint8Array | undefined) => void
  readonly staysOpen: boolean
  /** The weight of the messages that are not acknowledged yet. A paused call acknowledges none. */
  unreported: number
  isFlowing: boolean
}

export class PortChannel implements Channel {
  readonly #outbox: Outbox<ToMember>
  #calls = new SerialTable<Waiting>()
  #lastId = 0
  isClosed = false
  isLeaderless = false
  /** True while the member is parked after its removal, so that retrying a call is pointless. */
  isRemoved = false
  failure: Error | undefined

  constructor(worker: Pick<Worker, 'postMessage'>, schedule?: Schedule) {
    this.#outbox = new Outbox(worker, schedule)
  }

  call(
    path: string,
    request: Uint8Array,
    { timeoutMs, signal, token, isLastOfTurn }: SendOptions,
  ): Promise<Reply> {
    if (this.isClosed)
      return Promise.resolve({ status: STOPPED, cause: this.failure, isDirect: true })
    if (this.isRemoved) return Promise.resolve({ status: REMOVED, isDirect: true })
    return new Promise((resolve) => {
      let message: Uint8Array | undefined
      const finish = (ending: Status, last: Uint8Array | undefined): void => {
        signal?.removeEventListener('abort', onAbort)
        const whole = last ?? message
        if (this.isClosed) resolve({ status: ending, isUnanswered: true, cause: this.failure })
        else if (whole === undefined) resolve({ status: ending, isDirect: true })
        else resolve({ status: ending, message: whole })
      }
      const listener: Listener = {
        message: (bytes) => {
          message ??= bytes
        },
        ended: () => undefined,
      }
      const id = this.#begin({ path, request, timeoutMs, token }, listener, finish)
      const onAbort = (): void => {
        this.#cancel(id)
        finish(CANCELLED, undefined)
      }
      signal?.addEventListener('abort', onAbort, { once: true })
      if (isLastOfTurn === true) this.sendSoon()
    })
  }

  listen(path: string, request: Uint8Array, listener: Listener, token?: string): StreamingCall {
    return this.begin({ path, request, timeoutMs: undefined, token }, listener)
  }

  /** Sends the waiting messages before the end of the turn. */
  sendSoon(): void {
    inMicrotask(() => this.#outbox.flush())
  }

  begin(request: PortRequest, listener: Listener): StreamingCall {
    if (this.isClosed) {
      queueMicrotask(() => listener.ended(STOPPED))
      return { flow: () => undefined, cancel: () => undefined }
    }
    const finish = (ending: Status, last: Uint8Array | undefined): void => {
      if (last !== undefined) listener.message(last)
      listener.ended(ending)
    }
    const id = this.#begin(request, listener, finish)
    if (request.staysOpen === true) {
      listener.opened?.((next) => {
        this.#outbox.send({ type: 'request', id, request: new Uint8Array(next) })
      })
    }
    return { flow: (isWanted) => this.#flow(id, isWanted), cancel: () => this.#cancel(id) }
  }

  receive(message: Extract<FromMember, { id: number }>): void {
    const waiting = this.#calls.get(message.id)
    if (waiting === undefined) return
    if (message.type === 'end') {
      this.#calls.delete(message.id)
      waiting.ended(inProgramTerms(message.status), message.message)
      return
    }
    waiting.listener.message(message.message)
    waiting.unreported += weightOf(message.message, waiting.staysOpen)
    if (waiting.isFlowing && waiting.unreported >= 1) this.#report(message.id, waiting)
  }

  /** Ends all calls because the member is stopping. `failure` becomes the cause of their errors. */
  close(failure?: Error): void {
    this.failure ??= failure
    this.isClosed = true
    const waiting = [...this.#calls.values()]
    this.#calls = new SerialTable()
    for (const { ended } of waiting) ended(STOPPED, undefined)
  }

  stop(): void {
    this.#outbox.send({ type: 'stop' })
  }

  #begin(call: PortRequest, listener: Listener, ended: Waiting['ended']): number {
    const id = ++this.#lastId
    const { path, request, timeoutMs, token, requiresLeader, staysOpen = false } = call
    this.#calls.add(id, { listener, ended, staysOpen, unreported: 0, isFlowing: true })
    this.#outbox.send({
      type: 'call',
      id,
      path,
      request,
      timeoutMs,
      token,
      requiresLeader,
      staysOpen,
    })
    return id
  }

  #cancel(id: number): void {
    if (this.#calls.get(id) === undefined) return
    this.#calls.delete(id)
    this.#outbox.send({ type: 'cancel', id })
  }

  #flow(id: number, isWanted: boolean): void {
    const waiting = this.#calls.get(id)
    if (waiting === undefined) return
    waiting.isFlowing = isWanted
    if (isWanted && waiting.unreported > 0) this.#report(id, waiting)
  }

  #report(id: number, waiting: Waiting): void {
    this.#outbox.send({ type: 'read', id, count: waiting.unreported })
    waiting.unreported = 0
  }
}

/** Names options in the remedy of an error, because `startMember` takes no command-line flags. */
function inProgramTerms(ending: Status): Status {
  if (ending.code === CODES.ok) return ending
  const { message } = errorOf({ status: ending })
  const hint = withoutFlags(message)
  return hint === message ? ending : { ...ending, hint }
}
