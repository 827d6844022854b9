// PURE: whether a founder with a blank disk may take part. It may be new, or it may have lost the disk on which it voted and
// acknowledged: only the others can tell. founder-gate.ts asks them.

import type { InitialMember } from '../../../../lib/contracts/identity.ts'
import type { MemberId } from '../../raft/types.ts'
import { type Identity, memberIdOf } from '../identity.ts'

export interface InitialPeer extends InitialMember {
  readonly id: MemberId
}

/** What a peer says about this member, and who says it. */
export interface PeerKnowledge {
  readonly clusterId: string
  readonly memberId: MemberId
  readonly name: string
  readonly takenPart: boolean
  /** The log of this member is as empty as that of a new cluster. Left out: it may not be. */
  readonly isBlank?: boolean
}

export type BootstrapDecision =
  | { readonly type: 'takesPart' }
  | { readonly type: 'waits'; readonly needed: number }
  /** Somebody has heard of this member when it had another disk. */
  | { readonly type: 'forgot'; readonly knownBy: string }

/**
 * What follows from the answers of the other founders, of which each counts once.
 *
 * What this member may have forgotten was decided by a majority, itself among them. As soon as anybody has a log, so many others
 * that have one must answer that one of them was in that majority, wherever the rest is: one without a log may have forgotten as
 * much. While nobody has one, a majority that counts this member makes the cluster: nobody could tell it from one that has lost
 * every log within reach.
 *
 * A list from DNS needs the answers of all founders to begin a cluster. A silent one may have seen
 * fewer records, and may have begun a cluster with those.
 */
export function decideBootstrap(
  initialMemberCount: number,
  responses: readonly PeerKnowledge[],
  { isListFromDns = false }: { readonly isListFromDns?: boolean } = {},
): BootstrapDecision {
  const known = responses.find(({ takenPart }) => takenPart)
  if (known !== undefined) return { type: 'forgot', knownBy: known.name }
  const majority = Math.floor(initialMemberCount / 2) + 1
  const used = responses.filter(({ isBlank }) => isBlank !== true)
  const isNew = used.length === 0
  const neededToBegin = isListFromDns ? initialMemberCount : majority
  const needed = isNew ? neededToBegin - 1 : initialMemberCount - majority + 1
  const { length } = isNew ? responses : used
  return length >= needed ? { type: 'takesPart' } : { type: 'waits', needed }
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
