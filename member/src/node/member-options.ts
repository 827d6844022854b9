// What a member is put together from.

import type { InitialMember } from '../../../lib/contracts/identity.ts'
import type { Clock, Timers } from '../../../lib/clock.ts'
import type { Logger } from '../../../lib/telemetry/logger.ts'
import type { Prng } from '../../../lib/prng.ts'
import type { PeerAddress, Transport } from '../transport/transport.ts'
import type { FileSystem } from '../wal/file-system.ts'
import type { LoginOptions } from './auth-node.ts'
import type { DataDirectory } from './start/data-directory.ts'
import type { InitialPeer, PeerKnowledge } from './start/founding.ts'
import type { DiskCapacity, NodeObserver } from './types.ts'
import type { NodeSettings } from './settings.ts'

export interface MemberOptions {
  /** Locked; released by `stop`, and when `open` rejects. */
  readonly directory: DataDirectory
  /** The founders of a cluster that does not exist yet; none for a member that joins one. */
  readonly initialMembers: readonly InitialMember[]
  /** The peers that a joining member talks to until they have told it who the members are. */
  readonly joinPeers?: readonly PeerAddress[]
  /**
   * Asks another founder what it knows about this one, as a founder with a blank disk must before it takes part (founding.ts).
   * Absent where nobody ever loses a disk, as in a benchmark: then nobody is asked.
   */
  readonly askInitialPeer?: (peer: InitialPeer) => Promise<PeerKnowledge | undefined>
  /** `initialMembers` comes from SRV records, so other founders may have had a shorter list. */
  readonly isListFromDns?: boolean
  /** Whether the founders of a new cluster campaign as soon as they meet, and not after an election timeout. */
  readonly electsAtOnce?: boolean
  /** Whether a leader sends heartbeats as soon as a peer has connected, which then need not wait to learn who leads. */
  readonly beatsAtOnce?: boolean
  /** What this member tells the others about itself. */
  readonly attributes: {
    readonly peerUrls: readonly string[]
    readonly clientUrls: readonly string[]
    readonly apiUrls: readonly string[]
    readonly version: string
  }
  readonly settings: NodeSettings
  /** Absent where nobody logs in with a password, as in a benchmark. */
  readonly logins?: LoginOptions
  readonly fs: FileSystem
  /** Measures the disk of the log and never rejects. Without it, only ENOSPC shows a full disk. */
  readonly diskRoom?: () => Promise<DiskCapacity | undefined>
  readonly transport: Transport
  readonly clock: Clock
  readonly timers: Timers
  readonly prng: Prng
  readonly log: Logger
  readonly metrics?: NodeObserver
  /** Identity of this process: 16 hex digits, new at each start. */
  readonly origin: string
  /** The member must end: the disk failed or an invariant broke. Called at most once. */
  readonly onFailure: (error: unknown) => void
  /** The member was removed from the cluster and takes no further part. Called at most once. */
  readonly onRemoved?: () => void
  /** That member knows this one from another disk: it must take no further part. Called at most once. */
  readonly onDiskLost?: (knownBy: string) => void
}
