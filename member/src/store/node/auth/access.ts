// Authenticates and authorizes requests at this member. It turns tokens, certificates and passwords
// into callers and checks them against the applied state. It catches up with the leader before it
// denies a request, so that a token or permission from another member is valid here at once.

import { invariant } from '../../../../../lib/assert.ts'
import type { Clock } from '../../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../../lib/errors.ts'
import {
  type ApplyOutcome,
  type AuthorizationState,
  type LogPosition,
  type Need,
  refusalOfNeed,
} from '../../apply/state-machine.ts'
import type { AuthRefusal, Principal } from '../../auth/auth-store.ts'
import { confinedUserOf } from '../../auth/confined-users.ts'
import type {
  AuthNode,
  Credentials,
  LoginOptions,
  NameAndPassword,
  Verification,
} from '../auth-node.ts'
import type { VerifiedToken } from '../../../wire/verified-token.ts'
import type { CallOptions } from '../types.ts'
import { authError, loginIndex } from '../requests/outcomes.ts'
import type { Requests } from '../requests/requests.ts'
import { digestOf, LocalTokens, parseToken, TOKEN_LETTERS } from './simple-tokens.ts'

/** After this timeout, a caller is authorized against the local state as it is. */
const CATCH_UP_MS = 2000
const BEARER = 'Bearer '

interface AccessOptions {
  readonly stateMachine: () => AuthorizationState & { readonly appliedIndex: number }
  readonly requests: Pick<Requests, 'confirm' | 'propose'>
  readonly hasLeader: () => boolean
  readonly clock: Clock
  /** The end of the log when the member started. */
  readonly start: LogPosition
  /** Absent for an initial member. */
  readonly isNewcomer?: () => boolean
  /** Absent where no client logs in with a password, as in a benchmark. */
  readonly logins?: LoginOptions | undefined
}

export class Access implements AuthNode {
  /** This is a field and not a getter, because every request reads it. */
  isEnabled: boolean
  readonly localTokens: LocalTokens
  readonly #options: AccessOptions
  /** The indexes of the replicated tokens that were presented since `takeUsedTokens`. */
  #usedTokens = new Set<number>()
  readonly #listeners = new Map<() => void, (() => Principal | undefined) | undefined>()
  #catchingUp = Promise.resolve(true)
  /** The catch-up that begins when the current one has finished. */
  #nextCatchUp: Promise<boolean> | undefined

  constructor(options: AccessOptions) {
    this.#options = options
    this.localTokens = new LocalTokens(options.clock, options.start)
    this.isEnabled = this.#auth.isEnabled
  }

  get revision(): number {
    return this.#auth.revision
  }

  /**
   * True while the state predates this member's addition to the cluster. Clients must not see such
   * a state, because authentication may have been off at that time.
   */
  get isNewcomer(): boolean {
    return this.#options.isNewcomer?.() === true
  }

  /** Called after an entry has been applied. */
  applied(outcome: ApplyOutcome): void {
    if (outcome.type === 'auth') this.changed()
    if (outcome.type !== 'login') return
    if (outcome.isReplicated) this.localTokens.forget(outcome.token.index)
    else this.localTokens.add(outcome, { isNewcomer: this.isNewcomer })
  }

  /** Returns the indexes of the tokens that were presented since the last call, or have a stream. */
  takeUsedTokens(): ReadonlySet<number> {
    const used = this.#usedTokens
    this.#usedTokens = new Set()
    for (const callerOf of this.#listeners.values()) {
      const index = callerOf?.()?.tokenIndex
      if (index !== undefined) used.add(index)
    }
    return used
  }

  /** Called when users or roles may have changed. */
  changed(): void {
    this.isEnabled = this.#auth.isEnabled
    for (const listener of this.#listeners.keys()) listener()
  }

  onChange(listener: () => void, callerOf?: () => Principal | undefined): () => void {
    this.#listeners.set(listener, callerOf)
    return () => this.#listeners.delete(listener)
  }

  get hasSignedTokens(): boolean {
    return this.#options.logins?.signedTokens !== undefined
  }

  /** Checks the signature of a JWT. Other credentials have none, and give undefined. */
  verify({ token }: Credentials): Verification {
    return token === undefined
      ? undefined
      : this.#options.logins?.signedTokens?.verify(withoutBearerPrefix(token))
  }

  hasUser(name: string): boolean {
    return this.#auth.users.has(name)
  }

  /** Returns the caller, or why there is none. `verified` is what `verify` gave for these credentials. */
  identify({ token, commonName }: Credentials, verified?: VerifiedToken): Principal | AuthRefusal {
    if (token === undefined) {
      return commonName === undefined ? 'userEmpty' : { user: commonName, revision: 0 }
    }
    if (verified !== undefined && this.#options.clock.wallMs() >= verified.expiresMs) {
      return 'invalidToken'
    }
    const caller = this.hasSignedTokens ? verified?.caller : this.#useSimpleToken(token)
    if (caller === undefined) return 'invalidToken'
    if (!this.#auth.isVoid(caller)) return caller
    return caller.isPinned === true ? 'oldRevision' : 'invalidToken'
  }

  confinedUser(caller: Principal | undefined): string | undefined {
    return confinedUserOf(this.#auth, caller)
  }

  refusalOf(caller: Principal | undefined, need: Need): AuthRefusal | undefined {
    return refusalOfNeed(this.#options.stateMachine(), caller, need)
  }

  errorOf(caller: Principal | undefined, need: Need): RaftbaseError | undefined {
    const refusal = this.refusalOf(caller, need)
    return refusal === undefined ? undefined : authError(refusal)
  }

  /** Throws UNAUTHENTICATED or PERMISSION_DENIED. */
  mustHave(caller: Principal | undefined, need: Need): void {
    const error = this.errorOf(caller, need)
    if (error !== undefined) throw error
  }

  /**
   * Resolves once the local state has every write that was acknowledged before the call, or after a
   * timeout. In the latter case, it rejects with NO_LEADER if the token's login is newer than the
   * local state, because such a token may be valid.
   */
  async catchUp({ token = '' }: Credentials = {}): Promise<void> {
    if (this.#options.hasLeader() && (await this.#confirm())) return
    const index = parseToken(withoutBearerPrefix(token))?.index ?? 0
    if (index <= this.#options.stateMachine().appliedIndex) return
    throw new RaftbaseError('NO_LEADER', 'this member is behind, and cannot check the token yet')
  }

  async admit(credentials: Credentials, need: Need): Promise<Principal | undefined> {
    const verified = await this.verify(credentials)
    return this.#admit(need, () => this.identify(credentials, verified), credentials)
  }

  admitByPassword(
    login: NameAndPassword,
    need: Need,
    { timeoutMs }: CallOptions,
  ): Promise<Principal | undefined> {
    let last: { readonly revision: number; readonly found: Principal | AuthRefusal } | undefined
    return this.#admit(need, async () => {
      const { revision } = this
      // A wrong password costs one hash, unless catching up has brought a change.
      if (last?.revision !== revision) {
        last = { revision, found: await this.#checkPassword(login, timeoutMs) }
      }
      return last.found
    })
  }

  /**
   * Returns a token that is valid at all members. Rejects with UNAUTHENTICATED, and as a write
   * does.
   */
  async logIn(login: NameAndPassword, options: CallOptions): Promise<string> {
    const { requests } = this.#options
    const { signedTokens, randomLetters, tokenTtlSeconds: ttlSeconds } = this.#logins
    await requests.confirm('linearizable', options)
    if (!this.isEnabled) throw authError('authNotEnabled')
    const caller = await this.#checkPassword(login, options.timeoutMs)
    if (typeof caller === 'string') throw authError(caller)
    if (this.#auth.isVoid(caller)) throw authError('oldRevision')
    if (signedTokens !== undefined) {
      const token = await signedTokens.sign({ ...caller, revision: this.revision })
      if (token !== undefined) return token
      throw authError('cannotSign')
    }
    const letters = randomLetters(TOKEN_LETTERS)
    const request = { type: 'login', digest: digestOf(letters), ttlSeconds } as const
    return `${letters}.${await requests.propose(request, { ...options, caller }, loginIndex)}`
  }

  hashPassword(password: string, { timeoutMs }: CallOptions): Promise<Uint8Array> {
    return this.#logins.passwords.hash(password, timeoutMs)
  }

  get #auth(): AuthorizationState['auth'] {
    return this.#options.stateMachine().auth
  }

  get #logins(): LoginOptions {
    const { logins } = this.#options
    invariant(logins !== undefined, 'this member was opened without passwords')
    return logins
  }

  /** All waiting requests share one read, so that unauthenticated clients cannot fill the queue. */
  #confirm(): Promise<boolean> {
    this.#nextCatchUp ??= this.#catchingUp.then(() => {
      this.#nextCatchUp = undefined
      const read = this.#options.requests.confirm('linearizable', { timeoutMs: CATCH_UP_MS })
      // Without a majority, the local state is the best that is available.
      this.#catchingUp = read.then(
        () => true,
        () => false,
      )
      return this.#catchingUp
    })
    return this.#nextCatchUp
  }

  #useSimpleToken(text: string): Principal | undefined {
    const presented = parseToken(withoutBearerPrefix(text))
    if (presented === undefined) return undefined
    const token = this.#auth.tokens.get(presented.index)
    if (token?.digest !== presented.digest) return this.localTokens.use(presented)
    this.#usedTokens.add(token.index)
    return token.caller
  }

  async #admit(
    need: Need,
    find: () => Principal | AuthRefusal | Promise<Principal | AuthRefusal>,
    credentials?: Credentials,
  ): Promise<Principal | undefined> {
    for (let hasCaughtUp = false; this.isEnabled; hasCaughtUp = true) {
      const found = await find()
      const refusal = typeof found === 'string' ? found : this.refusalOf(found, need)
      if (refusal === undefined) return found as Principal
      if (hasCaughtUp) throw authError(refusal)
      await this.catchUp(credentials)
    }
    return undefined
  }

  async #checkPassword(
    { name, password }: NameAndPassword,
    timeoutMs: number,
  ): Promise<Principal | AuthRefusal> {
    const { users, revision } = this.#auth
    const user = users.get(name)
    if (user?.hasNoPassword === true) return 'noPassword'
    const matches = await this.#logins.passwords.matches(password, user?.passwordHash, timeoutMs)
    return matches ? { user: name, revision } : 'authFailed'
  }
}

function withoutBearerPrefix(token: string): string {
  return token.startsWith(BEARER) ? token.slice(BEARER.length) : token
}
