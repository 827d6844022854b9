// No member applies a put, answers a read or tells a watcher unless the state at that moment lets its user do so, with the
// password that the user logged in with (X10, X11). The value of a put is its login, `name:password`. That members have the same
// users is part of the hash of their states.

import type { StateMachine } from '../../../member/src/apply/state-machine.ts'
import type { SimMember } from '../../../member/src/simulator/member.ts'
import {
  type AppliedEntry,
  CheckFailure,
  type Checker,
} from '../../../member/src/simulator/checkers/checker.ts'

/** In their order; no other client has them. */
export const USER_KEYS = ['user-a', 'user-b', 'user-c']
/** In place of a login, while authentication is off. */
const ANYBODY = '*'

type State = Pick<StateMachine, 'store' | 'auth'>

export class UsersObeyed implements Checker {
  readonly name = 'users'
  /** By revision of the store: `login key` of all that could be read at some time during it. */
  readonly #readable = new Map<number, Set<string>>()
  /** Puts and answers that needed a permission, and requests that were refused for want of one. */
  allowedCount = 0
  refusedCount = 0

  onState({ store, auth }: State): void {
    const readable = this.#readable.get(store.revision) ?? new Set()
    for (const right of rightsOf(auth, 'read')) readable.add(right)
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
      if (this.#allows(new Set(rightsOf(stateMachine.auth, 'write')), login, key)) continue
      throw new CheckFailure(this.name, `entry ${index} lets ${login} put ${key} on ${member.name}`)
    }
  }

  /** A member at this revision has told a user about the key. */
  told(login: string, key: string, revision: number): void {
    if (this.#allows(this.#readable.get(revision) ?? new Set(), login, key)) return
    throw new CheckFailure(this.name, `${login} is told of ${key} at revision ${revision}`)
  }

  #allows(rights: ReadonlySet<string>, login: string, key: string): boolean {
    if (rights.has(ANYBODY)) return true
    this.allowedCount++
    return rights.has(`${login} ${key}`)
  }
}

/** From the records alone, key by key. */
function* rightsOf({ isEnabled, users, roles }: State['auth'], use: 'read' | 'write') {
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
