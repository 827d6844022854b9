// Tracks which entries the leader still needs for peers that were sent a snapshot. Writes continue
// during a transfer. If the log dropped them meanwhile, the peer would need another snapshot at
// once, and so on for as long as the load lasts.

import type { RawNode } from '../../raft/raw-node.ts'
import type { Index, MemberId } from '../../../wire/raft-types.ts'

export class CatchUp {
  /** The index of the last snapshot that was offered to each peer. */
  readonly #offered = new Map<MemberId, Index>()

  offered(peer: MemberId, index: Index): void {
    this.#offered.set(peer, index)
  }

  /**
   * Returns the index after which entries are still needed, or undefined if no peer is catching up.
   */
  neededAfter(raft: Pick<RawNode, 'status'>): Index | undefined {
    if (this.#offered.size === 0) return undefined
    const { progress, applied, firstIndex } = raft.status()
    let lowest: Index | undefined
    for (const [id, index] of this.#offered) {
      const peer = progress.find((one) => one.id === id)
      const reached = Math.max(index, peer?.match ?? 0)
      const isTooLate = reached + 1 < firstIndex
      if (peer === undefined || peer.match >= applied || isTooLate) this.#offered.delete(id)
      else if (peer.recentlyActive) lowest = Math.min(lowest ?? reached, reached)
    }
    return lowest
  }
}
