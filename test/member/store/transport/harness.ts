// Starts real transports on loopback, with a log and a handler that record what they receive.

import { afterEach } from 'vitest'
import { systemClock, systemTimers, type Timers } from '../../../../lib/clock.ts'
import { SeededPrng } from '../../../../lib/prng.ts'
import type { MsgHeartbeat, PeerMessage } from '../../../../member/src/wire/raft-message.ts'
import type { MemberId } from '../../../../member/src/wire/raft-types.ts'
import {
  DEFAULT_TRANSPORT_LIMITS,
  type DropReason,
  PEER_PROTOCOL_VERSION,
  type PeerIdentity,
  type PeerTransportOptions,
  type TransportLimits,
  type TransportLog,
} from '../../../../member/src/store/transport/options.ts'
import {
  type ClusterView,
  PeerTransport,
} from '../../../../member/src/store/transport/peer-transport.ts'
import { type PeerNetwork, tcpNetwork } from '../../../../member/src/store/transport/socket.ts'
import type {
  NodeMessage,
  PeerAddress,
  TransportHandler,
} from '../../../../member/src/store/transport/transport.ts'
import { eventually } from '../../../support/eventually.ts'
import { CLUSTER_ID, memberId } from './identities.ts'

export { CLUSTER_ID, memberId }

export interface LogLine {
  readonly level: 'debug' | 'info' | 'warn' | 'error'
  readonly fields: Readonly<Record<string, unknown>>
  readonly message: string
}

export class RecordingLog implements TransportLog {
  readonly lines: LogLine[] = []

  debug(fields: object, message: string): void {
    this.lines.push({ level: 'debug', fields: { ...fields }, message })
  }

  info(fields: object, message: string): void {
    this.lines.push({ level: 'info', fields: { ...fields }, message })
  }

  warn(fields: object, message: string): void {
    this.lines.push({ level: 'warn', fields: { ...fields }, message })
  }

  error(fields: object, message: string): void {
    this.lines.push({ level: 'error', fields: { ...fields }, message })
  }

  /** The warnings and errors. */
  get warnings(): LogLine[] {
    return this.lines.filter((line) => line.level === 'warn' || line.level === 'error')
  }
}

export type SnapshotTaker = (from: MemberId, chunks: AsyncIterable<Uint8Array>) => Promise<void>

export class RecordingHandler implements TransportHandler {
  /** The peers from which a part of a large message has arrived. */
  readonly senders = new Set<MemberId>()
  readonly messages: PeerMessage[] = []
  readonly nodeMessages: { readonly from: MemberId; readonly message: NodeMessage }[] = []
  /** `up 2`, `down 2`: the last hex digits of the peer. */
  readonly events: string[] = []
  readonly eventTimesMs: number[] = []
  readonly reconnected: MemberId[] = []
  takeSnapshot: SnapshotTaker = async () => {}

  onMessage(message: PeerMessage): void {
    this.messages.push(message)
  }

  onNodeMessage(from: MemberId, message: NodeMessage): void {
    this.nodeMessages.push({ from, message })
  }

  onPeerSending(peer: MemberId): void {
    this.senders.add(peer)
  }

  onPeerUp(peer: MemberId): void {
    this.#event('up', peer)
  }

  onPeerReconnected(peer: MemberId): void {
    this.reconnected.push(peer)
  }

  onPeerDown(peer: MemberId): void {
    this.#event('down', peer)
  }

  async onSnapshot(from: MemberId, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    await this.takeSnapshot(from, chunks)
  }

  #event(kind: string, peer: MemberId): void {
    this.events.push(`${kind} ${peer.replace(/^0+/, '')}`)
    this.eventTimesMs.push(performance.now())
  }
}

export interface TestMember {
  readonly id: MemberId
  readonly transport: PeerTransport
  readonly handler: RecordingHandler
  readonly log: RecordingLog
  readonly drops: DropReason[]
  readonly refusals: string[]
  /** Frames written so far, of every kind. */
  readonly sentFrames: () => number
  /** `http://127.0.0.1:port` */
  readonly url: string
  readonly port: number
}

export interface MemberOptions {
  readonly number: number
  readonly identity?: Partial<PeerIdentity>
  readonly limits?: Partial<TransportLimits>
  readonly network?: PeerNetwork
  readonly timers?: Timers
  readonly isSecure?: boolean
  readonly port?: number
  /** Ports for several listen addresses, in place of `port`. */
  readonly ports?: readonly number[]
  readonly isRemoved?: (member: MemberId) => boolean
  readonly hasTakenPart?: (member: MemberId) => boolean
  readonly isBlank?: () => boolean
  readonly describeCluster?: () => ClusterView | undefined
  readonly onRemoved?: () => void
  readonly isClusterMember?: (identity: PeerIdentity) => boolean
  readonly evidenceOf?: PeerTransportOptions['evidenceOf']
  readonly onContact?: (peer: PeerIdentity) => boolean
}

const running: PeerTransport[] = []

afterEach(async () => {
  await Promise.all(running.splice(0).map((transport) => transport.stop(200)))
})

/** A started member without peers, stopped after the test. */
export async function startMember(options: MemberOptions): Promise<TestMember> {
  const id = memberId(options.number)
  const handler = new RecordingHandler()
  const log = new RecordingLog()
  const drops: DropReason[] = []
  const refusals: string[] = []
  let sent = 0
  // The URL is known once the member listens, which is before it dials.
  const peerUrls: string[] = []
  const transport = new PeerTransport({
    identity: {
      clusterId: CLUSTER_ID,
      memberId: id,
      name: `n${options.number}`,
      incarnation: 1,
      protocolVersion: PEER_PROTOCOL_VERSION,
      peerUrls,
      ...options.identity,
    },
    listen: (options.ports ?? [options.port ?? 0]).map((port) => ({
      host: '127.0.0.1',
      port,
      isSecure: options.isSecure === true,
    })),
    network: options.network ?? tcpNetwork(),
    clock: systemClock,
    timers: options.timers ?? systemTimers,
    prng: new SeededPrng(options.number),
    log,
    limits: { ...DEFAULT_TRANSPORT_LIMITS, ...options.limits },
    metrics: {
      sent: (frames) => {
        sent += frames
      },
      received() {},
      dropped: (reason) => drops.push(reason),
      refused: (code) => refusals.push(code),
      peerUp() {},
      peerDown() {},
    },
    ...(options.isRemoved === undefined ? {} : { isRemoved: options.isRemoved }),
    ...(options.hasTakenPart === undefined ? {} : { hasTakenPart: options.hasTakenPart }),
    ...(options.isBlank === undefined ? {} : { isBlank: options.isBlank }),
    ...(options.describeCluster === undefined ? {} : { describeCluster: options.describeCluster }),
    ...(options.onRemoved === undefined ? {} : { onRemoved: options.onRemoved }),
    ...(options.isClusterMember === undefined ? {} : { isClusterMember: options.isClusterMember }),
    ...(options.evidenceOf === undefined ? {} : { evidenceOf: options.evidenceOf }),
    ...(options.onContact === undefined ? {} : { onContact: options.onContact }),
  })
  running.push(transport)
  await transport.start(handler)
  const { port } = transport.addresses()[0]!
  const url = `${options.isSecure === true ? 'https' : 'http'}://127.0.0.1:${port}`
  peerUrls.push(url)
  return { id, transport, handler, log, drops, refusals, sentFrames: () => sent, url, port }
}

export function addressOf(member: TestMember, url = member.url): PeerAddress {
  return { id: member.id, name: `n${Number.parseInt(member.id, 16)}`, peerUrls: [url] }
}

/** Members 1 to `count` that all know each other, once every pair is up. */
export async function startCluster(
  count: number,
  options: Partial<MemberOptions> = {},
): Promise<TestMember[]> {
  const members: TestMember[] = []
  for (let number = 1; number <= count; number++) {
    members.push(await startMember({ ...options, number }))
  }
  introduce(members)
  await eventually('all pairs up', () =>
    members.every((m) => m.handler.events.length === count - 1),
  )
  return members
}

/** Makes all members peers of each other. */
export function introduce(members: readonly TestMember[]): void {
  for (const member of members) {
    member.transport.setPeers(members.filter((m) => m !== member).map((m) => addressOf(m)))
  }
}

export function heartbeat(ids: { from: MemberId; to: MemberId }, commit: number): MsgHeartbeat {
  return { type: 'MsgHeartbeat', ...ids, term: 1, commit, held: 0, heldByAll: 0, context: '' }
}
