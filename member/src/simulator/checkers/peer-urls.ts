// Checks that a member's peer URL is the one that was acknowledged last. Every member's state has
// the update from the index at which the leader acknowledged it until the next update. The check
// cannot start at the update's epoch: a member that has meanwhile started at the new URL announces
// the URL itself, and that announcement has no epoch. In a run, every start after an update uses
// the new URL.

import type { MemberId } from '../../wire/raft-types.ts'
import type { SimMember } from '../member.ts'
import { type AcknowledgedAddress, CheckFailure, type Checker } from './checker.ts'

export class PeerUrls implements Checker {
  readonly name = 'peer URLs'
  readonly #acknowledged = new Map<MemberId, AcknowledgedAddress>()

  onAddress(address: AcknowledgedAddress): void {
    this.#acknowledged.set(address.member.id, address)
  }

  onEvent({ name, member }: SimMember): void {
    const { appliedIndex, members } = member!.stateMachine
    for (const [id, { index, url, member: moved }] of this.#acknowledged) {
      // Another update has been requested since, or a start at another URL may have announced it.
      if (moved.peerUrl !== url) {
        this.#acknowledged.delete(id)
        continue
      }
      const known = members.get(id)
      if (appliedIndex < index || known === undefined) continue
      if (known.peerUrls.join() === url) continue
      const what = `${name} has ${moved.name} at ${known.peerUrls.join()}`
      throw new CheckFailure(this.name, `${what}, acknowledged at entry ${index} was ${url}`)
    }
  }
}
