// The program's side of an instance's calls to its own member. It makes the thread's port behave as
// a connection does, so that client/silence-failover.ts can move calls away from a thread that hangs.

import type { Worker } from 'node:worker_threads'
import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type { Clock } from '../../../../lib/clock.ts'
import { SerialTable } from '../../../../lib/serial-table.ts'
import type { Listener, Reply, SendOptions, StreamingCall } from '../../client/channel.ts'
import type { ClientDependencies } from '../../client/rpc-client.ts'
import { runningTimes } from '../../client/running-time.ts'
import type { Link } from '../../client/silence-failover.ts'
import { Watchdog } from '../../client/watchdog.ts'
import { CODES, status, type Status } from '../../net/grpc/status.ts'
import { PortChannel, type PortRequest } from '../embed/port-channel.ts'
import { unpack } from '../embed/port-codec.ts'
import type { FromMember } from '../embed/port-messages.ts'

export const PROBE_PATH = '/grpc.health.v1.Health/Check'
/** The response gets this much longer to arrive than the timeout that the member was given. */
const GRACE_MS = 500
const LATE = status('unavailable', 'no answer came in time')
const LOST = status('unavailable', 'the connection was lost before an answer came')
const CANCELLED = status('canceled', 'context canceled')
const SILENT: Status = {
  ...status('unavailable', 'the member has stopped responding'),
  details: { reason: 'memberSilent' },
}

export type Times = Pick<ClientDependencies, 'clock' | 'timers' | 'pauses' | 'endOfTurn'>

interface LinkOwner {
  onTick(): void
  /** The member has ended a call in a way that another member might not. */
  onUnavailable(): void
}

interface LinkCall {
  readonly id: number
  readonly request: PortRequest
  readonly listener: Listener
  readonly kind: 'repeatable' | 'write' | 'stream'
  readonly lateAtMs: number
  /** This is undefined until the request has left. */
  sent: StreamingCall | undefined
}

export class PortLink implements Link {
  readonly requestBytes = 0
  readonly roundTripMs = 0
  readonly watchdog: Watchdog
  /** The watchdog only looks whether this grows, so it counts deliveries. */
  receivedBytes = 0
  /** The auth token of the latest call. */
  token: string | undefined
  readonly #port: PortChannel
  readonly #runningClock: Clock
  readonly #owner: LinkOwner
  readonly #calls = new SerialTable<LinkCall>()
  #lastId = 0
  /** True while calls wait for the response to a probe. */
  #isHolding = false
  #isProbing = false

  constructor(thread: Pick<Worker, 'postMessage'>, times: Times, owner: LinkOwner) {
    this.#port = new PortChannel(thread, times.endOfTurn)
    this.#runningClock = runningTimes(times).clock
    this.#owner = owner
    this.watchdog = new Watchdog(this, times.timers, () => {
      this.#endLateCalls()
      owner.onTick()
    })
  }

  get isBusy(): boolean {
    return this.#calls.size > 0
  }

  call(path: string, bytes: Uint8Array, options: SendOptions): Promise<Reply> {
    const { timeoutMs, signal, token, isLocal, isRepeatable, isLastOfTurn } = options
    const request = { path, request: bytes, timeoutMs, token, requiresLeader: isLocal !== true }
    return new Promise((resolve) => {
      let message: Uint8Array | undefined
      const onAbort = (): void => this.#end(call, CANCELLED)
      const call = this.#begin(request, isRepeatable === true ? 'repeatable' : 'write', {
        message: (response) => {
          message = response
        },
        ended: (ending) => {
          signal?.removeEventListener('abort', onAbort)
          resolve(
            message === undefined
              ? { status: ending, isDirect: true }
              : { status: ending, message },
          )
        },
      })
      signal?.addEventListener('abort', onAbort, { once: true })
      if (isLastOfTurn === true) this.#port.sendSoon()
    })
  }

  listen(path: string, bytes: Uint8Array, listener: Listener, token?: string): StreamingCall {
    const flags = {
      requiresLeader: listener.isLocal !== true,
      staysOpen: listener.opened !== undefined,
    }
    const request = { path, request: bytes, timeoutMs: undefined, token, ...flags }
    const call = this.#begin(request, listener.isResumable ? 'repeatable' : 'stream', listener)
    return { flow: (isWanted) => call.sent?.flow(isWanted), cancel: () => this.#maybeCancel(call) }
  }

  receive(batch: readonly unknown[]): void {
    this.receivedBytes++
    if (this.#isHolding) {
      this.#isHolding = false
      for (const call of this.#calls.values()) if (call.sent === undefined) this.#send(call)
    }
    for (const message of unpack<Extract<FromMember, { id: number }>>(batch))
      this.#port.receive(message)
  }

  probe(): boolean {
    if (this.#isProbing) return true
    this.#isProbing = true
    // A refusal proves as well as a response that the thread runs.
    const ended = (): void => void (this.#isProbing = false)
    this.#port.listen(PROBE_PATH, EMPTY_BYTES, { message: () => undefined, ended })
    return true
  }

  evacuate(): void {
    this.#endAll(SILENT, ({ kind, sent }) => kind === 'repeatable' || sent === undefined)
  }

  abandon(): void {
    this.#endAll(SILENT, ({ kind }) => kind === 'write')
  }

  close(): void {
    this.#endAll(LOST, () => true)
    this.watchdog.stop()
  }

  #begin(request: PortRequest, kind: LinkCall['kind'], listener: Listener): LinkCall {
    const lateAtMs = this.#runningClock.monotonicMs() + (request.timeoutMs ?? Infinity) + GRACE_MS
    const call: LinkCall = {
      id: ++this.#lastId,
      request,
      listener,
      kind,
      lateAtMs,
      sent: undefined,
    }
    this.#calls.add(call.id, call)
    this.token = request.token
    // A write that never left can go to another member, so a quiet thread must respond first.
    this.#isHolding ||= kind !== 'repeatable' && this.watchdog.isQuiet && this.watchdog.probe()
    if (!this.#isHolding) this.#send(call)
    this.watchdog.wake()
    return call
  }

  #send(call: LinkCall): void {
    call.sent = this.#port.begin(call.request, {
      opened: call.listener.opened,
      message: (bytes) => call.listener.message(bytes),
      ended: (ending) => this.#ended(call, ending),
    })
  }

  #endLateCalls(): void {
    let nowMs: number | undefined
    for (const call of this.#calls.values()) {
      // Reading the clock for an idle stream would keep the pause meter ticking.
      if (call.lateAtMs === Infinity) continue
      nowMs ??= this.#runningClock.monotonicMs()
      if (nowMs >= call.lateAtMs) this.#ended(call, LATE)
    }
  }

  #ended(call: LinkCall, ending: Status): void {
    if (ending.code === CODES.unavailable) this.#owner.onUnavailable()
    this.#end(call, ending)
  }

  #endAll(ending: Status, isChosen: (call: LinkCall) => boolean): void {
    for (const call of this.#calls.values()) if (isChosen(call)) this.#end(call, ending)
  }

  #end(call: LinkCall, ending: Status): void {
    if (!this.#maybeCancel(call)) return
    call.listener.ended(call.sent === undefined ? { ...ending, isUndone: true } : ending)
  }

  #maybeCancel(call: LinkCall): boolean {
    if (this.#calls.get(call.id) === undefined) return false
    this.#calls.delete(call.id)
    call.sent?.cancel()
    return true
  }
}
