// PURE: whether a founder with a blank disk may take part. It may be new, or it may have lost the disk on which it voted and
// acknowledged: only the others can tell. founder-gate.ts asks them.

import type { InitialMember } from '../../../../lib/contracts/identity.ts'
import type { MemberId } from '../../raft/types.ts'
import { type Identity, memberIdOf } from '../identity.ts'

export interface Founder extends InitialMember {
  readonly id: MemberId
}

/** What a peer says about this member, and who says it. */
export interface KnownBy {
  readonly clusterId: string
  readonly memberId: MemberId
  readonly name: string
  readonly takenPart: boolean
  /** The log of this member is as empty as that of a new cluster. Left out: it may not be. */
  readonly isBlank?: boolean
}

export type Verdict =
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
export function judgeFounding(
  founderCount: number,
  answers: readonly KnownBy[],
  { isListFromDns = false }: { readonly isListFromDns?: boolean } = {},
): Verdict {
  const known = answers.find(({ takenPart }) => takenPart)
  if (known !== undefined) return { type: 'forgot', knownBy: known.name }
  const majority = Math.floor(founderCount / 2) + 1
  const used = answers.filter(({ isBlank }) => isBlank !== true)
  const isNew = used.length === 0
  const neededToBegin = isListFromDns ? founderCount : majority
  const needed = isNew ? neededToBegin - 1 : founderCount - majority + 1
  const { length } = isNew ? answers : used
  return length >= needed ? { type: 'takesPart' } : { type: 'waits', needed }
}

export function othersOf(
  { name: own, token, memberId }: Pick<Identity, 'name' | 'token' | 'memberId'>,
  founders: readonly InitialMember[],
): readonly Founder[] {
  return founders
    .filter(({ name }) => name !== own)
    .map((member) => ({ ...member, id: memberIdOf(token, member.name, 1) }))
    .filter(({ id }) => id !== memberId)
}
