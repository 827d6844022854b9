// A program's client, connected to the services of an in-memory member. Time advances only when the
// test moves it, and the test may drop or refuse any call.

import { setImmediate } from 'node:timers/promises'
import { RpcClient } from '../../../member/src/client/rpc-client.ts'
import type { Channel, Listener, Reply } from '../../../member/src/client/channel.ts'
import { ConnectedCluster } from '../../../member/src/sdk/connect.ts'
import { Outbox } from '../../../member/src/sdk/embed/outbox.ts'
import { PortCalls } from '../../../member/src/sdk/embed/port-calls.ts'
import { PortChannel } from '../../../member/src/sdk/embed/port-channel.ts'
import { unpack } from '../../../member/src/sdk/embed/port-codec.ts'
import type { FromMember, ToMember } from '../../../member/src/sdk/embed/port-messages.ts'
import { status, type Status } from '../../../member/src/net/grpc/status.ts'
import type { ManualTimers } from '../../support/manual-timers.ts'
import { ApplyingMember } from '../server/etcd-api/applying-member.ts'

export const LOST: Reply = { status: status('unavailable', 'the connection was lost') }

/** Intercepts a call on its way to the member. `send` forwards it. */
type Interceptor = (method: string, send: () => Promise<Reply>) => Promise<Reply>

export class Program {
  readonly member: ApplyingMember
  readonly rpc: RpcClient
  readonly cluster: ConnectedCluster
  /** The program's wall clock is this far ahead of the test's time. */
  skewMs = 0
  /** The program's clocks have advanced this far while its event loop was blocked. */
  blockedMs = 0
  intercept: Interceptor = (_method, send) => send()
  /** Watches receive this many more messages, and then none until `disconnect`. */
  messagesLeft = Infinity
  /** New watches end with this status, and do not reach the member. */
  watchRefusal: Status | undefined
  readonly #watches = new Map<Listener, () => void>()
  #port: PortChannel

  constructor(member = new ApplyingMember()) {
    this.member = member
    this.#port = channelTo(member)
    const port = (): PortChannel => this.#port
    const channel: Channel = {
      get isClosed() {
        return port().isClosed
      },
      call: (path, request, options) =>
        this.intercept(path.split('/').at(-1)!, () => port().call(path, request, options)),
      listen: (path, request, listener) => {
        const { watchRefusal } = this
        if (watchRefusal !== undefined) {
          queueMicrotask(() => listener.ended(watchRefusal))
          return { flow() {}, cancel() {} }
        }
        const call = port().listen(path, request, {
          message: (bytes) => {
            if (this.messagesLeft-- > 0) listener.message(bytes)
          },
          ended: (ending) => listener.ended(ending),
        })
        this.#watches.set(listener, () => call.cancel())
        return call
      },
      close: () => port().close(),
    }
    const { timers } = member
    // Later IDs sort first, so that code which relies on their order fails.
    const newId = (): string => `${1e6 - member.store.revision}-${crypto.randomUUID()}`
    const clock = {
      monotonicMs: () => timers.monotonicMs() + this.blockedMs,
      wallMs: () => timers.wallMs() + this.skewMs + this.blockedMs,
    }
    this.rpc = new RpcClient(channel, { clock, timers, newId })
    this.cluster = new ConnectedCluster(this.rpc, {})
  }

  /** Ends the program's watches as a lost connection would. */
  disconnect(): void {
    this.messagesLeft = Infinity
    for (const [listener, cancel] of this.#watches) {
      cancel()
      listener.ended(LOST.status)
    }
    this.#watches.clear()
  }

  /** Continues on another member. Time still comes from the first one. */
  moveTo(member: ApplyingMember): void {
    this.disconnect()
    this.#port = channelTo(member)
  }

  /** Does `act` in place of the next call of this method. */
  once(name: string, act: (send: () => Promise<Reply>) => Promise<Reply>): void {
    const before = this.intercept
    this.intercept = (method, send) => {
      if (method !== name) return before(method, send)
      this.intercept = before
      return act(send)
    }
  }

  pass(ms: number): Promise<void> {
    return pass(this.member.timers, ms)
  }
}

/** Advances time in steps, so that the work of one timer finishes before the next is due. */
export async function pass(timers: ManualTimers, ms: number, stepMs = 100): Promise<void> {
  await setImmediate()
  for (let left = ms; left > 0; left -= stepMs) {
    timers.advance(Math.min(left, stepMs))
    await setImmediate()
  }
}

/** Returns an object that gets the promise's value, or the code of its error, once it settles. */
export function outcomeOf(promise: Promise<unknown>): { value?: unknown; error?: unknown } {
  const outcome: { value?: unknown; error?: unknown } = {}
  promise.then(
    (value) => (outcome.value = value),
    (error: { readonly code?: string }) => (outcome.error = error.code ?? error),
  )
  return outcome
}

function channelTo(member: ApplyingMember): PortChannel {
  const outbox = new Outbox<FromMember>({
    postMessage: (batch: readonly unknown[]) => {
      for (const message of unpack<FromMember>(batch)) if ('id' in message) channel.receive(message)
    },
  })
  const calls = new PortCalls({
    accept: (call) => member.server.accept(call),
    outbox,
    log: console,
  })
  const channel = new PortChannel({
    postMessage: (batch: readonly unknown[]) => {
      for (const message of unpack<ToMember>(batch)) {
        if (message.type === 'call') calls.begin(message)
        else if (message.type === 'read') calls.read(message.id, message.count)
        else if (message.type === 'cancel') calls.cancel(message.id)
      }
    },
  })
  return channel
}
