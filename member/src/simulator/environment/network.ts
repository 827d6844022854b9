// The network between the members of one cluster. It simulates delay, loss, duplication, reordering
// and one-way cuts. Connections open, break and time out like those of the real transport. Messages
// pass through the codec, so that no two members share an object.

import { type Prng, SeededPrng } from '../../../../lib/prng.ts'
import type { PeerMessage } from '../../wire/raft-message.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import { LARGE_MESSAGE_BYTES, type NodeMessage } from '../../store/transport/transport.ts'
import type { PeerIdentity } from '../../store/transport/options.ts'
import type { Fields, HandshakeResult } from '../../store/transport/handshake.ts'
import { decodeNodeMessage } from '../../store/transport/node-codec.ts'
import { decodePeerMessage } from '../../wire/raft-codec.ts'
import { describeWire, type Packet, type Ping } from '../describe.ts'
import { PairTable } from './pair-table.ts'
import type { SimProcess } from './process.ts'
import type { Trace } from '../trace.ts'
import { Wire } from './wire.ts'
import type { World } from './world.ts'

/** The behavior of links that are not cut. Probabilities are in 1/1024. */
export interface NetworkProfile {
  readonly delayMinMs: number
  readonly delayMaxMs: number
  readonly lost: number
  readonly doubled: number
  /**
   * True if messages on a link may overtake each other, and may arrive after the receiver restarts.
   */
  readonly reorders: boolean
  /** The longest delay of a duplicate. */
  readonly duplicateLateMs: number
  /** True if messages sent over a cut link arrive when it heals, as with TCP. */
  readonly holds: boolean
}

/** The network's view of one member's transport. */
export interface Endpoint {
  readonly id: MemberId
  readonly process: SimProcess
  /** True if the given member is one of this member's peers. */
  knows(peer: MemberId): boolean
  /** Returns the hello with which this member identifies itself when it dials. */
  hello(to: MemberId): Fields
  /** Decides whether to accept a caller that sent this hello. */
  validateHello(hello: Fields): HandshakeResult
  /** True if messages may be exchanged with this caller, whose hello was accepted. */
  acceptsContact(peer: PeerIdentity): boolean
  /** This member's peer URLs. */
  readonly urls: readonly string[]
  /** True if this member would dial `peer` at one of these URLs. */
  reaches(peer: MemberId, urls: readonly string[]): boolean
  /** Records the peer URLs that a caller has announced. */
  recordPeerUrls(peer: MemberId, urls: readonly string[]): void
  /** Adds an accepted caller to this member's peers. */
  admit(peer: MemberId): void
  /** Reports that a peer refused this member because it was removed. */
  refused(): void
  receive(from: MemberId, message: PeerMessage): void
  receiveNode(from: MemberId, message: NodeMessage): void
  receivePing(ping: Ping): void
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
  /** Invariant: a message that is sent in order never arrives before this time. */
  lastAtMs: number
  held: { readonly packet: Packet; readonly generation: number }[]
}

interface Connection {
  isUp: boolean
  /** This increases with each new connection. */
  generation: number
  isDialling: boolean
}

/** A connection closes after this much silence. */
const KEEP_ALIVE_TIMEOUT_MS = 2000
/** The pause before a refused member dials again. */
const REDIAL_MS = 500
/** The most messages that one cut link holds back. Further messages are lost. */
const HELD_MAX = 1000

export class SimNetwork {
  readonly #world: World
  readonly #prng: Prng
  /** Pings have their own random stream, so that they do not change what a recorded seed does. */
  readonly #pingPrng: Prng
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
  /**
   * The bandwidth of each link in each direction. Snapshots have connections of their own, without
   * a limit.
   */
  bytesPerMs = Infinity
  /** Messages between these members have the shortest delay, and are never lost or duplicated. */
  clean: ReadonlySet<MemberId> | undefined
  /** Duplicates that were made before this time are dropped. */
  #duplicatesSinceMs = 0
  lostCount = 0
  doubledCount = 0
  /** This is called for each Raft message when it is sent. */
  onSend: (message: PeerMessage) => void = () => undefined
  /** This is called for each message that a member accepts from a peer. */
  onReceived: (from: MemberId, by: MemberId, message?: PeerMessage) => void = () => undefined

  constructor(options: {
    world: World
    prng: Prng
    pingSeed?: number
    trace: Trace
    profile: NetworkProfile
    nameOf: (id: MemberId) => string
  }) {
    this.#world = options.world
    this.#prng = options.prng
    this.#pingPrng = new SeededPrng(options.pingSeed ?? 0)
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

  /** Cuts the link from `from` to `to`. Both members notice only by the keep-alive timeout. */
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

  /** Drops the duplicates in flight, so that no old message arrives later. */
  dropDuplicates(): void {
    this.#duplicatesSinceMs = this.#world.nowMs
  }

  /** Breaks the connection between two members and dials again. Messages in flight are lost. */
  reset(a: MemberId, b: MemberId): void {
    const connection = this.#connection(a, b)
    if (!connection.isUp) return
    connection.isUp = false
    this.#endStreams(a, b)
    this.#dial(a, b)
  }

  // For the members' transports

  join(transport: Endpoint): void {
    this.#endpoints.set(transport.id, transport)
    this.updateConnections(transport)
  }

  /**
   * Removes the transport of a process that ended. `isNoticed` means that its kernel closed the
   * connections.
   */
  leave(transport: Endpoint, isNoticed: boolean): void {
    if (this.#endpoints.get(transport.id) !== transport) return
    this.#endpoints.delete(transport.id)
    for (const other of this.#endpoints.values()) {
      this.#down(transport.id, other.id, isNoticed ? this.#delay() : KEEP_ALIVE_TIMEOUT_MS)
    }
  }

  /** Opens and closes connections after the transport's set of peers has changed. */
  updateConnections(transport: Endpoint): void {
    for (const other of this.#endpoints.values()) {
      if (other === transport) continue
      const isMutual = transport.knows(other.id) && other.knows(transport.id)
      if (!isMutual) this.#down(transport.id, other.id, this.#delay())
      // A member that knows the other dials it, even if it will be refused.
      if (transport.knows(other.id) || other.knows(transport.id)) this.#dial(transport.id, other.id)
    }
  }

  isUp(a: MemberId, b: MemberId): boolean {
    return this.#connection(a, b).isUp
  }

  /** True if messages can pass in both directions. */
  isOpen(a: MemberId, b: MemberId): boolean {
    return this.isUp(a, b) && !this.isCut(a, b) && !this.isCut(b, a)
  }

  send(packet: Packet | Ping): void {
    if ('number' in packet) return this.#carryPing(packet)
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

  // Internals

  /** A ping waits behind the link's backlog and for a paused receiver, but delays no message. */
  #carryPing(ping: Ping): void {
    const { from, to } = ping
    const target = this.#endpoints.get(to)
    if (target === undefined || this.isCut(from, to)) return
    const isClean = this.clean?.has(from) === true && this.clean.has(to)
    const travelMs = isClean ? this.profile.delayMinMs : this.#delay(this.#pingPrng)
    const delayMs = travelMs + this.backlogBytes(from, to) / this.bytesPerMs
    this.#world.schedule({ delayMs, owner: target.process, run: () => target.receivePing(ping) })
  }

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
    // The member that knows the other dials, and the other dials back. Both validate the hello.
    const areAdmitted = [this.#isAdmitted(one, other), this.#isAdmitted(other, one)]
    if (areAdmitted.includes(false)) return this.#dial(a, b, REDIAL_MS)
    // One of the two must know the other's URL. It then announces its own.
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

  /** Closes a connection. The members that still run are notified after `delayMs`. */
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

  #delay(prng = this.#prng): number {
    const { delayMinMs, delayMaxMs } = this.profile
    return delayMinMs + ((delayMaxMs - delayMinMs) * prng.next(1024)) / 1024
  }
}
