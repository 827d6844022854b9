// What front ends ask about users: who makes a request, and whether they may. Writes are judged again when they are applied,
// and reads by the state that they read; for that a front end passes the caller on in `CallOptions`.

import type { RaftbaseError } from '../../../lib/errors.ts'
import type { Need as NeedOfState } from '../apply/state-machine.ts'
import type { Caller as CallerOfState } from '../auth/auth-store.ts'
import type { CallOptions } from './types.ts'

export type Caller = CallerOfState
export type Need = NeedOfState

export const USER: Need = { type: 'user' }
export const ROOT: Need = { type: 'root' }

/** The caller of what a member does by itself: probes, compactions, the end of leases. */
export const OWN_WORK: Caller = { user: '', revision: 0, isOwn: true }

/** A token wins over a certificate. */
export interface Credentials {
  /** With or without `Bearer ` in front. */
  readonly token?: string | undefined
  /** Of a certificate that was verified. */
  readonly commonName?: string | undefined
}

export interface NameAndPassword {
  readonly name: string
  readonly password: string
}

export interface AuthNode {
  /** By the state that is applied here, as is `revision`. */
  readonly isEnabled: boolean
  readonly revision: number
  /**
   * The caller, or undefined while authentication is off. Needs no majority, but catches up with the leader before it rejects
   * with UNAUTHENTICATED or PERMISSION_DENIED.
   */
  admit(credentials: Credentials, need: Need): Promise<Caller | undefined>
  /** As `admit`; writes nothing to the log. Also rejects with OVERLOADED and TIMEOUT. */
  admitByPassword(
    login: NameAndPassword,
    need: Need,
    options: CallOptions,
  ): Promise<Caller | undefined>
  /** Returns the caller's name if it may use only a share of the limits that clients have in common. */
  confinedUser(caller: Caller | undefined): string | undefined
  /** Why the caller may not, by the state here; undefined if it may. */
  errorOf(caller: Caller | undefined, need: Need): RaftbaseError | undefined
  /**
   * Calls `listener` after each change of users, roles or `isEnabled`, before watchers hear of any later write, until the
   * function it returns is called. The listener must not throw.
   */
  onChange(listener: () => void): () => void
}

/** Slow on purpose, and so never on the event loop. Both reject with OVERLOADED, TIMEOUT and SHUTTING_DOWN. */
export interface Passwords {
  hash(password: string, timeoutMs: number): Promise<Uint8Array>
  /** Without a hash the answer is no, and takes as long. */
  matches(password: string, hash: Uint8Array | undefined, timeoutMs: number): Promise<boolean>
}

/** Tokens that any member can check by their signature. */
export interface SignedTokens {
  /** Undefined if this member has no private key. */
  sign(caller: Caller): Promise<string | undefined>
  /** Gives undefined for a forged or malformed token. May reject with OVERLOADED. */
  verify(token: string): Verification
}

/** The claims of a token whose signature is good. Each use must still check the expiry. */
export interface VerifiedToken {
  readonly caller: Caller
  readonly expiresMs: number
}

/** A cached result comes at once, so that only the first call with a token waits. */
export type Verification = VerifiedToken | undefined | Promise<VerifiedToken | undefined>

export interface LoginOptions {
  readonly passwords: Passwords
  /** Undefined: tokens are simple ones, which members learn of through the log. */
  readonly signedTokens: SignedTokens | undefined
  /** How long a simple token lasts without being used. */
  readonly tokenTtlSeconds: number
  /** Letters that nobody can guess. */
  readonly randomLetters: (count: number) => string
}
