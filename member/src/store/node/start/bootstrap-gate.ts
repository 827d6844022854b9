// Sits between the transport and the core during bootstrap. An initial member with a blank disk
// asks each other initial member, as soon as it can be reached, whether it knows this member. Until
// enough have said no, the core receives no messages and no ticks, so it neither votes,
// acknowledges nor campaigns. The held ticks and vote requests are delivered afterwards, so that a
// new cluster has a leader as soon as it has a majority.
//
// Invariant: an initial member has its identity on disk before its core sends any message, and it
// asks only while it has no identity there. So a peer that has heard from that core, and is then
// asked by a blank disk, knows the member from another disk. To let every peer hear from it, the
// first message goes to all of them, and to each one that connects later.

import type { TimerHandle } from '../../../../../lib/clock.ts'
import type { MsgVote, PeerMessage } from '../../../wire/raft-message.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import type { NodeMessage, TransportHandler } from '../../transport/transport.ts'
import {
  type InitialPeer,
  decideBootstrap,
  type PeerKnowledge,
  initialPeersOf,
  type BootstrapDecision,
} from './bootstrap-decision.ts'
import { REPLACE_LATE_MEMBER } from './lost-disk-errors.ts'
import type { MemberOptions } from '../member-options.ts'
import type { Ticker } from '../loop/ticker.ts'

/**
 * The interval between two queries to a peer that has not responded, or whose response was not
 * enough.
 */
const QUERY_RETRY_MS = 500
/** A new cluster normally forms faster, so only a member that waits longer logs a warning. */
const WARN_AFTER_MS = 3000
/** A warning with a cure reaches a program without a logger, so it waits until a person is needed. */
const ADVISE_AFTER_MS = 30_000
const CURE = `start them; if the cluster runs without them and they are gone for good, ${REPLACE_LATE_MEMBER}`
/** The interval at which a waiting member checks that enough of its peers are still members. */
const LATE_CHECK_MS = 3000

interface BootstrapGateOptions {
  readonly member: MemberOptions
  /** The handler behind the gate. */
  readonly core: TransportHandler
  readonly ticker: Ticker
  /** Called with the sender of every Raft message, before the gate handles the message. */
  readonly recordContact: (member: MemberId) => void
  /** Writes the identity to the disk. */
  readonly record: () => Promise<void>
  readonly onFailure: (error: unknown) => void
}

/**
 * False if the member has its identity on disk, joins an existing cluster, or is the only initial
 * member.
 */
export function mustQueryInitialPeers(options: MemberOptions): boolean {
  const { directory, initialMembers, queryInitialPeer } = options
  return queryInitialPeer !== undefined && !directory.isInitialized && initialMembers.length > 1
}

export class BootstrapGate implements TransportHandler {
  readonly #options: BootstrapGateOptions
  readonly #others: readonly InitialPeer[]
  /**
   * The gate closes permanently when the member stops, or turns out to be known from another disk.
   */
  #state: 'asking' | 'recording' | 'open' | 'closed'
  #isUnused = false
  readonly #responses = new Map<MemberId, PeerKnowledge>()
  /**
   * The peers with a query in flight. The value is true if the peer should be asked again right
   * afterwards.
   */
  readonly #asked = new Map<MemberId, boolean>()
  #timers: readonly TimerHandle[] = []
  #recording: Promise<void> | undefined
  /** The last vote request from each initial member, held until this member may respond. */
  readonly #earlyVoteRequests = new Map<MemberId, MsgVote>()
  /**
   * True until a peer campaigns or turns out to have a log. Until then there is no leader that is
   * worth waiting an election timeout for.
   */
  #mayElectAtOnce: boolean
  readonly #reached = new Set<MemberId>()

  constructor(options: BootstrapGateOptions) {
    this.#options = options
    const { member, ticker } = options
    const mustQuery = mustQueryInitialPeers(member)
    this.#others = mustQuery ? initialPeersOf(member.directory.identity, member.initialMembers) : []
    this.#state = mustQuery ? 'asking' : 'open'
    this.#mayElectAtOnce = mustQuery && member.electsAtOnce === true
    if (mustQuery) ticker.hold(member.settings.raft.electionTicks)
  }

  start(): void {
    if (this.#state !== 'asking') return
    const { timers } = this.#options.member
    this.#queryAll()
    this.#timers = [
      timers.every(QUERY_RETRY_MS, () => this.#queryAll()),
      timers.after(WARN_AFTER_MS, () => this.#warnWaiting()),
      timers.after(ADVISE_AFTER_MS, () => this.#advise()),
      timers.every(LATE_CHECK_MS, () => void this.#maybeGiveUp().catch(this.#options.onFailure)),
    ]
  }

  /** Resolves once the gate has finished writing to the disk. */
  async stop(): Promise<void> {
    if (this.#state === 'asking') {
      this.#isUnused = true
      this.#close()
    }
    await this.#recording
  }

  /**
   * True if the member stopped before it had used this disk, which may then get another identity.
   */
  get isUnused(): boolean {
    return this.#isUnused
  }

  /** Closes the gate, because the peer `knownBy` knows this member from another disk. */
  onDiskLost(knownBy: string): void {
    if (this.#state === 'closed') return
    this.#isUnused = this.#state === 'asking'
    this.#close()
    this.#options.member.onDiskLost?.(knownBy)
  }

  /** Closes the gate, because the local disk holds less than it once did. */
  fail(error: unknown): void {
    if (this.#state === 'closed') return
    this.#close()
    this.#options.onFailure(error)
  }

  #close(): void {
    this.#state = 'closed'
    for (const timer of this.#timers) timer.cancel()
    this.#options.ticker.hold(0)
  }

  // TransportHandler

  onMessage(message: PeerMessage): void {
    this.#options.recordContact(message.from)
    if (message.type !== 'MsgTermNotice') this.#mayElectAtOnce = false
    if (this.#state === 'open') this.#options.core.onMessage(message)
    else this.#bufferVoteRequest(message)
  }

  #bufferVoteRequest(message: PeerMessage): void {
    if (message.type !== 'MsgVote' && message.type !== 'MsgPreVote') return
    if (this.#others.some(({ id }) => id === message.from))
      this.#earlyVoteRequests.set(message.from, message)
  }

  onNodeMessage(from: MemberId, message: NodeMessage): void {
    this.#options.core.onNodeMessage(from, message)
  }

  onPeerSending(peer: MemberId): void {
    if (this.#state === 'open') this.#options.core.onPeerSending(peer)
  }

  onPeerUp(peer: MemberId): void {
    if (this.#state === 'asking') this.#onReachable(peer)
    if (this.#state === 'open') this.#greet([peer])
    this.#options.core.onPeerUp(peer)
    if (this.#mayElectAtOnce) this.#reached.add(peer)
    this.#maybeElect()
  }

  onPeerReconnected(peer: MemberId): void {
    this.#options.core.onPeerReconnected(peer)
  }

  onPeerDown(peer: MemberId): void {
    this.#reached.delete(peer)
    this.#options.core.onPeerDown(peer)
  }

  onSnapshot(from: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#options.core.onSnapshot(from, chunks)
  }

  /** The receiving core ignores a MsgTermNotice of term 0, and so does one of version 0.1.0. */
  #greet(peers: readonly MemberId[]): void {
    const { transport, directory } = this.#options.member
    const from = directory.identity.memberId
    transport.send(peers.map((to) => ({ type: 'MsgTermNotice', from, to, term: 0 })))
  }

  /**
   * Skips the first election timeout once a majority would receive the pre-vote. If two members
   * campaign at once, one yields.
   */
  #maybeElect(): void {
    if (!this.#mayElectAtOnce || this.#state !== 'open') return
    if (2 * (this.#reached.size + 1) <= this.#others.length + 1) return
    this.#mayElectAtOnce = false
    const { electionTicks, electionJitterTicks } = this.#options.member.settings.raft
    this.#options.ticker.skipAhead(electionTicks + electionJitterTicks)
  }

  // Queries to the other initial members

  /**
   * Asks a peer as soon as it connects, so that two members that wait for each other proceed at
   * once.
   */
  #onReachable(id: MemberId): void {
    const peer = this.#others.find((other) => other.id === id)
    if (peer === undefined) return
    if (this.#asked.has(id)) this.#asked.set(id, true)
    else void this.#query(peer)
  }

  #queryAll(): void {
    for (const peer of this.#others) if (!this.#asked.has(peer.id)) void this.#query(peer)
  }

  async #query(peer: InitialPeer): Promise<void> {
    const { queryInitialPeer, directory } = this.#options.member
    const { id } = peer
    this.#asked.set(id, false)
    const response = await queryInitialPeer!(peer)
    const mustRepeat = this.#asked.get(id) === true
    this.#asked.delete(id)
    if (this.#state !== 'asking') return
    // Another member may respond at this peer's address, and no member must count twice.
    if (response?.memberId === id && response.clusterId === directory.identity.clusterId) {
      this.#responses.set(id, response)
      if (response.isBlank !== true) this.#mayElectAtOnce = false
      this.#decide()
    } else if (mustRepeat) await this.#query(peer)
  }

  get #decision(): BootstrapDecision {
    return decideBootstrap(
      this.#others.length + 1,
      [...this.#responses.values()],
      this.#options.member,
    )
  }

  #decide(): void {
    const decision = this.#decision
    if (decision.type === 'forgot') return this.onDiskLost(decision.knownBy)
    if (decision.type === 'waits') return
    for (const timer of this.#timers) timer.cancel()
    this.#state = 'recording'
    this.#recording = this.#open().catch(this.#options.onFailure)
  }

  async #open(): Promise<void> {
    const { record, ticker, core } = this.#options
    await record()
    if (this.#state !== 'recording') return
    this.#state = 'open'
    this.#greet(this.#others.map(({ id }) => id))
    ticker.release()
    for (const message of this.#earlyVoteRequests.values()) core.onMessage(message)
    this.#earlyVoteRequests.clear()
    this.#maybeElect()
  }

  async #maybeGiveUp(): Promise<void> {
    const { isTooLate, onTooLate } = this.#options.member
    if (!(await isTooLate?.()) || this.#state !== 'asking') return
    this.#isUnused = true
    this.#close()
    onTooLate?.()
  }

  #advise(): void {
    // With discovery, the agent says what the instance waits for.
    if (this.#options.member.locate === undefined) this.#warnWaiting({ cure: CURE })
  }

  #warnWaiting(advice?: { readonly cure: string }): void {
    const { log, directory } = this.#options.member
    const state = directory.isRestored ? 'begins with a restored snapshot' : 'is blank'
    const responses = [...this.#responses.values()]
    const decision = this.#decision
    const needed = decision.type === 'waits' ? decision.needed : 0
    const missing = this.#others.filter(({ id }) => !this.#responses.has(id))
    log.warn(
      { answered: namesOf(responses), missing: namesOf(missing), needed, ...advice },
      `the data directory ${state}: waiting for the other initial members to say whether they know this member`,
    )
  }
}

function namesOf(members: readonly { readonly name: string }[]): string[] {
  return members.map(({ name }) => name)
}
