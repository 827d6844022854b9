// Keeps one user from using up a limit that all clients share (docs/auth.md#shared-limits). A
// confined user, which is one without the role root, may hold no more of a limit than it leaves
// free. No user is confined while authentication is off. Shares are never checked when an entry is
// applied, so members of different versions still agree.

import type { AuthStore, Caller } from './auth-store.ts'

/** All calls without a login count as this user. No real user has an empty name. */
export const ANONYMOUS = ''

/** Returns the caller's name if its use of shared limits is bounded. */
export function confinedUserOf(
  auth: Pick<AuthStore, 'isEnabled' | 'permissionsOf'>,
  caller: Caller | undefined,
): string | undefined {
  if (!auth.isEnabled || caller === undefined || caller.isOwn === true) return undefined
  return auth.permissionsOf(caller.user).isRoot ? undefined : caller.user
}

/** Tracks how much of one limit each confined user holds. An undefined user is not confined. */
export class UserShares {
  readonly #held = new Map<string, number>()

  heldBy(user: string): number {
    return this.#held.get(user) ?? 0
  }

  /**
   * Returns true if the user may take `amount` out of `free`. A user who holds nothing always may.
   */
  allows(user: string | undefined, amount: number, free: number): boolean {
    const held = user === undefined ? 0 : this.heldBy(user)
    return held === 0 || held + amount <= free - amount
  }

  /** A negative amount is given back. */
  add(user: string | undefined, amount: number): void {
    if (user === undefined) return
    const held = this.heldBy(user) + amount
    if (held > 0) this.#held.set(user, held)
    else this.#held.delete(user)
  }
}
