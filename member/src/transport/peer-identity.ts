// Who a member says it is, and what it says of the one that it talks to, whenever a connection opens.

import type { MemberId } from '../raft/types.ts'
import type { Evidence } from './evidence.ts'

export interface PeerIdentity {
  /** 16 lower-case hex digits. */
  readonly clusterId: string
  readonly memberId: MemberId
  readonly name: string
  /** Which life of this name it is; the same for as long as the id is. */
  readonly incarnation: number
  readonly protocolVersion: number
  /** `n1=http://…,n2=http://…` that the cluster was made of: lets a refusal name the entry that differs. */
  readonly initialCluster?: string
  /** Where it says that it is reached; empty or left out: it does not say. */
  readonly peerUrls?: readonly string[]
  /** Of its data directory: 16 hex digits. Members of 0.1.0 have none. */
  readonly life?: string | undefined
  /** Members compare state hashes only if this is equal. Releases up to 0.2.0 have none. */
  readonly hashScheme?: string
  /** What it has seen of the disk of the member that it talks to. */
  readonly evidence?: Evidence
}
