// Between the transport and the core. A founder with a blank disk asks the others whether they know it, whenever one can be
// reached; until enough of them have said that they do not, its core hears nothing and its time stands still: it neither votes,
// acknowledges nor campaigns. What happened meanwhile comes then, so that a new cluster has a leader as soon as it has a majority.
//
// Invariant: a founder has its identity on its disk before its core says a first word, and asks only while it has none there. So
// whoever has heard that core, and is asked by a blank disk, knows the member from another disk. That all may have heard it, the
// first word goes to everybody, and to each one that comes later.

import type { TimerHandle } from '../../../../lib/clock.ts'
import type { MsgVote, PeerMessage } from '../../raft/message.ts'
import type { MemberId } from '../../raft/types.ts'
import type { NodeMessage, TransportHandler } from '../../transport/transport.ts'
import {
  type InitialPeer,
  decideBootstrap,
  type PeerKnowledge,
  initialPeersOf,
  type BootstrapDecision,
} from './founding.ts'
import type { MemberOptions } from '../member-options.ts'
import type { Ticker } from '../loop/ticker.ts'

/** Between two questions to one that has not answered, or whose answer was not enough. */
const ASK_AGAIN_MS = 500
/** A new cluster is made faster: only who waits longer says so. */
const WARN_AFTER_MS = 3000

interface BootstrapGateOptions {
  readonly member: MemberOptions
  /** Which is behind the gate. */
  readonly core: TransportHandler
  readonly ticker: Ticker
  /** Whose core says anything is heard here first. */
  readonly recordContact: (member: MemberId) => void
  /** Puts the identity on the disk. */
  readonly record: () => Promise<void>
  readonly onFailure: (error: unknown) => void
}

/** Not if it has its identity on its disk, joins a cluster, or makes one alone. */
export function mustAskInitialPeers(options: MemberOptions): boolean {
  const { directory, initialMembers, askInitialPeer } = options
  return askInitialPeer !== undefined && !directory.isInitialized && initialMembers.length > 1
}

export class FounderGate implements TransportHandler {
  readonly #options: BootstrapGateOptions
  readonly #others: readonly InitialPeer[]
  /** Closed for good: when the member stops, or when it turns out to be known from another disk. */
  #state: 'asking' | 'recording' | 'open' | 'closed'
  #isUnused = false
  readonly #responses = new Map<MemberId, PeerKnowledge>()
  /** Who is being asked, and whether to ask again right after that. */
  readonly #asked = new Map<MemberId, boolean>()
  #timers: readonly TimerHandle[] = []
  #recording: Promise<void> | undefined
  /** The last question for a vote of each founder that this one may not answer yet. */
  readonly #earlyVoteRequests = new Map<MemberId, MsgVote>()
  /** Until somebody campaigns, or turns out to have a log: there is no leader whose silence is worth an election timeout. */
  #mayElectAtOnce: boolean
  readonly #reached = new Set<MemberId>()

  constructor(options: BootstrapGateOptions) {
    this.#options = options
    const { member, ticker } = options
    const asks = mustAskInitialPeers(member)
    this.#others = asks ? initialPeersOf(member.directory.identity, member.initialMembers) : []
    this.#state = asks ? 'asking' : 'open'
    this.#mayElectAtOnce = asks && member.electsAtOnce === true
    if (asks) ticker.hold(member.settings.raft.electionTicks)
  }

  start(): void {
    if (this.#state !== 'asking') return
    const { timers } = this.#options.member
    this.#askAll()
    this.#timers = [
      timers.every(ASK_AGAIN_MS, () => this.#askAll()),
      timers.after(WARN_AFTER_MS, () => this.#warnWaiting()),
    ]
  }

  /** Resolves once it writes nothing any more. */
  async stop(): Promise<void> {
    if (this.#state === 'asking') {
      this.#isUnused = true
      this.#close()
    }
    await this.#recording
  }

  /** Whether the member ended before it had used this disk, which may then get another identity. */
  get isUnused(): boolean {
    return this.#isUnused
  }

  /** That member knows this one from another disk: its core says nothing more. */
  onDiskLost(knownBy: string): void {
    if (this.#state === 'closed') return
    this.#isUnused = this.#state === 'asking'
    this.#close()
    this.#options.member.onDiskLost?.(knownBy)
  }

  /** The own disk holds less than it once did: its core says nothing more. */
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

  /** In this form the core that hears it makes nothing of it, and one of 0.1.0 neither. */
  #greet(peers: readonly MemberId[]): void {
    const { transport, directory } = this.#options.member
    const from = directory.identity.memberId
    transport.send(peers.map((to) => ({ type: 'MsgTermNotice', from, to, term: 0 })))
  }

  /** Lets the first election timeout pass once a majority would hear the pre-vote. Of two that ask at once, one makes way. */
  #maybeElect(): void {
    if (!this.#mayElectAtOnce || this.#state !== 'open') return
    if (2 * (this.#reached.size + 1) <= this.#others.length + 1) return
    this.#mayElectAtOnce = false
    const { electionTicks, electionJitterTicks } = this.#options.member.settings.raft
    this.#options.ticker.skipAhead(electionTicks + electionJitterTicks)
  }

  // Questions

  /** It can be reached now: two that wait for each other find out at once. */
  #onReachable(id: MemberId): void {
    const peer = this.#others.find((other) => other.id === id)
    if (peer === undefined) return
    if (this.#asked.has(id)) this.#asked.set(id, true)
    else void this.#ask(peer)
  }

  #askAll(): void {
    for (const peer of this.#others) if (!this.#asked.has(peer.id)) void this.#ask(peer)
  }

  async #ask(peer: InitialPeer): Promise<void> {
    const { askInitialPeer, directory } = this.#options.member
    const { id } = peer
    this.#asked.set(id, false)
    const response = await askInitialPeer!(peer)
    const asksAgain = this.#asked.get(id) === true
    this.#asked.delete(id)
    if (this.#state !== 'asking') return
    // At the address of one founder another may answer: nobody counts twice.
    if (response?.memberId === id && response.clusterId === directory.identity.clusterId) {
      this.#responses.set(id, response)
      if (response.isBlank !== true) this.#mayElectAtOnce = false
      this.#decide()
    } else if (asksAgain) await this.#ask(peer)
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

  #warnWaiting(): void {
    const { log, directory } = this.#options.member
    const state = directory.isRestored ? 'begins with a restored snapshot' : 'is blank'
    const responses = [...this.#responses.values()]
    const decision = this.#decision
    const needed = decision.type === 'waits' ? decision.needed : 0
    const missing = this.#others.filter(({ id }) => !this.#responses.has(id))
    log.warn(
      { answered: namesOf(responses), missing: namesOf(missing), needed },
      `the data directory ${state}: waiting for the other initial members to say whether they know this member`,
    )
  }
}

function namesOf(members: readonly { readonly name: string }[]): string[] {
  return members.map(({ name }) => name)
}
