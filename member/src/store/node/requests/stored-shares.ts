// Bounds a confined user's share of the two limits of the replicated state that such a user can add
// to, apart from the quota: leases, and the prefixes of machines whose history is trimmed. Requests
// are refused before they are proposed, so applying an entry stays the same in every version.

import { prefixEnd } from '../../../../../lib/bytes.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import type { RequestBody } from '../../apply/request.ts'
import { type ApplyOutcome, LEASES_MAX, type StateMachine } from '../../apply/state-machine.ts'
import { confinedUserOf } from '../../auth/confined-users.ts'
import { UserShares } from '../../../net/budget/user-shares.ts'
import { PREFIXES_BYTES_MAX } from '../../mvcc/store.ts'
import { PendingCopies } from './copied-values.ts'

export class StoredShares {
  readonly #stateMachine: () => StateMachine
  /**
   * The state does not record who was granted a lease. This knows it for the grants that the member
   * has applied since it started.
   */
  readonly #leaseOwners = new Map<string, string>()
  readonly #leases = new UserShares()
  readonly #pendingPrefixes: PendingCopies

  constructor(
    stateMachine: () => StateMachine,
    proposals: ConstructorParameters<typeof PendingCopies>[0],
  ) {
    this.#stateMachine = stateMachine
    this.#pendingPrefixes = new PendingCopies(proposals)
  }

  applied(outcome: ApplyOutcome): void {
    if (outcome.type === 'leaseRevoke') this.#forget(outcome.id)
    if (outcome.type !== 'leaseGrant') return
    const user = confinedUserOf(this.#stateMachine().auth, outcome.caller)
    if (user === undefined) return
    this.#leaseOwners.set(outcome.id, user)
    this.#leases.add(user, 1)
  }

  /** A snapshot has replaced the state, and may have skipped revocations. */
  installed(): void {
    const { leases } = this.#stateMachine()
    for (const id of this.#leaseOwners.keys()) if (!leases.has(id)) this.#forget(id)
  }

  /** Returns why a confined user may not propose the request now. */
  refusalOf(request: RequestBody, user: string): RaftbaseError | undefined {
    if (request.type === 'trimHistory') return this.#refusalOfPrefix(request.prefix, user)
    if (request.type !== 'leaseGrant') return undefined
    if (this.#leases.allows(user, 1, LEASES_MAX - this.#stateMachine().leases.size))
      return undefined
    const message =
      "the user has its share of the cluster's leases: revoke some, or let them expire"
    return new RaftbaseError('OVERLOADED', message)
  }

  /** The prefixes that a user may write count as its own. */
  #refusalOfPrefix(prefix: Uint8Array, user: string): RaftbaseError | undefined {
    const { store, auth, members } = this.#stateMachine()
    const { write } = auth.permissionsOf(user)
    const isWritable = (key: Uint8Array): boolean => write.covers({ key, rangeEnd: prefixEnd(key) })
    // A known prefix takes no space, and one without permission is refused when it is applied.
    if (store.trimmed.has(prefix) || !isWritable(prefix)) return undefined
    const { prefixes, bytes } = store.trimmed
    const ownBytes = prefixes.filter(isWritable).reduce((sum, { length }) => sum + length, 0)
    // Every member may admit this much at the same time.
    const capacityBytes = (PREFIXES_BYTES_MAX - bytes - ownBytes) / (2 * members.size)
    if (prefix.length > capacityBytes) {
      const message =
        "the names of the user's machines take its share of the room for such names: reuse a name, or open the machine once as root"
      return new RaftbaseError('NO_SPACE', message)
    }
    if (this.#pendingPrefixes.maybeAdd(prefix.length, capacityBytes, user)) return undefined
    return new RaftbaseError('OVERLOADED', 'too many new machines are being opened')
  }

  #forget(lease: string): void {
    this.#leases.add(this.#leaseOwners.get(lease), -1)
    this.#leaseOwners.delete(lease)
  }
}
