// The interface through which front ends authenticate a request and check its permissions. Writes
// are authorized again when they are applied, and reads against the state that they read. For that,
// a front end passes the caller on in `CallOptions`.

import type { RaftbaseError } from '../../../../lib/errors.ts'
import type { Need as NeedOfState } from '../apply/state-machine.ts'
import type { Principal as PrincipalOfState } from '../auth/auth-store.ts'
import type { VerifiedToken } from '../../wire/verified-token.ts'
import type { CallOptions } from './types.ts'

export type Principal = PrincipalOfState
export type Need = NeedOfState

export const USER: Need = { type: 'user' }
export const ROOT: Need = { type: 'root' }
export const COMPACT: Need = { type: 'compact' }

/** The caller of a member's own work: probes, compactions and lease expiry. */
export const OWN_WORK: Principal = { user: '', revision: 0, isOwn: true }

/** A token takes precedence over a certificate. */
export interface Credentials {
  /** With or without `Bearer ` in front. */
  readonly token?: string | undefined
  /** The common name of a verified client certificate. */
  readonly commonName?: string | undefined
}

export interface NameAndPassword {
  readonly name: string
  readonly password: string
}

export interface AuthNode {
  /** This and `revision` come from the state that this member has applied. */
  readonly isEnabled: boolean
  readonly revision: number
  /**
   * Returns the caller, or undefined while authentication is off. It needs no majority, but catches
   * up with the leader before it rejects with UNAUTHENTICATED or PERMISSION_DENIED. If it cannot,
   * and the token is newer than its state, it rejects with NO_LEADER.
   */
  admit(credentials: Credentials, need: Need): Promise<Principal | undefined>
  /** Works like `admit` and writes nothing to the log. Also rejects with OVERLOADED and TIMEOUT. */
  admitByPassword(
    login: NameAndPassword,
    need: Need,
    options: CallOptions,
  ): Promise<Principal | undefined>
  /** Returns the caller's name if it may use only a share of the limits that clients have in common. */
  confinedUser(caller: Principal | undefined): string | undefined
  /** Returns why the local state denies the caller, or undefined if the caller is allowed. */
  errorOf(caller: Principal | undefined, need: Need): RaftbaseError | undefined
  /**
   * Calls `listener` after each change of users, roles or `isEnabled`, before watchers are notified
   * of any later write. Returns a function that unsubscribes. The listener must not throw.
   * Until then, the token of the caller that `callerOf` returns counts as used.
   */
  onChange(listener: () => void, callerOf?: () => Principal | undefined): () => void
}

/**
 * Password hashing is slow on purpose, so it never runs on the event loop. Both methods reject with
 * OVERLOADED, TIMEOUT and SHUTTING_DOWN.
 */
export interface Passwords {
  hash(password: string, timeoutMs: number): Promise<Uint8Array>
  /** Without a hash, the result is false and takes just as long to compute. */
  matches(password: string, hash: Uint8Array | undefined, timeoutMs: number): Promise<boolean>
}

/** Tokens that any member can check by their signature. */
export interface SignedTokens {
  /** Resolves with undefined if this member has no private key. */
  sign(caller: Principal): Promise<string | undefined>
  /** Returns undefined for a forged or malformed token. May reject with OVERLOADED. */
  verify(token: string): Verification
}

/** A cached result comes at once, so that only the first call with a token waits. */
export type Verification = VerifiedToken | undefined | Promise<VerifiedToken | undefined>

export interface LoginOptions {
  readonly passwords: Passwords
  /** Without it, logins issue simple tokens, which reach the members through the log. */
  readonly signedTokens: SignedTokens | undefined
  /** How long a simple token lasts without being used. */
  readonly tokenTtlSeconds: number
  /** Returns cryptographically random letters. */
  readonly randomLetters: (count: number) => string
}
