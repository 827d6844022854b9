// What members tell each other about their disks whenever a connection opens, before anything passes on it. This member learns
// there that its own disk is not the one that a peer knows, at whatever moment that peer comes; and deals with no disk that took
// the place of one it knows.

import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { clusterIdOf } from '../../../../lib/contracts/identity.ts'
import type { Logger } from '../../../../lib/telemetry/logger.ts'
import type { RawNode, Seen } from '../../raft/raw-node.ts'
import type { MemberId } from '../../raft/types.ts'
import type { Evidence, PeerIdentity, Transport } from '../../transport/transport.ts'
import type { DataDirectory } from './data-directory.ts'
import { olderThanAcknowledged } from './forgotten.ts'
import { type DirectoryIds, maxWatermark } from './lives.ts'

/** Between two looks at whether the disks of others have shown more: as much of it may be forgotten in a crash. */
const SAVE_WATERMARKS_MS = 2000

interface LostDiskDetectorOptions {
  readonly directoryIds: DirectoryIds
  readonly raft: RawNode
  readonly transport: Transport
  readonly timers: Timers
  readonly log: Logger
  readonly directory: DataDirectory
  /** Whether anybody ever wrote a key here. */
  readonly hasKeys: () => boolean
  /** That member knows this one from another disk. */
  readonly onDiskLost: (knownBy: string) => void
  /** The own disk holds less than it once did, or than it should. */
  readonly onFailure: (error: RaftbaseError) => void
}

export class Contacts {
  readonly #options: LostDiskDetectorOptions
  readonly #heard = new Set<MemberId>()
  /** Whose other disk the log has told of. */
  readonly #refused = new Set<MemberId>()
  #timer: TimerHandle | undefined

  constructor(options: LostDiskDetectorOptions) {
    this.#options = options
  }

  start(): void {
    const { directoryIds, timers } = this.#options
    this.#timer = timers.every(SAVE_WATERMARKS_MS, () => {
      directoryIds.raiseWatermarks(
        [...this.#heard].map((member) => [member, this.#watermarkOf(member)]),
      )
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Of the own data directory. */
  get directoryId(): string | undefined {
    return this.#options.directoryIds.own
  }

  /** That member's core says something: it has its identity on its disk, and its life. */
  recordContact(member: MemberId): void {
    if (this.#heard.has(member)) return
    const { directoryIds, transport } = this.#options
    this.#heard.add(member)
    directoryIds.recordPeer(member, transport.peerStatus(member).life)
  }

  hasHeard(member: MemberId): boolean {
    return this.#options.directoryIds.of(member) !== undefined
  }

  /** What that member is told; undefined: nothing is known of its disk. */
  evidenceOf(member: MemberId): Evidence | undefined {
    const directoryId = this.#options.directoryIds.of(member) ?? ''
    const watermark = this.#watermarkOf(member)
    if (directoryId !== '') return { life: directoryId, ...watermark }
    return watermark.term > 0 ? watermark : undefined
  }

  #watermarkOf(member: MemberId): Seen {
    const { directoryIds, raft } = this.#options
    return maxWatermark(directoryIds.watermarkOf(member), raft.watermarkOf(member))
  }

  /** Whether anything may pass on a new connection to this member. */
  admits({ memberId, name, life: directoryId, evidence }: PeerIdentity): boolean {
    const { directoryIds, log } = this.#options
    if (evidence !== undefined && !this.#matchesEvidence(evidence, name)) return false
    const known = directoryIds.of(memberId)
    // One of 0.1.0 tells its life once it has been upgraded.
    if (known === '') this.#heard.delete(memberId)
    if (known === undefined || known === '' || directoryId === undefined || known === directoryId)
      return true
    if (!this.#refused.has(memberId)) {
      const fields = { peer: memberId, peerName: name }
      log.warn(
        fields,
        'peer has a different data directory than before: remove it and add it again',
      )
    }
    this.#refused.add(memberId)
    return false
  }

  /**
   * One of the two was restored from a snapshot. If it is not this member, and it has nothing yet, it must not serve an empty store
   * in the place of what was restored.
   */
  onOtherOrigin({ memberId, name }: PeerIdentity): void {
    const { directory, hasKeys, log, onFailure } = this.#options
    const { clusterId, token, initialCluster } = directory.identity
    const isRestored = clusterId !== clusterIdOf(token, initialCluster)
    if (isRestored || hasKeys()) {
      const fields = { peer: memberId, peerName: name, isRestored }
      log.warn(fields, 'either this member or its peer was restored from a snapshot, but not both')
      return
    }
    const message = `${name} was restored from a snapshot, and this member was not: delete its data directory and restore it from the same file before it starts`
    const details = { directory: directory.path }
    onFailure(new RaftbaseError('CLUSTER_MISMATCH', message, { details }))
  }

  /** Whether the own disk is the one that was seen, and holds what was seen on it. */
  #matchesEvidence(evidence: Evidence, knownBy: string): boolean {
    const { directoryIds, raft, onDiskLost, onFailure } = this.#options
    const { life: directoryId, term, index } = evidence
    const own = raft.status()
    const isAnother =
      directoryId !== undefined &&
      directoryIds.own !== undefined &&
      directoryId !== directoryIds.own
    if (isAnother || (own.term === 0 && term > 0)) {
      onDiskLost(knownBy)
      return false
    }
    if (raft.holds(evidence)) return true
    const { lastIndex, term: ownTerm } = own
    onFailure(olderThanAcknowledged({ knownBy, acknowledged: index, lastIndex, term, ownTerm }))
    return false
  }
}
