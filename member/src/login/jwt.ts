// JSON Web Tokens (RFC 7519) with etcd's claims: `username`, `revision` and `exp`. A member knows one method and one key, and a
// token that names another method is refused.

import { Buffer } from 'node:buffer'
import { constants, createHmac, type KeyObject, sign, timingSafeEqual, verify } from 'node:crypto'
import type { Clock } from '../../../lib/clock.ts'
import type { Caller, SignedTokens } from '../node/auth-node.ts'
import type { JwtConfig } from '../config/auth-config.ts'

/** Tokens whose signature is not checked again; the oldest is forgotten first. */
const VERIFIED_MAX = 10_000
const TOKEN = /^([\w-]{1,512})\.([\w-]{1,4096})\.([\w-]{1,2048})$/

interface Claims {
  readonly caller: Caller
  /** In seconds since the Unix epoch. */
  readonly notBefore: number
  readonly expires: number
}

interface JwtOptions extends Pick<JwtConfig, 'method' | 'ttlMs'> {
  /** A public key only verifies. */
  readonly key: KeyObject
  readonly clock: Pick<Clock, 'wallMs'>
}

export class Jwt implements SignedTokens {
  readonly #options: JwtOptions
  readonly #verified = new Map<string, Claims>()
  /** The tokens that expire in one second, by their claims: a storm of logins signs once a second for each user. */
  #signed = { expires: 0, tokens: new Map<string, string>() }

  constructor(options: JwtOptions) {
    this.#options = options
  }

  sign({ user: username, revision }: Caller): string | undefined {
    const { method, key, ttlMs, clock } = this.#options
    if (key.type === 'public') return undefined
    const exp = Math.floor((clock.wallMs() + ttlMs) / 1000)
    if (this.#signed.expires !== exp) this.#signed = { expires: exp, tokens: new Map() }
    const text = `${encoded({ alg: method, typ: 'JWT' })}.${encoded({ exp, revision, username })}`
    const token =
      this.#signed.tokens.get(text) ?? `${text}.${this.#signature(text).toString('base64url')}`
    this.#signed.tokens.set(text, token)
    return token
  }

  verify(token: string): Caller | undefined {
    const claims = this.#verified.get(token) ?? this.#verifyAnew(token)
    const now = this.#options.clock.wallMs() / 1000
    if (claims === undefined || now < claims.notBefore || now >= claims.expires) return undefined
    return claims.caller
  }

  #verifyAnew(token: string): Claims | undefined {
    const [, header, payload, signature] = TOKEN.exec(token) ?? []
    if (header === undefined || payload === undefined || signature === undefined) return undefined
    if (decoded(header)['alg'] !== this.#options.method) return undefined
    if (!this.#isSigned(`${header}.${payload}`, Buffer.from(signature, 'base64url'))) {
      return undefined
    }
    const claims = claimsOf(decoded(payload))
    if (claims === undefined) return undefined
    if (this.#verified.size >= VERIFIED_MAX) {
      this.#verified.delete(this.#verified.keys().next().value!)
    }
    this.#verified.set(token, claims)
    return claims
  }

  #signature(text: string): Buffer {
    const { key } = this.#options
    if (key.type === 'secret') return createHmac(this.#digest!, key).update(text).digest()
    return sign(this.#digest, Buffer.from(text), this.#keyInput(constants.RSA_PSS_SALTLEN_DIGEST))
  }

  #isSigned(text: string, signature: Buffer): boolean {
    if (this.#options.key.type !== 'secret') {
      const key = this.#keyInput(constants.RSA_PSS_SALTLEN_AUTO)
      return verify(this.#digest, Buffer.from(text), key, signature)
    }
    const right = this.#signature(text)
    return right.length === signature.length && timingSafeEqual(right, signature)
  }

  /** Ed25519 has its own. */
  get #digest(): string | undefined {
    const { method } = this.#options
    return method === 'EdDSA' ? undefined : `sha${method.slice(2)}`
  }

  #keyInput(saltLength: number) {
    const { method, key } = this.#options
    if (method.startsWith('PS'))
      return { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength }
    return { key, dsaEncoding: 'ieee-p1363' } as const
  }
}

function claimsOf(payload: Readonly<Record<string, unknown>>): Claims | undefined {
  const { username: user, revision, nbf: notBefore = 0, exp: expires = Infinity } = payload
  if (typeof user !== 'string' || user === '') return undefined
  if (typeof revision !== 'number' || !Number.isSafeInteger(revision) || revision < 1) {
    return undefined
  }
  if (typeof notBefore !== 'number' || typeof expires !== 'number') return undefined
  return { caller: { user, revision, isPinned: true }, notBefore, expires }
}

function encoded(fields: object): string {
  return Buffer.from(JSON.stringify(fields)).toString('base64url')
}

function decoded(part: string): Readonly<Record<string, unknown>> {
  try {
    return { ...(JSON.parse(Buffer.from(part, 'base64url').toString()) as object) }
  } catch {
    // What is no JSON has no fields, and is refused for the lack of them.
    return {}
  }
}
