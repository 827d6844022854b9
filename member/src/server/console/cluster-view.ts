// Collects the state of the whole cluster for one member's console. While a page polls, the member
// requests its peers' statistics over the peer links, which need no user and no further
// certificate. Otherwise it sends nothing and keeps no timer.

import { EMPTY_BYTES } from '../../../../lib/bytes.ts'
import type { Clock, Timers } from '../../../../lib/clock.ts'
import type { Registry } from '../../../../lib/telemetry/metrics.ts'
import { defined } from '../../../../lib/defined.ts'
import type { NodeInfo, NodeStatus } from '../../store/node/types.ts'
import type { MemberNode, MemberView } from '../../store/node/facade.ts'
import type { MemberId } from '../../wire/raft-types.ts'
import {
  decodeFigures,
  encodeFigures,
  encodeLoadRequest,
  figuresOf,
  isLoadRequest,
} from './figures.ts'
import { LeaderHistory } from './leader-history.ts'
import { encodeLoad, isLoad, type LoadOfPeers, PeerLoad } from './peer-load.ts'
import type { ConsoleState, Figures, MemberState } from './state.ts'
import { LATENCY_BOUNDS_MS, Traffic } from './traffic.ts'

/**
 * Below this feature level, a peer may run a version that closes its connection on a figures frame.
 */
const FIGURES_LEVEL = 1
/** How long peers have to respond. However many pages poll, peers get one request in this time. */
export const ROUND_MS = 400
/** Older figures are not displayed. */
export const FRESH_MS = 2500

export interface PeerLinks {
  /** Returns true if the payload was queued. */
  sendFigures(to: MemberId, payload: Uint8Array): boolean
  peerStatus(peer: MemberId): {
    readonly connected: boolean
    readonly lastHeardMs: number | undefined
  }
}

interface ClusterViewOptions {
  readonly node: MemberView & Partial<Pick<MemberNode, 'serving'>>
  readonly electionMs: number
  readonly clock: Clock
  readonly timers: Timers
  readonly registry?: Registry
}

interface Round {
  readonly beganAtMs: number
  readonly awaited: Set<MemberId>
  readonly over: PromiseWithResolvers<void>
}

export class ClusterView {
  readonly traffic: Traffic
  readonly #options: ClusterViewOptions
  readonly #history: LeaderHistory
  readonly #peerLoad: PeerLoad
  readonly #startedAtMs: number
  /** The last figures of each peer, and when they arrived. */
  readonly #peerFigures = new Map<MemberId, { readonly figures: Figures; readonly atMs: number }>()
  #links: PeerLinks | undefined
  #round: Round | undefined

  /** The view lives as long as its node, so it never unsubscribes. */
  constructor(options: ClusterViewOptions) {
    this.#options = options
    this.traffic = new Traffic(options.registry)
    this.#history = new LeaderHistory(options)
    this.#peerLoad = new PeerLoad(options.timers)
    this.#startedAtMs = options.clock.monotonicMs()
    options.node.onChange(() => this.#noteLeader())
  }

  /** Sets the links through which peers are reached. */
  useLinks(links: PeerLinks): void {
    this.#links = links
  }

  /** Handles a peer's request, figures or load samples. Returns false for anything else. */
  received(from: MemberId, payload: Uint8Array): boolean {
    if (payload.length === 0) {
      const figures = this.#ownFigures(this.#options.node.status())
      this.#links?.sendFigures(from, encodeFigures(figures))
      return true
    }
    if (isLoad(payload)) return this.#peerLoad.received(from, payload)
    const figures = decodeFigures(payload)
    if (figures === undefined) return false
    if (isLoadRequest(payload)) {
      const samples = this.#options.node.serving?.requests.load.samples() ?? []
      this.#links?.sendFigures(from, encodeLoad(samples))
    }
    this.#peerFigures.set(from, { figures, atMs: this.#options.clock.monotonicMs() })
    const round = this.#round
    if (round?.awaited.delete(from) === true && round.awaited.size === 0) round.over.resolve()
    return true
  }

  /** Resolves within ROUND_MS, and needs no quorum. */
  async state(): Promise<ConsoleState> {
    await this.#pollPeers()
    const { node, clock } = this.#options
    const status = node.status()
    const { name, memberId, clusterId, term, revision, keyCount, dataDirectory } = status
    const nowMs = clock.wallMs()
    return {
      name,
      ...defined({ memberId, clusterId }),
      nowMs,
      startedAtMs: Math.round(nowMs - this.#uptimeMs()),
      ...defined({ notReadyReason: node.notReadyReason(), directoryProblem: dataDirectory.detail }),
      term,
      revision,
      keyCount,
      sharesFigures: status.featureLevel >= FIGURES_LEVEL,
      members: this.#members(status),
      // A member that has not read its log knows no users, so it serves unauthenticated clients.
      leaderships: status.isLogRead ? this.#history.leaderships : [],
      latencyBoundsMs: LATENCY_BOUNDS_MS,
    }
  }

  /** Resolves with the load samples of the peers that respond within half a second. */
  loadOfPeers(): Promise<LoadOfPeers> {
    const request = encodeLoadRequest(this.#ownFigures(this.#options.node.status()))
    return this.#peerLoad.collect(() => this.#sendToPeers(request))
  }

  /** Returns the peers that the payload was queued for. */
  #sendToPeers(payload: Uint8Array): readonly MemberId[] {
    const { peers, featureLevel } = this.#options.node.status()
    if (featureLevel < FIGURES_LEVEL) return []
    return peers
      .filter(({ id, connected }) => connected && this.#links?.sendFigures(id, payload))
      .map(({ id }) => id)
  }

  #pollPeers(): Promise<void> {
    const { node, clock, timers } = this.#options
    const nowMs = clock.monotonicMs()
    if (this.#round !== undefined && nowMs - this.#round.beganAtMs < ROUND_MS) {
      return this.#round.over.promise
    }
    const { peers } = node.status()
    for (const id of this.#peerFigures.keys()) {
      if (!peers.some((peer) => peer.id === id)) this.#peerFigures.delete(id)
    }
    const polled = this.#sendToPeers(EMPTY_BYTES)
    if (polled.length === 0) return Promise.resolve()
    const over = Promise.withResolvers<void>()
    this.#round = { beganAtMs: nowMs, awaited: new Set(polled), over }
    timers.after(ROUND_MS, over.resolve)
    return over.promise
  }

  #members(status: NodeStatus): readonly MemberState[] {
    const { node, clock } = this.#options
    const fresh = new Map<MemberId | undefined, Figures>([
      [status.memberId, this.#ownFigures(status)],
    ])
    for (const [id, { figures, atMs }] of this.#peerFigures) {
      if (clock.monotonicMs() - atMs <= FRESH_MS) fresh.set(id, figures)
    }
    const committed = Math.max(...[...fresh.values()].map((figures) => figures.committed))
    const matches = fresh.get(status.leader)?.matches
    return node.nodes().map((member): MemberState => {
      const { id, name, version } = member
      const isReachable = member.status !== 'unreachable'
      const figures = isReachable ? fresh.get(id) : undefined
      // A new leader counts 0 for a peer that it has not heard from.
      const lastKnown = Math.max(
        matches?.[id] ?? 0,
        this.#peerFigures.get(id)?.figures.applied ?? 0,
      )
      const position = figures?.applied ?? (lastKnown === 0 ? undefined : lastKnown)
      // Without a leader, the cluster's commit index is unknown.
      const isKnown = position !== undefined && status.leader !== undefined
      const lag = isKnown ? Math.max(0, committed - position) : undefined
      const problem = isReachable ? undefined : status.peers.find((peer) => peer.id === id)?.problem
      const role = roleOf(member, status)
      return { id, name, version, role, isReachable, ...defined({ problem, lag, figures }) }
    })
  }

  #ownFigures(status: NodeStatus): Figures {
    return figuresOf(status, this.traffic, this.#uptimeMs())
  }

  #uptimeMs(): number {
    return this.#options.clock.monotonicMs() - this.#startedAtMs
  }

  #noteLeader(): void {
    const { node, clock, electionMs } = this.#options
    const { leader: id, term, members, memberId } = node.status()
    const nowMs = clock.wallMs()
    const name = members.find((member) => member.id === id)?.name ?? ''
    const lostSinceMs = (peer: string): number | undefined => {
      if (peer === memberId || this.#links === undefined) return undefined
      const { connected, lastHeardMs } = this.#links.peerStatus(peer as MemberId)
      const silentMs = lastHeardMs === undefined ? 0 : clock.monotonicMs() - lastHeardMs
      // A healthy peer sends a ping every half election timeout.
      return connected && silentMs < 0.75 * electionMs ? undefined : Math.round(nowMs - silentMs)
    }
    const leader = id === undefined ? undefined : { id, name: name === '' ? id : name }
    this.#history.saw({ nowMs, term, leader, lostSinceMs })
  }
}

function roleOf({ id }: NodeInfo, { leader, members }: NodeStatus): MemberState['role'] {
  if (id === leader) return 'leader'
  return members.find((member) => member.id === id)?.role === 'learner' ? 'learner' : 'follower'
}
