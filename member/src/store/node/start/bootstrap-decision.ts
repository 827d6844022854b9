// Decides whether an initial member with a blank disk may participate. It may be new, or it may
// have lost the disk on which it voted and acknowledged, and only its peers can know which.
// bootstrap-gate.ts asks them. This module does no I/O.

import type { InitialMember } from '../../../../../lib/contracts/identity.ts'
import { quorumOf } from '../../../../../lib/health.ts'
import type { MemberId } from '../../../wire/raft-types.ts'
import { type Identity, memberIdOf } from '../identity.ts'

export interface InitialPeer extends InitialMember {
  readonly id: MemberId
}

/** A peer's identity, and what the peer knows about this member. */
export interface PeerKnowledge {
  readonly clusterId: string
  readonly memberId: MemberId
  readonly name: string
  readonly takenPart: boolean
  /**
   * True if the responding peer's log is as empty as that of a new cluster. If this is absent, the
   * log may have entries.
   */
  readonly isBlank?: boolean
}

export type BootstrapDecision =
  | { readonly type: 'takesPart' }
  | { readonly type: 'waits'; readonly needed: number }
  /** A peer has heard from this member when it had another disk. */
  | { readonly type: 'forgot'; readonly knownBy: string }

/**
 * Decides from the responses of the other initial members, each of which counts once.
 *
 * Anything that this member may have lost was decided by a majority that included it. If any
 * responding peer has a log, enough peers with a log must respond that at least one of them was in
 * every such majority. Peers without a log do not count, because they may have lost just as much.
 * While no peer has a log, a majority including this member bootstraps the cluster. That case
 * cannot be distinguished from a cluster that has lost every reachable log.
 *
 * With a list from DNS, bootstrapping needs the responses of all initial members. A silent one may
 * have seen fewer records, and may have bootstrapped a cluster with those.
 */
export function decideBootstrap(
  initialMemberCount: number,
  responses: readonly PeerKnowledge[],
  { isListFromDns }: { readonly isListFromDns: boolean },
): BootstrapDecision {
  const known = responses.find(({ takenPart }) => takenPart)
  if (known !== undefined) return { type: 'forgot', knownBy: known.name }
  const majority = quorumOf(initialMemberCount)
  const used = responses.filter(({ isBlank }) => isBlank !== true)
  const isNew = used.length === 0
  const neededToBegin = isListFromDns ? initialMemberCount : majority
  const needed = isNew ? neededToBegin - 1 : witnessesNeeded(initialMemberCount)
  const { length } = isNew ? responses : used
  return length >= needed ? { type: 'takesPart' } : { type: 'waits', needed }
}

/** Every majority of the initial members includes one of this many. */
function witnessesNeeded(initialMemberCount: number): number {
  return initialMemberCount - quorumOf(initialMemberCount) + 1
}

/**
 * True if a membership has so few of the other initial members that a blank one would wait for ever.
 * Their successors cannot respond for them, because they do not know who voted before they joined.
 */
export function lacksWitnesses(
  others: readonly InitialPeer[],
  membership: readonly { readonly id: MemberId }[],
): boolean {
  const left = others.filter((peer) => membership.some(({ id }) => id === peer.id))
  return left.length < witnessesNeeded(others.length + 1)
}

export function initialPeersOf(
  { name: own, token, memberId }: Pick<Identity, 'name' | 'token' | 'memberId'>,
  initialMembers: readonly InitialMember[],
): readonly InitialPeer[] {
  return initialMembers
    .filter(({ name }) => name !== own)
    .map((member) => ({ ...member, id: memberIdOf(token, member.name, 1) }))
    .filter(({ id }) => id !== memberId)
}
