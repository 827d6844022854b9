// Tracks guests: members of this cluster that this member does not know, because it was offline
// when they joined. The leader may be one of them. A limited number are treated as ordinary peers
// while they are connected, until the membership includes them.

import type { MemberId } from '../../wire/raft-types.ts'
import type { PeerIdentity } from './options.ts'
import type { Peer } from './peer.ts'

interface GuestsOptions {
  readonly guestsMax: number
  /** True if the peer's ID is one that this cluster issues. */
  readonly isClusterMember: (identity: PeerIdentity) => boolean
  readonly isRemoved: (member: MemberId) => boolean
}

export class Guests {
  readonly #options: GuestsOptions
  readonly #peers = new Map<MemberId, Peer>()

  constructor(options: GuestsOptions) {
    this.#options = options
  }

  /**
   * True if this unknown peer may connect. It needs peer URLs, because responses are sent on a
   * connection back to it.
   */
  admits(identity: PeerIdentity): boolean {
    const { guestsMax, isClusterMember } = this.#options
    const { memberId, peerUrls = [] } = identity
    if (peerUrls.length === 0 || !isClusterMember(identity)) return false
    return this.#peers.has(memberId) || this.#peers.size < guestsMax
  }

  add(peer: Peer): void {
    this.#peers.set(peer.address.id, peer)
  }

  /** Forgets a guest that is now in the membership, or was disconnected. */
  forget(id: MemberId): void {
    this.#peers.delete(id)
  }

  /** True if a peer stays although the membership omits it. The local membership may be stale. */
  keeps(id: MemberId): boolean {
    return this.#peers.has(id) && !this.#options.isRemoved(id)
  }

  /** Returns the guests that are no longer connected. */
  gone(): readonly Peer[] {
    return [...this.#peers.values()].filter((peer) => !peer.isPresent)
  }
}
