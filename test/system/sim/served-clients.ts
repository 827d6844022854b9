// Clients of the library that reach simulated members through the production gRPC server, which
// decides when their calls are refused and their streams are ended.

import { RpcClient } from '../../../member/src/client/rpc-client.ts'
import type { Channel, Listener, SendOptions } from '../../../member/src/client/channel.ts'
import { GrpcServer } from '../../../member/src/server/etcd-api/server.ts'
import { METHODS } from '../../../member/src/server/etcd-api/methods.ts'
import type { Method, Services } from '../../../member/src/server/etcd-api/service-context.ts'
import { CODES, type Status } from '../../../member/src/net/grpc/status.ts'
import type { SimCluster } from '../../../member/src/simulator/cluster.ts'
import { EPOCH_MS } from '../../../member/src/simulator/environment/process.ts'
import { type CallOptions, FrontEnd } from '../../../member/src/simulator/front-end.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import { ProgramChannel } from '../../../member/src/simulator/program-channel.ts'
import { GRPC_SETTINGS } from '../../support/grpc-settings.ts'

const PATHS = new Map(Array.from(METHODS, ([path, method]) => [method, path]))

class ServedFrontEnd extends FrontEnd {
  readonly #electionMs: number
  readonly #requiresLeader: boolean
  readonly #servers = new WeakMap<Services, GrpcServer>()

  constructor(cluster: SimCluster, { requiresLeader }: { readonly requiresLeader: boolean }) {
    const { electionMs } = cluster.plan
    super({ world: cluster.world, prng: cluster.fork(), electionMs })
    this.#electionMs = electionMs
    this.#requiresLeader = requiresLeader
  }

  override open(options: CallOptions, listener: Parameters<FrontEnd['open']>[1]) {
    const path = PATHS.get(options.method)
    const header = (name: string) => (name === 'hasleader' ? `${this.#requiresLeader}` : undefined)
    const method: Method = (call, services) =>
      this.#serverOf(options.via, services).accept(Object.assign(call, { path, header }))
    return super.open({ ...options, method }, listener)
  }

  #serverOf(via: SimMember, services: Services): GrpcServer {
    const known = this.#servers.get(services)
    if (known !== undefined) return known
    const { budget, admission, clock, timers, log, requestTimeoutMs } = services
    const parts = { budget, admission, clock, timers, requestTimeoutMs }
    const server = new GrpcServer({
      ...GRPC_SETTINGS,
      ...parts,
      node: {
        get serving() {
          return via.member
        },
      },
      log: { error: log.error, debug() {} },
      requestBytesMax: () => 65_536,
      electionMs: this.#electionMs,
      hasOwnHttp2: true,
      progressMs: 600_000,
    })
    server.start()
    this.#servers.set(services, server)
    return server
  }
}

/** Stays with a member until it is unavailable, and leaves open streams there, as `connect` does. */
class StickyChannel implements Channel {
  readonly #channels: readonly Channel[]
  #position: number
  isClosed = false

  constructor(channels: readonly Channel[], first: number) {
    this.#channels = channels
    this.#position = first
  }

  async call(path: string, request: Uint8Array, options: SendOptions) {
    const position = this.#position
    const reply = await this.#channel.call(path, request, options)
    this.#maybeLeave(position, reply.status)
    return reply
  }

  listen(path: string, request: Uint8Array, listener: Listener) {
    const position = this.#position
    let isCancelled = false
    const ended = (ending: Status): void => {
      if (isCancelled) return
      this.#maybeLeave(position, ending)
      listener.ended(ending)
    }
    const call = this.#channel.listen(path, request, { ...listener, ended })
    const cancel = (): void => {
      isCancelled = true
      call.cancel()
    }
    return { ...call, cancel }
  }

  close(): void {
    this.isClosed = true
  }

  get #channel(): Channel {
    return this.#channels[this.#position % this.#channels.length]!
  }

  #maybeLeave(position: number, { code }: Status): void {
    if (code === CODES.unavailable && position === this.#position) this.#position++
  }
}

/** An embedded program uses only `home`. Any other begins there. */
export function rpcClientOf(
  cluster: SimCluster,
  { home, isEmbedded }: { readonly home: SimMember; readonly isEmbedded: boolean },
): RpcClient {
  const { world, members } = cluster
  const frontEnd = new ServedFrontEnd(cluster, { requiresLeader: !isEmbedded })
  const channels = (isEmbedded ? [home] : members).map(
    (member) => new ProgramChannel(frontEnd, [member], { first: 0, isInside: true }),
  )
  const after = (delayMs: number, callback: () => void) =>
    world.schedule({ delayMs, run: () => world.act(callback) })
  const prng = cluster.fork()
  return new RpcClient(new StickyChannel(channels, members.indexOf(home)), {
    clock: { monotonicMs: () => world.nowMs, wallMs: () => EPOCH_MS + world.nowMs },
    timers: {
      after,
      endOfTurn: (callback) => void after(0, callback),
      every: () => {
        throw new Error('no simulated program has a timer that goes on')
      },
    },
    newId: () => String(prng.next(2 ** 30)).padStart(16, '0'),
  })
}
