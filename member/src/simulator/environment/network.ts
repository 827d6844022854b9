// The wires between the members of one cluster: delays, losses, doubles, changes of order, cuts of one direction, and
// connections that come up, break and are noticed to be silent as the real transport's do. Messages pass through the codec,
// so that no two members share an object.

import type { Prng } from '../../../../lib/prng.ts'
import type { PeerMessage } from '../../raft/message.ts'
import type { MemberId } from '../../raft/types.ts'
import { LARGE_MESSAGE_BYTES, type NodeMessage } from '../../transport/transport.ts'
import type { PeerIdentity } from '../../transport/options.ts'
import type { Fields, HandshakeResult } from '../../transport/handshake.ts'
import { decodeNodeMessage, decodePeerMessage } from '../../wire/raft-codec.ts'
import { describeWire, type Packet } from '../describe.ts'
import { PairTable } from './pair-table.ts'
import type { SimProcess } from './process.ts'
import type { Trace } from '../trace.ts'
import { Wire } from './wire.ts'
import type { World } from './world.ts'

/** How the wires behave, beside what is cut. Probabilities are in 1/1024. */
export interface NetworkProfile {
  readonly delayMinMs: number
  readonly delayMaxMs: number
  readonly lost: number
  readonly doubled: number
  /** Whether messages of a link may overtake each other, and reach a later life of the receiver. */
  readonly reorders: boolean
  /** How late a double may be. */
  readonly duplicateLateMs: number
  /** Whether what is sent into a cut arrives when it heals, as TCP would have it. */
  readonly holds: boolean
}

/** One member's end of the wires, as the network sees it. */
export interface Endpoint {
  readonly id: MemberId
  readonly process: SimProcess
  /** Whether that member is one of its peers. */
  knows(peer: MemberId): boolean
  /** What it says of itself when it calls. */
  hello(to: MemberId): Fields
  /** Whether it lets the caller in who says this. */
  validateHello(hello: Fields): HandshakeResult
  /** Whether anything may pass between it and this caller, who was let in. */
  acceptsContact(peer: PeerIdentity): boolean
  /** Where it is reached. */
  readonly urls: readonly string[]
  /** Whether one of these is where it would call that member. */
  reaches(peer: MemberId, urls: readonly string[]): boolean
  /** Who called said that it is reached there. */
  recordPeerUrls(peer: MemberId, urls: readonly string[]): void
  /** Takes in a caller that it let in. */
  admit(peer: MemberId): void
  /** It was told that it is removed. */
  refused(): void
  receive(from: MemberId, message: PeerMessage): void
  receiveNode(from: MemberId, message: NodeMessage): void
  receiveSnapshot(from: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void>
  /** A part of a large message arrived. */
  receivePart(from: MemberId): void
  peerUp(peer: MemberId): void
  peerDown(peer: MemberId): void
  openStream(stream: Stream): void
  closeStream(stream: Stream): void
  /** Breaks the streams to and from that member. */
  endStreams(peer: MemberId): void
}

export interface Stream {
  involves(peer: MemberId): boolean
  break(): void
}

interface Link {
  isCut: boolean
  /** Invariant: nothing sent in order arrives before it. */
  lastAtMs: number
  held: { readonly packet: Packet; readonly generation: number }[]
}

interface Connection {
  isUp: boolean
  /** Grows with each new connection. */
  generation: number
  isDialling: boolean
}

/** Silence after which a connection is given up. */
const KEEP_ALIVE_TIMEOUT_MS = 2000
/** Between two calls of a member that is refused. */
const REDIAL_MS = 500
/** Messages on their way on one link that a cut holds back; more are lost. */
const HELD_MAX = 1000

export class SimNetwork {
  readonly #world: World
  readonly #prng: Prng
  readonly #trace: Trace
  readonly #nameOf: (id: MemberId) => string
  readonly #endpoints = new Map<MemberId, Endpoint>()
  readonly #links = new PairTable<Link>(() => ({ isCut: false, lastAtMs: 0, held: [] }))
  readonly #connections = new PairTable<Connection>(() => ({
    isUp: false,
    generation: 0,
    isDialling: false,
  }))
  readonly #wires = new PairTable<Wire>(() => new Wire(this.#world, () => this.bytesPerMs))
  profile: NetworkProfile
  /** The bandwidth of each link in each direction. Snapshots have connections of their own, without a limit. */
  bytesPerMs = Infinity
  /** Between these nothing is lost or doubled, and delays are the shortest. */
  clean: ReadonlySet<MemberId> | undefined
  /** Doubles made before this moment do not arrive any more. */
  #duplicatesSinceMs = 0
  lostCount = 0
  doubledCount = 0
  /** Sees each message of a core as it is sent. */
  onSend: (message: PeerMessage) => void = () => undefined
  /** Sees who listens to whom, message by message. */
  onReceived: (from: MemberId, by: MemberId, message?: PeerMessage) => void = () => undefined

  constructor(options: {
    world: World
    prng: Prng
    trace: Trace
    profile: NetworkProfile
    nameOf: (id: MemberId) => string
  }) {
    this.#world = options.world
    this.#prng = options.prng
    this.#trace = options.trace
    this.#nameOf = options.nameOf
    this.profile = options.profile
  }

  get world(): World {
    return this.#world
  }

  find(id: MemberId): Endpoint | undefined {
    return this.#endpoints.get(id)
  }

  // Faults

  /** From now on what `from` sends does not reach `to`; both find out by silence. */
  cut(from: MemberId, to: MemberId): void {
    const link = this.#link(from, to)
    if (link.isCut) return
    link.isCut = true
    const { generation } = this.#connection(from, to)
    this.#world.schedule({
      delayMs: KEEP_ALIVE_TIMEOUT_MS,
      run: () => this.#world.act(() => this.#timeOut(from, to, generation)),
    })
  }

  heal(from: MemberId, to: MemberId): void {
    const link = this.#link(from, to)
    if (!link.isCut) return
    link.isCut = false
    for (const { packet, generation } of link.held.splice(0)) this.#carry(packet, generation)
    this.#dial(from, to)
  }

  isCut(from: MemberId, to: MemberId): boolean {
    return this.#link(from, to).isCut
  }

  healAll(): void {
    for (const [from, to] of this.#links.pairs) this.heal(from, to)
  }

  /** Doubles still on their way are lost: nothing old turns up any more. */
  dropDuplicates(): void {
    this.#duplicatesSinceMs = this.#world.nowMs
  }

  /** The connection between two breaks and is made anew; what was on its way is lost. */
  reset(a: MemberId, b: MemberId): void {
    const connection = this.#connection(a, b)
    if (!connection.isUp) return
    connection.isUp = false
    this.#endStreams(a, b)
    this.#dial(a, b)
  }

  // For the members' ends

  join(transport: Endpoint): void {
    this.#endpoints.set(transport.id, transport)
    this.updateConnections(transport)
  }

  /** A process is gone. `isNoticed`: its system closed its connections. */
  leave(transport: Endpoint, isNoticed: boolean): void {
    if (this.#endpoints.get(transport.id) !== transport) return
    this.#endpoints.delete(transport.id)
    for (const other of this.#endpoints.values()) {
      this.#down(transport.id, other.id, isNoticed ? this.#delay() : KEEP_ALIVE_TIMEOUT_MS)
    }
  }

  /** Its set of peers has changed. */
  updateConnections(transport: Endpoint): void {
    for (const other of this.#endpoints.values()) {
      if (other === transport) continue
      const isMutual = transport.knows(other.id) && other.knows(transport.id)
      if (!isMutual) this.#down(transport.id, other.id, this.#delay())
      // Whoever knows the other dials it, if only to be refused.
      if (transport.knows(other.id) || other.knows(transport.id)) this.#dial(transport.id, other.id)
    }
  }

  isUp(a: MemberId, b: MemberId): boolean {
    return this.#connection(a, b).isUp
  }

  /** Whether anything passes in both directions. */
  isOpen(a: MemberId, b: MemberId): boolean {
    return this.isUp(a, b) && !this.isCut(a, b) && !this.isCut(b, a)
  }

  send(packet: Packet): void {
    if (packet.kind === 'raft') this.onSend(decodePeerMessage(packet.bytes, packet))
    const connection = this.#connection(packet.from, packet.to)
    const { generation } = connection
    const wire = this.#wires.of(packet.from, packet.to)
    if (wire.isFree) return this.#depart(packet, generation)
    wire.transmit({
      bytes: packet.bytes.length,
      isAborted: () => !connection.isUp || connection.generation !== generation,
      onPart: () => this.#deliverPart(packet),
      onSent: () => this.#depart(packet, generation),
    })
  }

  /** Bytes that wait for the bandwidth of this link. */
  backlogBytes(from: MemberId, to: MemberId): number {
    return this.#wires.of(from, to).backlogBytes
  }

  delayMs(): number {
    return this.#delay()
  }

  // Inside

  #depart(packet: Packet, generation: number): void {
    const link = this.#link(packet.from, packet.to)
    if (!link.isCut) this.#carry(packet, generation)
    else if (this.profile.holds && link.held.length < HELD_MAX)
      link.held.push({ packet, generation })
    else this.#lose(packet, 'cut')
  }

  #deliverPart({ from, to, bytes }: Packet): void {
    const target = this.#endpoints.get(to)
    if (bytes.length < LARGE_MESSAGE_BYTES || this.isCut(from, to)) return
    if (target?.process.isPaused === false) this.#world.act(() => target.receivePart(from))
  }

  #carry(packet: Packet, generation: number): void {
    const { reorders, duplicateLateMs } = this.profile
    const isClean = this.clean?.has(packet.from) === true && this.clean.has(packet.to)
    const lost = isClean ? 0 : this.profile.lost
    const doubled = isClean ? 0 : this.profile.doubled
    if (this.#prng.next(1024) < lost) return this.#lose(packet, 'lost')
    const link = this.#link(packet.from, packet.to)
    const now = this.#world.nowMs
    const delayMs = isClean ? this.profile.delayMinMs : this.#delay()
    const atMs = reorders ? now + delayMs : Math.max(link.lastAtMs + 0.001, now + delayMs)
    link.lastAtMs = Math.max(link.lastAtMs, atMs)
    this.#arriveAt(packet, atMs - now, reorders ? undefined : generation)
    if (this.#prng.next(1024) >= doubled) return
    this.doubledCount++
    const madeAtMs = now
    this.#world.schedule({
      delayMs: this.#prng.next(Math.max(1, duplicateLateMs)),
      run: () => {
        if (madeAtMs >= this.#duplicatesSinceMs) this.#arrive(packet, undefined)
      },
    })
  }

  #arriveAt(packet: Packet, delayMs: number, generation: number | undefined): void {
    this.#world.schedule({ delayMs, run: () => this.#arrive(packet, generation) })
  }

  #arrive(packet: Packet, generation: number | undefined): void {
    const { from, to } = packet
    const connection = this.#connection(from, to)
    if (generation !== undefined && generation !== connection.generation)
      return this.#lose(packet, 'closed')
    const target = this.#endpoints.get(to)
    if (target === undefined) return this.#lose(packet, 'gone')
    const { process } = target
    if (process.isPaused) return process.defer(() => this.#deliver(packet, target))
    this.#deliver(packet, target)
  }

  #deliver(packet: Packet, target: Endpoint): void {
    const { from, to, kind, bytes } = packet
    if (this.#trace.isFull) {
      this.#trace.detail(
        this.#nameOf(to),
        `<- ${this.#nameOf(from)} ${describeWire(packet, this.#nameOf)}`,
      )
    }
    this.#world.act(() => {
      if (kind === 'raft') target.receive(from, decodePeerMessage(bytes, { from, to }))
      else target.receiveNode(from, decodeNodeMessage(bytes))
    })
  }

  #lose(packet: Packet, why: string): void {
    this.lostCount++
    if (!this.#trace.isFull) return
    const { from, to } = packet
    const what = describeWire(packet, this.#nameOf)
    this.#trace.detail(this.#nameOf(from), `x> ${this.#nameOf(to)} ${why}: ${what}`)
  }

  #dial(a: MemberId, b: MemberId, pauseMs = 1): void {
    const connection = this.#connection(a, b)
    if (connection.isUp || connection.isDialling) return
    connection.isDialling = true
    const delayMs = pauseMs + this.#delay() + this.#prng.next(50)
    this.#world.schedule({
      delayMs,
      run: () => {
        connection.isDialling = false
        this.#world.act(() => this.#connect(a, b))
      },
    })
  }

  #connect(a: MemberId, b: MemberId): void {
    const connection = this.#connection(a, b)
    const [one, other] = [this.#endpoints.get(a), this.#endpoints.get(b)]
    if (connection.isUp || one === undefined || other === undefined) return
    if (this.isCut(a, b) || this.isCut(b, a)) return
    if (one.process.isPaused || other.process.isPaused) return this.#dial(a, b)
    if (!one.knows(b) && !other.knows(a)) return
    // Whoever knows the other calls; who is called calls back. Both judge.
    const areAdmitted = [this.#isAdmitted(one, other), this.#isAdmitted(other, one)]
    if (areAdmitted.includes(false)) return this.#dial(a, b, REDIAL_MS)
    // One of them has to find the other, and says then where it is found itself.
    if (!one.reaches(b, other.urls) && !other.reaches(a, one.urls)) {
      return this.#dial(a, b, REDIAL_MS)
    }
    one.recordPeerUrls(b, other.urls)
    other.recordPeerUrls(a, one.urls)
    one.admit(b)
    other.admit(a)
    connection.isUp = true
    connection.generation++
    one.peerUp(b)
    other.peerUp(a)
  }

  #isAdmitted(caller: Endpoint, host: Endpoint): boolean {
    const result = host.validateHello(caller.hello(host.id))
    if (result.accepted) return host.acceptsContact(result.identity)
    if (result.refusal.reason === 'removed' && caller.knows(host.id)) caller.refused()
    return false
  }

  /** Takes a connection down; whoever is left is told after `delayMs`. */
  #down(a: MemberId, b: MemberId, delayMs: number): void {
    const connection = this.#connection(a, b)
    this.#endStreams(a, b)
    if (!connection.isUp) return
    connection.isUp = false
    for (const [id, peer] of [
      [a, b],
      [b, a],
    ] as const) {
      const transport = this.#endpoints.get(id)
      if (transport === undefined) continue
      this.#world.schedule({
        delayMs,
        owner: transport.process,
        run: () =>
          this.#world.act(() => {
            if (!connection.isUp) transport.peerDown(peer)
          }),
      })
    }
  }

  #timeOut(from: MemberId, to: MemberId, generation: number): void {
    const connection = this.#connection(from, to)
    const isCut = this.isCut(from, to) || this.isCut(to, from)
    if (!isCut || connection.generation !== generation) return
    this.#link(from, to).held = []
    this.#link(to, from).held = []
    this.#down(from, to, 0)
  }

  #endStreams(a: MemberId, b: MemberId): void {
    this.#endpoints.get(a)?.endStreams(b)
    this.#endpoints.get(b)?.endStreams(a)
  }

  #link(from: MemberId, to: MemberId): Link {
    return this.#links.of(from, to)
  }

  #connection(a: MemberId, b: MemberId): Connection {
    return a < b ? this.#connections.of(a, b) : this.#connections.of(b, a)
  }

  #delay(): number {
    const { delayMinMs, delayMaxMs } = this.profile
    return delayMinMs + ((delayMaxMs - delayMinMs) * this.#prng.next(1024)) / 1024
  }
}
