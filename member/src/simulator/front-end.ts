// Simulates client calls to a member's etcd services. The services are production code, and only
// HTTP/2 is left out. Messages are delayed in both directions and stay in order. A slow reader
// applies backpressure to its member, as flow control would. A call breaks off when the member's
// process dies.

import { TXN_OPS_DEFAULT } from '../config/limits.ts'
import type { Prng } from '../../../lib/prng.ts'
import type { Call, CallHandler } from '../net/grpc/connection.ts'
import { STOPPED } from '../server/etcd-api/error-map.ts'
import { PREFIX_BYTES } from '../net/grpc/message-reader.ts'
import { METHODS } from '../server/etcd-api/methods.ts'
import { type Method, Services } from '../server/etcd-api/service-context.ts'
import type { Status } from '../net/grpc/status.ts'
import { admissionLimits } from '../config/limits.ts'
import { Admission } from '../store/node/requests/admission.ts'
import { ByteBudget } from '../net/budget/byte-budget.ts'
import { simLogger } from './environment/log.ts'
import type { SimMember } from './member.ts'
import type { SimProcess } from './environment/process.ts'
import type { World } from './environment/world.ts'

const REQUEST_TIMEOUT_MS = 3000
/** The fragment size for clients that request fragmented messages. It holds a few events. */
const PIECE_BYTES = 300
/** The interval between progress notifications. */
const PROGRESS_MS = 700
/** A client waits a little longer than the member, whose own deadline comes first. */
const CLIENT_TIMEOUT_MS = REQUEST_TIMEOUT_MS + 1000
/** A client that needs longer than this to read its backlog applies backpressure. */
const UNREAD_MS_MAX = 50

const PATHS = new Map(Array.from(METHODS, ([path, method]) => [method, path]))

export interface UnaryResult {
  readonly status: Status | undefined
  readonly response: Uint8Array | undefined
}

interface FrontEndOptions {
  readonly world: World
  readonly prng: Prng
  readonly electionMs: number
}

/** Receives the client's side of a call. */
export interface Listener {
  message?(bytes: Uint8Array): void
  /** The call has ended. An undefined status means that the connection was lost. */
  ended(status: Status | undefined): void
}

export interface CallOptions {
  readonly via: SimMember
  readonly method: Method
  /** The time that the client takes to read each message. With 0 it reads them as they arrive. */
  readonly readMs?: number
  /** Without a token, the client's certificate authenticates it as root. */
  readonly token?: string | undefined
}

export class FrontEnd {
  readonly #options: FrontEndOptions
  readonly #services = new WeakMap<SimProcess, Services>()

  constructor(options: FrontEndOptions) {
    this.#options = options
  }

  /** Makes a unary call with encoded messages. Without a status, the outcome is unknown. */
  unary(via: SimMember, method: Method, request: Uint8Array, token?: string): Promise<UnaryResult> {
    const { process } = via
    return new Promise((resolve) => {
      let response: Uint8Array | undefined
      const ended = (status: Status | undefined): void => {
        giveUp?.cancel()
        if (process !== undefined) process.callCount--
        resolve({ status, response })
      }
      const message = (bytes: Uint8Array): void => {
        response = bytes
      }
      // One of the member's ticks may end the call.
      if (process !== undefined) process.callCount++
      const call = this.open({ via, method, token }, { message, ended })
      const giveUp =
        call &&
        this.#options.world.schedule({ delayMs: CLIENT_TIMEOUT_MS, run: () => call.cancel() })
      if (call === undefined) return ended(undefined)
      call.request(request)
      call.halfClose()
    })
  }

  /** Opens a call. Returns undefined if the member is not listening. */
  open(options: CallOptions, listener: Listener): SimCall | undefined {
    const { process, member } = options.via
    if (process === undefined || member === undefined) return undefined
    const { world, prng } = this.#options
    const services = this.#servicesOf(options.via, process)
    const delayMs = 0.05 + prng.next(1000) / 1000
    return new SimCall({ ...options, world, process, services, delayMs, listener })
  }

  #servicesOf(via: SimMember, process: SimProcess): Services {
    const known = this.#services.get(process)
    if (known !== undefined) return known
    const { world, electionMs } = this.#options
    const services = new Services({
      budget: new ByteBudget(),
      txnOpsMax: TXN_OPS_DEFAULT,
      node: {
        get serving() {
          return via.member
        },
      },
      admission: new Admission({
        limits: admissionLimits(electionMs),
        clock: process,
        timers: process,
        read: async (timeoutMs) => via.member?.requests.confirm('linearizable', { timeoutMs }),
      }),
      clock: process,
      timers: process,
      log: simLogger((_level, fields, message) => {
        world.fail(new Error(`a service says: ${message}`, { cause: fields }))
      }),
      requestTimeoutMs: REQUEST_TIMEOUT_MS,
      messageBytesMax: () => PIECE_BYTES,
    })
    this.#services.set(process, services)
    const notifyProgress = (): void => {
      for (const call of services.longLived) {
        if (via.member === undefined) call.stop(STOPPED)
        else call.notifyProgress()
      }
      process.after(PROGRESS_MS, notifyProgress)
    }
    process.after(PROGRESS_MS, notifyProgress)
    return services
  }
}

interface SimCallOptions extends CallOptions {
  readonly world: World
  readonly process: SimProcess
  readonly services: Services
  /** The one-way delay. */
  readonly delayMs: number
  readonly listener: Listener
}

export class SimCall implements Call {
  readonly path: string
  readonly commonName = 'root'
  readonly #options: SimCallOptions
  readonly #forget: () => void
  #handler: CallHandler | undefined
  /** True once the member has ended the call, or has learned that the client is gone. */
  #isClosed = false
  /** True once the client has seen the call end. */
  #isOver = false
  /** When the client will have read everything that was sent so far. */
  #readUntilMs = 0
  #isHeldBack = false

  constructor(options: SimCallOptions) {
    this.#options = options
    const { world, process, services, method } = options
    this.path = PATHS.get(method) ?? 'simulated'
    this.#forget = process.onKill(() => this.#toClient(1, () => this.#over(undefined)))
    this.#toMember(() => {
      this.#handler = method(this, services)
    })
    this.#readUntilMs = world.nowMs
  }

  // The client's side

  request(bytes: Uint8Array): void {
    this.#toMember(() => this.#handler!.message(bytes))
  }

  halfClose(): void {
    this.#toMember(() => this.#handler!.halfClosed())
  }

  /** Ends the call for the client, and notifies the member that the client is gone. */
  cancel(): void {
    this.#toMember(() => this.#close())
    this.#over(undefined)
  }

  // The member's side

  header(name: string): string | undefined {
    return name === 'token' ? this.#options.token : undefined
  }

  send(message: Uint8Array): boolean {
    const { world, listener, readMs = 0, delayMs } = this.#options
    const bytes = message.slice(PREFIX_BYTES)
    this.#readUntilMs = Math.max(this.#readUntilMs, world.nowMs) + readMs
    const waitMs = this.#readUntilMs - world.nowMs
    const deliver = (): void => {
      if (!this.#isOver) listener.message?.(bytes)
    }
    world.schedule({ delayMs: waitMs + delayMs, run: deliver })
    if (waitMs <= UNREAD_MS_MAX) return true
    if (!this.#isHeldBack) this.#holdBack(waitMs)
    return false
  }

  end(status: Status, message?: Uint8Array): void {
    if (this.#isClosed) return
    if (message !== undefined) this.send(message)
    const { world, delayMs } = this.#options
    const waitMs = this.#readUntilMs - world.nowMs
    this.#toClient(Math.max(0, waitMs) + delayMs, () => this.#over(status))
    // The handler is notified only after it has returned from its current work.
    this.#toMember(() => this.#close())
  }

  #holdBack(waitMs: number): void {
    const { world, process } = this.#options
    this.#isHeldBack = true
    const run = (): void => {
      this.#isHeldBack = false
      if (!this.#isClosed) world.act(() => this.#handler!.ready())
    }
    world.schedule({ delayMs: waitMs, owner: process, run })
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#handler?.closed()
  }

  #toMember(run: () => void): void {
    const { world, process, delayMs } = this.#options
    const deliver = (): void => {
      if (!this.#isClosed) world.act(run)
    }
    world.schedule({ delayMs, owner: process, run: deliver })
  }

  #toClient(delayMs: number, run: () => void): void {
    const { world } = this.#options
    const deliver = (): void => {
      if (!this.#isOver) world.act(run)
    }
    world.schedule({ delayMs, run: deliver })
  }

  #over(status: Status | undefined): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#forget()
    this.#options.listener.ended(status)
  }
}
