// What the driver needs of the network: at most one delivery of each message, bounded queues, never blocking. The real one
// is peer links over TCP (`peer-transport.ts`); tests and the simulator bring their own.

import type { PeerMessage } from '../raft/message.ts'
import type { MemberId, Term } from '../raft/types.ts'

export type { Evidence } from './evidence.ts'
export type { PeerIdentity } from './peer-identity.ts'

export interface PeerAddress {
  readonly id: MemberId
  readonly name: string
  readonly peerUrls: readonly string[]
}

/** Requests carried to the leader. The receiver proposes them only while it leads exactly `term`, each at most once. */
export interface Forward {
  readonly type: 'Forward'
  readonly term: Term
  /** Identity of the sender's process: 16 hex digits, new at each start. */
  readonly origin: string
  readonly requests: readonly ForwardedRequest[]
}

export interface ForwardedRequest {
  /** Grows by one with each request of an origin; never reused. */
  readonly sequence: number
  /** The encoded replicated request, which carries origin and sequence as well. */
  readonly data: Uint8Array
}

/** The requests named were not proposed and never will be by this member in this term. */
export interface ForwardRefused {
  readonly type: 'ForwardRefused'
  readonly term: Term
  readonly origin: string
  readonly sequences: readonly number[]
  readonly reason: 'notLeader' | 'overloaded' | 'transferring' | 'noSpace'
}

/** Questions about leases, to the leader. Asking twice does no harm. */
export interface LeaseAsk {
  readonly type: 'LeaseAsk'
  readonly questions: readonly {
    /** Chosen by the member that asks. */
    readonly number: number
    readonly lease: string
    /** Whether its time begins anew. */
    readonly renews: boolean
  }[]
}

/** What the leader answered; a question without an answer is asked again. */
export interface LeaseTold {
  readonly type: 'LeaseTold'
  readonly answers: readonly {
    readonly number: number
    readonly remainingMs: number
    /** 0 for a lease that does not exist. */
    readonly grantedSeconds: number
  }[]
}

/** A change of the membership, to the leader. Asking twice does no harm: it is made only in the membership of `epoch`. */
export interface MemberAsk {
  readonly type: 'MemberAsk'
  /** The process that asks, and its number for the question. */
  readonly origin: string
  readonly number: number
  readonly epoch: number
  readonly action: 'add' | 'promote' | 'update' | 'remove'
  readonly id: MemberId
  readonly peerUrls: readonly string[]
}

export interface MemberTold {
  readonly type: 'MemberTold'
  readonly origin: string
  readonly number: number
  /** After any but `done` and `unknown`, that question has changed nothing and never will. */
  readonly verdict: 'done' | 'unknown' | 'again' | 'learnerBehind' | 'unhealthy' | 'managed'
}

/** One member's part in a comparison of states. comparison.proto describes the fields. */
export interface HashReport {
  readonly type: 'HashReport'
  readonly term: Term
  readonly number: number
  readonly index: number
  readonly hash: string
  readonly isCopy: boolean
  readonly restMs: number
}

/** Asks the leader of `term` for a comparison ahead of the schedule. */
export interface HashWanted {
  readonly type: 'HashWanted'
  readonly term: Term
}

/** Asks for a peer's wall clock, or answers. clock.proto describes the fields. */
export interface ClockReading {
  readonly type: 'ClockReading'
  readonly question: number
  readonly echo: number
  readonly wallMs: number
  readonly agreedMs: number
}

export type NodeMessage =
  | ClockReading
  | Forward
  | ForwardRefused
  | LeaseAsk
  | LeaseTold
  | MemberAsk
  | MemberTold
  | HashReport
  | HashWanted

/** Only bulk data is this large. Pings and votes, which say nothing about who leads, never are. */
export const LARGE_MESSAGE_BYTES = 4096

/** Called by the transport, never re-entrantly from `send`. Must not throw. */
export interface TransportHandler {
  /** `message.from` is the authenticated identity of the connection. */
  onMessage(message: PeerMessage): void
  onNodeMessage(from: MemberId, message: NodeMessage): void
  /** A part of a large message arrived. Whatever the peer sent later waits behind the rest. */
  onPeerSending(peer: MemberId): void
  /** Both directions to this peer work. */
  onPeerUp(peer: MemberId): void
  /** A connection to a peer that stayed up broke, and another took its place: what was sent last may be lost. */
  onPeerReconnected(peer: MemberId): void
  /**
   * The peer's process is gone or cannot be reached: its connection closed and a new one was refused, or did not open
   * within `peerLostMs`; or keep-alive found it silent. Not called for a connection that closed and opened again.
   */
  onPeerDown(peer: MemberId): void
  /** A snapshot arrives. Resolves once it is durable and handed to the core; rejects with the reason to refuse it. */
  onSnapshot(from: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void>
}

export interface PeerConnectionStatus {
  readonly connected: boolean
  /** Clock.monotonicMs since which it is connected; left out by transports that do not keep it. */
  readonly upSinceMs?: number | undefined
  /** Clock.monotonicMs of the last frame received from it; undefined before the first. */
  readonly lastHeardMs: number | undefined
  /** Bytes for this peer that have not left the process; left out by transports without a queue. */
  readonly backlogBytes?: number | undefined
  /** Of the data directory that it is with; left out where it has not told. */
  readonly life?: string | undefined
  /** Why the last attempt to reach it failed, for people to read; undefined while a connection to it is open. */
  readonly problem?: string | undefined
}

export interface Transport {
  /** Opens the listeners and starts dialling; rejects with ADDRESS_IN_USE. */
  start(handler: TransportHandler): Promise<void>
  /** Closes everything; resolves when all sockets are closed. Frames already accepted are sent first, within `graceMs`. */
  stop(graceMs: number): Promise<void>
  /** Replaces the set of peers: new ones are dialled, missing ones are cut off. Own id is not in it. */
  setPeers(peers: readonly PeerAddress[]): void
  /** Queues each message for its `to`; one socket write per peer and turn. What does not fit is dropped. */
  send(messages: readonly PeerMessage[]): void
  /** Returns false when the peer is not connected or its queue is full: it was certainly not sent. */
  sendToNode(to: MemberId, message: NodeMessage): boolean
  /** Streams a snapshot on a connection of its own, with back-pressure. Resolves when the peer has it, rejects otherwise. */
  sendSnapshot(to: MemberId, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>
  peerStatus(peer: MemberId): PeerConnectionStatus
}

/** Why a message was not sent. */
export type DropReason = 'notConnected' | 'queueFull' | 'tooLarge'

/** Where the transport counts. Methods add; they must not throw. */
export interface TransportMetrics {
  sent(frames: number, bytes: number): void
  received(frames: number, bytes: number): void
  dropped(reason: DropReason): void
  /** An inbound connection was refused or closed for what it sent; `code` is an ErrorCode. */
  refused(code: string): void
  peerUp(): void
  peerDown(): void
  roundTrip?(ms: number): void
  /** Takes the place of this one for all that concerns one peer. */
  ofPeer?(id: string): TransportMetrics
}
