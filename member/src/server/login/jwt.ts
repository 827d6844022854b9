// JSON Web Tokens with etcd's claims: `username`, `revision` and `exp`. jose signs and verifies
// them with the one configured algorithm; this file caches the results and bounds the work.

import { createPublicKey, type KeyObject } from 'node:crypto'
import { errors, type JWTPayload, jwtVerify, SignJWT } from 'jose'
import type { Clock } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import type { JwtConfig } from '../../config/auth-config.ts'
import type { Principal, SignedTokens, Verification } from '../../store/node/auth-node.ts'
import type { VerifiedToken } from '../../wire/verified-token.ts'

/** The oldest cached token is evicted first. */
const VERIFIED_MAX = 10_000
const PENDING_MAX = 1000
/** No port takes longer headers. */
const TOKEN_LENGTH_MAX = 32 * 1024
/** This bounds the total length of the cached tokens, and that of the pending ones. */
const TOTAL_LENGTH_MAX = 8 * 1024 * 1024

interface JwtOptions extends Pick<JwtConfig, 'method' | 'ttlMs'> {
  /** A public key only verifies. */
  readonly key: KeyObject
  readonly clock: Pick<Clock, 'wallMs'>
}

export class Jwt implements SignedTokens {
  readonly #options: JwtOptions
  readonly #verifyingKey: KeyObject
  readonly #verified = new Map<string, VerifiedToken>()
  readonly #pending = new Map<string, Promise<VerifiedToken | undefined>>()
  #verifiedLength = 0
  #pendingLength = 0
  /** Verifications run one at a time, because they share libuv's threads with the log's fsync. */
  #queue: Promise<unknown> = Promise.resolve()
  /** A storm of logins signs once a second for each user. */
  #signed = { exp: 0, tokens: new Map<string, Promise<string>>() }

  constructor(options: JwtOptions) {
    this.#options = options
    this.#verifyingKey = options.key.type === 'private' ? createPublicKey(options.key) : options.key
  }

  async sign({ user: username, revision }: Principal): Promise<string | undefined> {
    const { method: alg, key, ttlMs, clock } = this.#options
    if (key.type === 'public') return undefined
    const exp = Math.floor((clock.wallMs() + ttlMs) / 1000)
    if (this.#signed.exp !== exp) this.#signed = { exp, tokens: new Map() }
    const subject = `${revision} ${username}`
    const token =
      this.#signed.tokens.get(subject) ??
      new SignJWT({ exp, revision, username }).setProtectedHeader({ alg, typ: 'JWT' }).sign(key)
    this.#signed.tokens.set(subject, token)
    return token
  }

  verify(token: string): Verification {
    if (token.length > TOKEN_LENGTH_MAX) return undefined
    const known = this.#verified.get(token) ?? this.#pending.get(token)
    if (known !== undefined) return known
    if (this.#pending.size >= PENDING_MAX || this.#pendingLength >= TOTAL_LENGTH_MAX) {
      return Promise.reject(new RaftbaseError('OVERLOADED', 'too many tokens wait to be verified'))
    }
    const run = () =>
      this.#verify(token).finally(() => {
        this.#pending.delete(token)
        this.#pendingLength -= token.length
      })
    this.#pendingLength += token.length
    const verification = this.#queue.then(run, run)
    this.#queue = verification
    this.#pending.set(token, verification)
    return verification
  }

  async #verify(token: string): Promise<VerifiedToken | undefined> {
    const { username: user, revision, exp = Infinity } = await this.#claimsOf(token)
    if (typeof user !== 'string' || user === '' || typeof revision !== 'number') return undefined
    if (!Number.isSafeInteger(revision) || revision < 1) return undefined
    const verified = { caller: { user, revision, isPinned: true }, expiresMs: exp * 1000 }
    this.#verifiedLength += token.length
    for (const oldest of this.#verified.keys()) {
      if (this.#verified.size < VERIFIED_MAX && this.#verifiedLength <= TOTAL_LENGTH_MAX) break
      this.#verified.delete(oldest)
      this.#verifiedLength -= oldest.length
    }
    this.#verified.set(token, verified)
    return verified
  }

  /** A token that jose refuses has no claims. */
  async #claimsOf(token: string): Promise<JWTPayload> {
    const { method, clock } = this.#options
    const options = { algorithms: [method], currentDate: new Date(clock.wallMs()) }
    try {
      return (await jwtVerify(token, this.#verifyingKey, options)).payload
    } catch (error) {
      if (error instanceof errors.JOSEError) return {}
      throw error
    }
  }
}
