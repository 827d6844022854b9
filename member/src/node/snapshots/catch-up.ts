// Which entries the leader still needs for peers that got a snapshot. Writes go on during a transfer; if the log forgot them
// meanwhile, the peer would need the next snapshot at once, and so on for as long as the load lasts.

import type { RawNode } from '../../raft/raw-node.ts'
import type { Index, MemberId } from '../../raft/types.ts'

export class CatchUp {
  /** The index of the snapshot that each was offered last. */
  readonly #offered = new Map<MemberId, Index>()

  offered(peer: MemberId, index: Index): void {
    this.#offered.set(peer, index)
  }

  /** The entries behind this index are needed; undefined while nobody catches up. */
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
