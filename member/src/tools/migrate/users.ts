// Makes the target's users, passwords and roles equal to the source's. The users get their roles
// only after the switch, so that none of them can write to the target before it. Until then the
// target has a marker role, by which a later run knows that the users there are this copy's.
// Roles whose names begin with the marker's hold what else a later run must know.
//
// The target keeps root, the user that the command logs in as, and whatever the operator manages.

import { Buffer } from 'node:buffer'
import { createHash } from 'node:crypto'
import { equalBytes } from '../../../../lib/bytes.ts'
import { quoteGiven } from '../../../../lib/config/config.ts'
import { hasCode, RaftbaseError } from '../../../../lib/errors.ts'
import { randomId } from '../../../../lib/prng.ts'
import { inParallel } from '../../client/bulk/parallel.ts'
import { fromPermission } from '../../store/apply/request.ts'
import { type AuthState, type Permission, ROOT_NAME } from '../../store/auth/auth-store.ts'
import { AUTH, type AuthChangeRpc, STATUS } from './methods.ts'
import { currentRevision } from './pages.ts'
import type { Report } from './progress.ts'
import type { Side } from './side.ts'
import { readUsers, type SnapshotUsers } from './snapshot-users.ts'

type Users = Pick<AuthState, 'users' | 'roles'>
type User = AuthState['users'][number]
type Role = AuthState['roles'][number]

const OPERATOR_USER = 'raftbase-operator'
const OPERATOR_ROLE = /^raftbase-(user:|clients$)/
/** The operator adds these roles for declared users, and they have no permissions. */
const SHARED_ROLES = ['raftbase-compact', 'raftbase-password']
/** Adding a user costs the target a bcrypt hash. */
const CHANGES_AT_ONCE = 4
const READS_MAX = 5
/** These versions of etcd check no permissions for changes to users while they are fenced. */
const UNGUARDED_VERSION = /^3\.[45]\./

export class UserCopy {
  readonly #source: Side
  readonly #target: Side
  readonly #isRaftbase: boolean
  readonly #report: Report
  readonly #marker: string
  /** The source's auth revision before its last snapshot. etcd 3.4 does not tell it. */
  #revision: number | undefined
  #wanted: Users = { users: [], roles: [] }
  #isSourceEtcd = false
  #held: Users | undefined
  #targetState: AuthState | undefined
  /** The source's users that are not copied. */
  skipped: readonly string[] = []

  constructor(options: {
    readonly source: Side
    readonly target: Side
    /** False if the target is etcd. */
    readonly isRaftbase: boolean
    readonly report: Report
  }) {
    this.#source = options.source
    this.#target = options.target
    this.#isRaftbase = options.isRaftbase
    this.#report = options.report
    this.#marker = `raftbase-migrate-${options.source.clusterId}`
  }

  get count(): number {
    return this.#wanted.users.length
  }

  async isUnfinished(): Promise<boolean> {
    return (await this.#markers()).includes(this.#marker)
  }

  /** Records that this move is a way back, which lifts the target's fence. */
  markWayBack(): Promise<void> {
    return this.#change(AUTH.roleAdd, { name: `${this.#marker}-back` })
  }

  async isMarkedWayBack(): Promise<boolean> {
    return (await this.#markers()).includes(`${this.#marker}-back`)
  }

  /** If the fence will let anyone change the source's users, no run copies a change after this. */
  async pinIfUnguarded(): Promise<void> {
    if (!this.#isSourceEtcd) return
    const { version } = await this.#source.call(STATUS, {})
    if (UNGUARDED_VERSION.test(version)) await this.#change(AUTH.roleAdd, { name: this.#pin() })
  }

  /** Copies everything but the users' roles. All refusals come before the first change. */
  async stage({ replaces }: { readonly replaces: boolean }): Promise<void> {
    this.#report({ type: 'copyingUsers' })
    await this.#readSource()
    if (!replaces && !(await this.isUnfinished())) mustBeEmpty(this.#held!)
    await this.#mustTakeHashes()
    await this.#change(AUTH.roleAdd, { name: this.#marker })
    await this.#apply({ withRoles: false })
  }

  /** Copies the changes since `stage`, until the source has had none during a whole read. */
  async refresh(): Promise<void> {
    for (let reads = 0; reads < READS_MAX; reads++) {
      const revision = await authRevisionOf(this.#source)
      if (revision !== undefined && revision === this.#revision) return
      const before = this.#wanted
      await this.#readSource()
      if (JSON.stringify(before) === JSON.stringify(this.#wanted)) return
      await this.#mustTakeHashes()
      await this.#apply({ withRoles: false })
    }
    const sentence =
      "not switched, because the source's users keep changing: stop whatever changes them, and run the command again"
    throw new RaftbaseError('CONDITION_FAILED', sentence)
  }

  /** Lets the users in. */
  async finish(): Promise<void> {
    if (this.#held === undefined) await this.stage({ replaces: true })
    await this.#apply({ withRoles: true })
    // The marker sorts first, so it never outlasts the pin.
    for (const role of await this.#markers()) await this.#change(AUTH.roleDelete, { role })
  }

  async #markers(): Promise<string[]> {
    const { roles } = await this.#target.call(AUTH.roleList, {})
    return roles.filter((role) => role.startsWith(this.#marker)).toSorted()
  }

  #pin(): string {
    // In a snapshot of etcd, every change moves the password revisions of all users.
    const users = this.#wanted.users.map((user) => ({ ...user, passwordRevision: 0 }))
    const text = JSON.stringify([users, this.#wanted.roles])
    const digest = createHash('sha256').update(text).digest('hex')
    return `${this.#marker}-users-${digest.slice(0, 32)}`
  }

  async #mustMatchPin(): Promise<void> {
    const pin = (await this.#markers()).find((role) => role.startsWith(`${this.#marker}-users-`))
    if (pin === undefined || pin === this.#pin()) return
    const sentence = `the source's users or roles have changed since it was fenced, and a fenced etcd 3.4 or 3.5 lets any client change them, so they were not copied: check the source's users, passwords and roles, run "etcdctl role delete ${pin}" against the target to accept them, and run the command again`
    throw new RaftbaseError('CONDITION_FAILED', sentence)
  }

  async #readSource(): Promise<void> {
    const target = (this.#targetState ??= await this.#read(this.#target))
    this.#held ??= this.#movable(target, SHARED_ROLES)
    this.#revision = await authRevisionOf(this.#source)
    const source = await this.#read(this.#source)
    if (source.isEnabled && !target.isEnabled) {
      const sentence =
        'the source requires a login, and the target would let anyone in: enable authentication there first, with spec.auth or "etcdctl auth enable"'
      throw new RaftbaseError('CONDITION_FAILED', sentence)
    }
    this.#isSourceEtcd = source.isEtcd === true
    this.#wanted = this.#movable(source, [])
    await this.#mustMatchPin()
    const copied = byName(this.#wanted.users)
    this.skipped = source.users.map(({ name }) => name).filter((name) => !copied.has(name))
    const declared = target.users.find((user) => copied.has(user.name) && this.#isManaged(user))
    if (declared === undefined) return
    const sentence = `the user ${quoteGiven(declared.name)} exists in the source and is declared in the target: remove it from spec.auth.users, or rename it there`
    throw new RaftbaseError('CONDITION_FAILED', sentence)
  }

  async #read(side: Side): Promise<SnapshotUsers> {
    // A snapshot holds what one member has applied, and this read makes that member catch up.
    await currentRevision(side)
    return readUsers(side, (text) => this.#report({ type: 'warning', text }))
  }

  #isManaged({ roles }: User): boolean {
    return this.#isRaftbase && roles.some((role) => OPERATOR_ROLE.test(role))
  }

  #movable({ users, roles }: Users, keptRoles: readonly string[]): Users {
    const keptUsers = [ROOT_NAME, OPERATOR_USER, this.#target.user]
    return {
      users: users.filter((user) => !keptUsers.includes(user.name) && !this.#isManaged(user)),
      roles: roles.filter(({ name }) => {
        if (name === ROOT_NAME || keptRoles.includes(name)) return false
        if (name.startsWith(this.#marker)) return false
        return !this.#isRaftbase || !OPERATOR_ROLE.test(name)
      }),
    }
  }

  /** etcd 3.4 would ignore the hash, and set the empty password. */
  async #mustTakeHashes(): Promise<void> {
    const held = byName(this.#held!.users)
    const user = this.#wanted.users.find((one) => needsHash(one, held.get(one.name)))
    if (user === undefined || (await authRevisionOf(this.#target)) !== undefined) return
    const sentence = `the target is etcd 3.4, which cannot take the password hash of the user ${quoteGiven(user.name)}: upgrade it to 3.5, or delete that user in the source and create it again after the move`
    throw new RaftbaseError('CONDITION_FAILED', sentence)
  }

  async #apply({ withRoles }: { readonly withRoles: boolean }): Promise<void> {
    const { roles } = this.#wanted
    const users = this.#wanted.users.map((user) => (withRoles ? user : { ...user, roles: [] }))
    await eachPair(this.#held!.roles, roles, (name, held, wanted) =>
      wanted ? this.#setRole(wanted, held) : this.#change(AUTH.roleDelete, { role: name }),
    )
    await eachPair(this.#held!.users, users, (name, held, wanted) =>
      wanted ? this.#setUser(wanted, held) : this.#change(AUTH.userDelete, { name }),
    )
    this.#held = { users, roles }
  }

  async #setRole({ name, permissions }: Role, held: Role | undefined): Promise<void> {
    if (held === undefined) await this.#change(AUTH.roleAdd, { name })
    for (const { key, rangeEnd } of without(held?.permissions ?? [], permissions))
      await this.#change(AUTH.revokePermission, { role: name, key, rangeEnd })
    for (const permission of without(permissions, held?.permissions ?? []))
      await this.#change(AUTH.grantPermission, { name, perm: fromPermission(permission) })
  }

  async #setUser(user: User, found: User | undefined): Promise<void> {
    const { name, hasNoPassword: noPassword, roles } = user
    const held = found?.hasNoPassword === noPassword ? found : undefined
    if (held === undefined) {
      if (found !== undefined) await this.#change(AUTH.userDelete, { name })
      // Adding a user ignores a hash, so the user begins with a password that nobody knows.
      const password = noPassword ? '' : randomId() + randomId()
      const options = { noPassword }
      await this.#change(AUTH.userAdd, { name, password, options, hashedPassword: '' })
    }
    if (needsHash(user, held)) {
      const hashedPassword = Buffer.from(user.passwordHash).toString('base64')
      await this.#change(AUTH.changePassword, { name, password: '', hashedPassword })
    }
    for (const role of held?.roles ?? [])
      if (!roles.includes(role)) await this.#change(AUTH.revokeRole, { name, role })
    for (const role of roles)
      if (!held?.roles.includes(role)) await this.#change(AUTH.grantRole, { user: name, role })
  }

  async #change<Request extends object>(rpc: AuthChangeRpc<Request>, request: Request) {
    try {
      await this.#target.call(rpc, request)
    } catch (error) {
      const isDone = rpc.ifRepeated !== undefined && String(error).includes(rpc.ifRepeated)
      if (!isDone) throw error
    }
  }
}

/** Returns undefined for etcd 3.4. */
async function authRevisionOf(side: Side): Promise<number | undefined> {
  try {
    return (await side.call(AUTH.status, {})).authRevision
  } catch (error) {
    if (hasCode(error, 'ROUTE_NOT_FOUND')) return undefined
    throw error
  }
}

function mustBeEmpty({ users, roles }: Users): void {
  const [one] = [...users, ...roles]
  if (one === undefined) return
  const sentence = `the target has the ${users.length > 0 ? 'user' : 'role'} ${quoteGiven(one.name)}, and a move replaces all users and roles except root and declared ones: delete it, and create it again after the move`
  throw new RaftbaseError('CONDITION_FAILED', sentence)
}

function needsHash({ hasNoPassword, passwordHash }: User, held: User | undefined): boolean {
  return !hasNoPassword && (held === undefined || !equalBytes(held.passwordHash, passwordHash))
}

function without(all: readonly Permission[], others: readonly Permission[]): Permission[] {
  return all.filter(({ type, key, rangeEnd }) => {
    return !others.some(
      (one) => one.type === type && equalBytes(one.key, key) && equalBytes(one.rangeEnd, rangeEnd),
    )
  })
}

function byName<One extends User | Role>(all: readonly One[]): ReadonlyMap<string, One> {
  return new Map(all.map((one) => [one.name, one]))
}

function eachPair<One extends User | Role>(
  held: readonly One[],
  wanted: readonly One[],
  work: (name: string, held: One | undefined, wanted: One | undefined) => Promise<void>,
): Promise<void> {
  const [left, right] = [byName(held), byName(wanted)]
  const names = new Set([...left.keys(), ...right.keys()])
  return inParallel(names, (name) => work(name, left.get(name), right.get(name)), CHANGES_AT_ONCE)
}
