// One member of a run: a host on which successive processes run a real PeerTransport on simulated
// time and links. It sends numbered messages and snapshots, and passes what arrives to the
// checkers.

import { SeededPrng } from '../../../lib/prng.ts'
import type { PeerMessage } from '../../../member/src/wire/raft-message.ts'
import type { MemberId } from '../../../member/src/wire/raft-types.ts'
import {
  PEER_PROTOCOL_VERSION,
  PeerTransport,
} from '../../../member/src/store/transport/peer-transport.ts'
import type {
  DropReason,
  NodeMessage,
  TransportHandler,
} from '../../../member/src/store/transport/transport.ts'
import { CheckFailure } from '../../../member/src/simulator/checkers/checker.ts'
import { SimProcess } from '../../../member/src/simulator/environment/process.ts'
import type { World } from '../../../member/src/simulator/environment/world.ts'
import type { Deliveries } from './deliveries.ts'
import { appendsOf, drawBytes, forwardOf, heartbeatOf } from './messages.ts'
import type { SimNetwork } from './network.ts'
import type { TransportPlan } from './plan.ts'
import type { Streams } from './streams.ts'
import { CountedTimers } from './timers.ts'

export interface RunParts {
  readonly world: World
  readonly network: SimNetwork
  readonly plan: TransportPlan
  readonly deliveries: Deliveries
  readonly streams: Streams
  /** Returns a number for a new process, which is unique across all members. */
  readonly nextProcessNumber: () => number
  readonly trace: (line: string) => void
}

interface RunningProcess {
  readonly number: number
  readonly process: SimProcess
  readonly timers: CountedTimers
  readonly transport: PeerTransport
  readonly up: Set<MemberId>
  messages: number
  isStopping: boolean
}

const CLUSTER_ID = '00000000000000c1'

export class SimMember {
  readonly #parts: RunParts
  readonly #prng: SeededPrng
  readonly number: number
  readonly host: string
  readonly id: MemberId
  #others: readonly SimMember[] = []
  /** The members that this one temporarily does not count as peers. */
  readonly #forgotten = new Set<SimMember>()
  #running: RunningProcess | undefined
  #port = 2380
  #dropped: DropReason | undefined
  #lastTurnMs = -1

  constructor(number: number, parts: RunParts) {
    this.#parts = parts
    this.number = number
    this.host = `n${number}`
    this.id = number.toString(16).padStart(16, '0') as MemberId
    this.#prng = new SeededPrng(parts.plan.seed * 64 + number)
  }

  get url(): string {
    return `http://${this.host}:${this.#port}`
  }

  get isRunning(): boolean {
    return this.#running !== undefined && !this.#running.isStopping
  }

  /** True if this member considers the other one connected. */
  sees(other: SimMember): boolean {
    return this.#running?.transport.peerStatus(other.id).connected === true
  }

  introduce(members: readonly SimMember[]): void {
    this.#others = members.filter((member) => member !== this)
  }

  /** Starts a process. One that is still stopping is killed first. */
  start(): void {
    if (this.isRunning) return
    this.kill()
    const { world, nextProcessNumber } = this.#parts
    const process = new SimProcess({ world, clockRate: 1, turnMs: 0 })
    const timers = new CountedTimers(world, process)
    const number = nextProcessNumber()
    const transport = this.#transport(process, timers, number)
    const up = new Set<MemberId>()
    const running = { number, process, timers, transport, up, messages: 0, isStopping: false }
    this.#running = running
    transport.start(this.#handler(running)).catch((error: unknown) => world.fail(error))
    this.setPeers()
  }

  /** Gives the transport the current peers and their addresses. */
  setPeers(): void {
    const peers = this.#others.filter((member) => !this.#forgotten.has(member))
    this.#running?.transport.setPeers(
      peers.map(({ id, host, url }) => ({ id, name: host, peerUrls: [url] })),
    )
  }

  forget(other: SimMember): void {
    this.#disturb(other)
    // The transport reports nothing about a member that is no longer a peer.
    this.#running?.up.delete(other.id)
    this.#forgotten.add(other)
    this.setPeers()
  }

  remember(other: SimMember): void {
    this.#forgotten.delete(other)
    this.setPeers()
  }

  kill(): void {
    this.#disturb()
    this.#running?.process.kill()
    this.#running = undefined
  }

  /** Makes the next process listen at another port. */
  move(): void {
    this.#port++
  }

  pause(): void {
    this.#disturb()
    this.#running?.process.pause()
  }

  resume(): void {
    // This also covers the connections that were made during the pause.
    this.#disturb()
    this.#running?.process.resume()
  }

  /** Stops the process gracefully, and checks that it leaves nothing behind. */
  async stop(graceMs: number): Promise<void> {
    const running = this.#running
    if (running === undefined || running.isStopping) return
    const { world, network, streams } = this.#parts
    this.#disturb()
    running.isStopping = true
    const startMs = world.nowMs
    await running.transport.stop(graceMs)
    const tookMs = world.nowMs - startMs
    if (tookMs > graceMs + STOP_SLACK_MS && running.process.pauseCount === 0) {
      this.#fail('stop', `took ${tookMs} ms of ${graceMs}`)
    }
    // Cleanup that the stop triggered in the same turn gets time to run.
    await running.process.sleep(1)
    const sockets = network.socketCountOf(running.process)
    const { count } = running.timers
    const snapshots = streams.runningCount(running.process)
    if (sockets + count + snapshots > 0) {
      this.#fail('stop', `leaves ${sockets} sockets, ${count} timers, ${snapshots} snapshots`)
    }
    running.process.kill()
    if (this.#running === running) this.#running = undefined
  }

  /** Sends `count` messages in one turn, of random kinds and to random peers. */
  chat(count: number): void {
    for (let i = 0; i < count; i++) {
      const to = this.#others[this.#prng.next(this.#others.length)]!
      const bytes = drawBytes(this.#prng, this.#parts.plan.limits.maxFrameBytes)
      this.say({ kind: KINDS[this.#prng.next(KINDS.length)]!, to, bytes })
    }
  }

  /** Sends one message. Returns true if the transport accepted it. */
  say({ kind, to, bytes }: { kind: Kind; to: SimMember; bytes: number }): boolean {
    const running = this.#running
    if (running === undefined || running.isStopping || running.process.isPaused) return false
    const stamp = { processNumber: running.number, number: ++running.messages }
    if (kind === 'forward') {
      const message = forwardOf(stamp, bytes)
      const wasTaken = running.transport.sendToNode(to.id, message)
      if (this.#record(to, message) !== wasTaken) {
        this.#fail('queue', `says ${String(wasTaken)} to a message and does the contrary`)
      }
      return wasTaken
    }
    const receivers = kind === 'broadcast' ? this.#others : [to]
    const messages =
      kind === 'heartbeat'
        ? [heartbeatOf(stamp, { from: this.id, to: to.id })]
        : appendsOf(stamp, { from: this.id, to: receivers.map(({ id }) => id), bytes })
    return this.#sendAll(running, messages, receivers)
  }

  /**
   * Sends the messages in one call, as a leader does. Each outcome is recorded before the transport
   * takes the next message.
   */
  #sendAll(
    running: RunningProcess,
    messages: readonly PeerMessage[],
    to: readonly SimMember[],
  ): boolean {
    let wereTaken = true
    const record = (i: number): void => {
      wereTaken = this.#record(to[i]!, messages[i]!) && wereTaken
    }
    function* watched(): Generator<PeerMessage, undefined> {
      for (let i = 0; i < messages.length; i++) {
        yield messages[i]!
        record(i)
      }
    }
    this.#dropped = undefined
    running.transport.send(Object.assign([...messages], { [Symbol.iterator]: watched }))
    return wereTaken
  }

  /** Sends a snapshot. Resolves with true if the receiver has it. */
  async sendSnapshot(to: SimMember, isCalm: boolean): Promise<boolean> {
    const running = this.#running
    if (running === undefined || running.isStopping) return false
    const { streams, world, trace } = this.#parts
    const plan = streams.draw(this.#prng, isCalm)
    const upload = async (chunks: AsyncIterable<Uint8Array>, signal: AbortSignal) => {
      try {
        await running.transport.sendSnapshot(to.id, chunks, signal)
      } catch (err) {
        trace(`${this.host} has snapshot ${plan.id} refused by ${to.host} ${describe({ err })}`)
        throw err
      }
    }
    try {
      return await streams.send({
        plan,
        sender: running.process,
        prng: this.#prng,
        sleep: (ms) => running.process.sleep(ms),
        upload,
      })
    } catch (error) {
      world.fail(error)
      return false
    }
  }

  /** Records the outcome of the message that the transport was given last. */
  #record(to: SimMember, message: PeerMessage | NodeMessage): boolean {
    const { network, deliveries, world } = this.#parts
    const isFirstOfTurn = this.#lastTurnMs !== world.nowMs
    this.#lastTurnMs = world.nowMs
    const dropped = this.#dropped
    this.#dropped = undefined
    const link = network.linkOf(this.host, to.host)
    deliveries.onSend({ message, to: to.host, link, dropped, isFirstOfTurn })
    return dropped === undefined
  }

  #transport(process: SimProcess, timers: CountedTimers, processNumber: number): PeerTransport {
    const { network, plan, trace } = this.#parts
    const log = (level: string) => (fields: object, message: string) => {
      trace(`${this.host} ${level} ${message} ${describe(fields)}`)
    }
    return new PeerTransport({
      identity: {
        clusterId: CLUSTER_ID,
        memberId: this.id,
        name: this.host,
        incarnation: 1,
        protocolVersion: PEER_PROTOCOL_VERSION,
        peerUrls: [this.url],
      },
      listen: [{ host: this.host, port: this.#port }],
      network: network.networkOf(this.host, process),
      clock: process,
      timers,
      prng: new SeededPrng(plan.seed * 1024 + processNumber),
      log: { debug: log('debug'), info: log('info'), warn: log('warn'), error: log('error') },
      limits: plan.limits,
      metrics: {
        sent() {},
        received() {},
        dropped: (reason) => {
          this.#dropped = reason
        },
        refused() {},
        peerUp() {},
        peerDown() {},
      },
    })
  }

  #handler(running: RunningProcess): TransportHandler {
    const { deliveries, streams, world, trace } = this.#parts
    const hear = (from: MemberId, message: PeerMessage | NodeMessage): void => {
      const sender = this.#others.find(({ id }) => id === from)!
      try {
        if (running.isStopping) this.#fail('stop', 'delivers a message after it')
        deliveries.onArrival(this.host, sender.host, message)
      } catch (error) {
        world.fail(error)
      }
    }
    const turn = (peer: MemberId, isUp: boolean): void => {
      trace(`${this.host} says ${peer.slice(-2)} is ${isUp ? 'up' : 'down'}`)
      if (running.up.has(peer) === isUp) world.fail(new CheckFailure('peers', 'said twice'))
      if (isUp) running.up.add(peer)
      else running.up.delete(peer)
    }
    return {
      onMessage: (message) => hear(message.from, message),
      onNodeMessage: hear,
      onPeerSending() {},
      onPeerUp: (peer) => turn(peer, true),
      onPeerReconnected: (peer) => {
        if (!running.up.has(peer))
          world.fail(new CheckFailure('peers', 'reconnected while it is down'))
      },
      onPeerDown: (peer) => turn(peer, false),
      onSnapshot: async (_from, chunks) => {
        try {
          await streams.take(chunks, (ms) => running.process.sleep(ms))
        } catch (error) {
          if (error instanceof CheckFailure) world.fail(error)
          throw error
        }
      },
    }
  }

  /**
   * Marks the member's connections as disturbed, so that their failures are not blamed on the
   * transport.
   */
  #disturb(other?: SimMember): void {
    for (const connection of this.#parts.network.connections) {
      const ends = [connection.from, connection.to]
      if (!ends.includes(this.host)) continue
      if (other === undefined || ends.includes(other.host)) connection.isDisturbed = true
    }
  }

  #fail(guarantee: string, what: string): void {
    this.#parts.world.fail(new CheckFailure(guarantee, `${this.host}: ${what}`))
  }
}

export type Kind = 'heartbeat' | 'append' | 'broadcast' | 'forward'

const KINDS: readonly Kind[] = ['heartbeat', 'heartbeat', 'append', 'broadcast', 'forward']

/** After the grace period, destroyed sockets still need this long to close. */
const STOP_SLACK_MS = 1

function describe(fields: object): string {
  const { err, ...rest } = fields as { err?: { message?: string; details?: object } }
  const error = err === undefined ? '' : ` ${err.message} ${JSON.stringify(err.details)}`
  return JSON.stringify(rest) + error
}
