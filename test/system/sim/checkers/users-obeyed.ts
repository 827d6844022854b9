// Checks that a member applies a put, serves a read or notifies a watcher only if its state at that
// moment permits this to the user, with the password of the user's login (X10, X11). The value of a
// put is its login, `name:password`. The state hash already checks that members have the same
// users.

import type { StateMachine } from '../../../../member/src/store/apply/state-machine.ts'
import type { SimMember } from '../../../../member/src/simulator/member.ts'
import {
  type AppliedEntry,
  CheckFailure,
  type Checker,
} from '../../../../member/src/simulator/checkers/checker.ts'

/** The keys, in sorted order. No other client uses them. */
export const USER_KEYS = ['user-a', 'user-b', 'user-c']
/** This stands for any login while authentication is off. */
const ANYBODY = '*'

type State = Pick<StateMachine, 'store' | 'auth'>

export class UsersObeyed implements Checker {
  readonly name = 'users'
  /** For each revision, every `login key` pair that was readable at some time during it. */
  readonly #readable = new Map<number, Set<string>>()
  /** The puts and responses that needed a permission, and the requests refused for lack of one. */
  allowedCount = 0
  refusedCount = 0

  onState({ store, auth }: State): void {
    const readable = this.#readable.get(store.revision) ?? new Set()
    for (const permission of permissionsOf(auth, 'read')) readable.add(permission)
    this.#readable.set(store.revision, readable)
  }

  onApplied(member: SimMember, { index, result, stateMachine }: AppliedEntry): void {
    this.onState(stateMachine)
    const outcome = result?.outcome
    if (outcome?.type === 'refused' && outcome.reason === 'permissionDenied') this.refusedCount++
    if (outcome?.type !== 'put') return
    for (const key of USER_KEYS) {
      const written = stateMachine.store.get(Buffer.from(key))
      if (written?.modRevision !== outcome.put.revision) continue
      const login = Buffer.from(written.value).toString()
      if (this.#allows(new Set(permissionsOf(stateMachine.auth, 'write')), login, key)) continue
      throw new CheckFailure(this.name, `entry ${index} lets ${login} put ${key} on ${member.name}`)
    }
  }

  /** Checks that the user was allowed to read the key that a member returned at this revision. */
  checkRead(login: string, key: string, revision: number): void {
    if (this.#allows(this.#readable.get(revision) ?? new Set(), login, key)) return
    throw new CheckFailure(this.name, `${login} is told of ${key} at revision ${revision}`)
  }

  #allows(permitted: ReadonlySet<string>, login: string, key: string): boolean {
    if (permitted.has(ANYBODY)) return true
    this.allowedCount++
    return permitted.has(`${login} ${key}`)
  }
}

/** Yields each permitted `login key` pair, computed from the stored users and roles alone. */
function* permissionsOf({ isEnabled, users, roles }: State['auth'], use: 'read' | 'write') {
  if (!isEnabled) yield ANYBODY
  for (const { name, passwordHash, roles: held } of users.values()) {
    const permissions = held.flatMap((role) => roles.get(role)?.permissions ?? [])
    for (const { type, key, rangeEnd } of permissions) {
      if (type !== use && type !== 'readWrite') continue
      const [from, to] = [Buffer.from(key).toString(), Buffer.from(rangeEnd).toString()]
      for (const one of USER_KEYS) {
        const isCovered = to === '' ? one === from : from <= one && one < to
        if (isCovered) yield `${name}:${Buffer.from(passwordHash).toString()} ${one}`
      }
    }
  }
}
