// A member's identity. A Raft ID is derived from the cluster token, name and incarnation, or is
// random for a member that is added without a name. It is never reused. A cluster ID is derived
// from the token and the initial members.

import type { InitialMember } from '../../../../lib/contracts/identity.ts'
import {
  addedAs,
  clusterIdOf,
  describeInitialCluster,
  memberIdOf as idOf,
} from '../../../../lib/contracts/identity.ts'
import type { MemberId } from '../../wire/raft-types.ts'

export interface Identity {
  /** 16 lower-case hex digits. */
  readonly clusterId: string
  readonly memberId: MemberId
  readonly name: string
  readonly incarnation: number
  readonly token: string
  /** The initial members as `n1=http://…,n2=http://…`, sorted by name. */
  readonly initialCluster: string
}

const FIRST_INCARNATION = 1

export function memberIdOf(token: string, name: string, incarnation: number): MemberId {
  return idOf(token, name, incarnation) as MemberId
}

/** True if a cluster with this token could have given this ID to such a member. */
export function isIdOf(
  token: string,
  { memberId, name, incarnation }: Pick<Identity, 'memberId' | 'name' | 'incarnation'>,
): boolean {
  return memberId === memberIdOf(token, name, incarnation) || addedAs(token, memberId) !== undefined
}

export function identityOf(options: {
  token: string
  name: string
  members: readonly InitialMember[]
  incarnation?: number
}): Identity {
  const { incarnation = FIRST_INCARNATION } = options
  const initialCluster = describeInitialCluster(options.members)
  return {
    clusterId: clusterIdOf(options.token, initialCluster),
    memberId: memberIdOf(options.token, options.name, incarnation),
    name: options.name,
    incarnation,
    token: options.token,
    initialCluster,
  }
}
