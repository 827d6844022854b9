// The page's requests to the member that served it. Every address is relative, so that a proxy may put a prefix before it. A
// password is kept here, in memory, and nowhere else. Every write names the value that it replaces.

import type { KeyList, Problem, KeyHistory, Usage } from '../../../wire/rest-contract.ts'
import type { ConsoleState } from '../state.ts'
import { type Bytes, bytesOf, encodeText, percentEncode } from '../../display/bytes.ts'
import { sentence } from '../../display/format.ts'

export const PAGE_KEYS = 50
const PAGE_VERSIONS = 10
const STATE_TIMEOUT_MS = 4000
/** This exceeds the member's own deadline, with time for a large value on a slow connection. */
const KEY_TIMEOUT_MS = 30_000

export interface Login {
  readonly user: string
  readonly password: string
}

export interface Entry {
  readonly key: Bytes
  readonly value: Bytes
}

export interface StoredValue {
  readonly value: Bytes
  readonly etag: string
  readonly version: number
  readonly createRevision: number
  readonly modRevision: number
  readonly hasLease: boolean
  /** The key's deadline in RFC 3339, or undefined without one. */
  readonly expiresAt: string | undefined
}

/** A failed request. Its message is a sentence that can be displayed. */
export class Failure extends Error {
  /** A code from docs/errors.md, or undefined if the member did not respond. */
  readonly code: string | undefined
  /** True if a write may have been applied despite the error. */
  readonly isOutcomeUnknown: boolean

  constructor(problem: Problem | undefined, options?: ErrorOptions) {
    const limit = problem?.limitBytes === undefined ? '' : ` (${problem.limitBytes} bytes)`
    const accepted = problem?.accepted === undefined ? '' : `; accepted: ${problem.accepted}`
    super(
      sentence(`${problem?.detail ?? 'the member does not answer'}${limit}${accepted}`),
      options,
    )
    this.code = problem?.code
    this.isOutcomeUnknown = problem === undefined || problem.outcome === 'unknown'
  }
}

/** Any other error is a bug in the page, and is rethrown. */
export function asFailure(error: unknown): Failure {
  if (error instanceof Failure) return error
  throw error
}

/** Browsers resolve the keys `.` and `..` as path segments, however they are encoded. */
export function isAddressable(key: Bytes): boolean {
  return key.length > 2 || key.some((byte) => byte !== 0x2e)
}

/** Every method rejects with a Failure. */
export class Api {
  login: Login | undefined
  /** True if reads are serializable, because the member cannot reach a quorum. */
  readsLocally = false

  async state(): Promise<ConsoleState> {
    const { body } = await this.#send('state', { signal: AbortSignal.timeout(STATE_TIMEOUT_MS) })
    return parse(body) as ConsoleState
  }

  async list(prefix: Bytes, after: string | undefined, limit = PAGE_KEYS) {
    const from = after === undefined ? '' : `&after=${after}`
    const query = `prefix=${percentEncode(prefix)}&limit=${limit}${from}&${this.#consistency}`
    const { keys, next } = parse((await this.#send(`../v1/kv?${query}`)).body) as KeyList
    const entries = keys.map(
      (entry): Entry => ({
        key: bytesOf(entry.key, entry.keyBase64),
        value: bytesOf(entry.value, entry.valueBase64),
      }),
    )
    return { entries, next }
  }

  /** Returns undefined if the key does not exist. */
  async get(key: Bytes): Promise<StoredValue | undefined> {
    try {
      const { body, headers } = await this.#send(`${pathOf(key)}?${this.#consistency}`)
      return {
        value: body,
        // A proxy that compresses makes the tag a weak one.
        etag: (headers.get('etag') ?? '').replace(/^W\//, ''),
        version: Number(headers.get('raftbase-version')),
        createRevision: Number(headers.get('raftbase-create-revision')),
        modRevision: Number(headers.get('raftbase-mod-revision')),
        hasLease: headers.has('raftbase-lease'),
        expiresAt: headers.get('raftbase-expires-at') ?? undefined,
      }
    } catch (error) {
      if (asFailure(error).code === 'NOT_FOUND') return undefined
      throw error
    }
  }

  /** Returns a page of versions, from `revision` or from the newest backwards. */
  async history(key: Bytes, revision: number | undefined): Promise<KeyHistory> {
    const from = revision === undefined ? '' : `&revision=${revision}`
    const query = `limit=${PAGE_VERSIONS}${from}&${this.#consistency}`
    const { body } = await this.#send(`../v1/history/${percentEncode(key)}?${query}`)
    return parse(body) as KeyHistory
  }

  async usage(prefix: Bytes): Promise<Usage> {
    const encoded = encodeURIComponent(btoa(String.fromCharCode(...prefix)))
    const { body } = await this.#send(`../v1/usage?prefixBase64=${encoded}&timeout=25s`)
    return parse(body) as Usage
  }

  /**
   * Fails with CONDITION_FAILED unless the key still matches `seen`. If `seen` is undefined, the
   * key must not exist.
   */
  async put({ key, value }: Entry, seen: StoredValue | undefined): Promise<void> {
    const headers = seen === undefined ? { 'if-none-match': '*' } : { 'if-match': seen.etag }
    await this.#send(pathOf(key), { method: 'PUT', body: value }, headers)
  }

  /** Fails with CONDITION_FAILED unless the key still matches `seen`. */
  async delete(key: Bytes, seen: StoredValue): Promise<void> {
    await this.#send(pathOf(key), { method: 'DELETE' }, { 'if-match': seen.etag })
  }

  get #consistency(): string {
    return `consistency=${this.readsLocally ? 'serializable' : 'linearizable'}`
  }

  async #send(url: string, request: RequestInit = {}, conditions: Record<string, string> = {}) {
    const headers = new Headers({ ...conditions, 'x-requested-with': 'raftbase-console' })
    if (this.login !== undefined) {
      const bytes = encodeText(`${this.login.user}:${this.login.password}`)
      headers.set('authorization', `Basic ${btoa(String.fromCharCode(...bytes))}`)
    }
    let response: Response
    let body: Bytes
    try {
      const signal = AbortSignal.timeout(KEY_TIMEOUT_MS)
      response = await fetch(url, { signal, ...request, headers, redirect: 'error' })
      body = new Uint8Array(await response.arrayBuffer())
    } catch (cause) {
      throw new Failure(undefined, { cause })
    }
    if (response.ok) return { body, headers: response.headers }
    const isProblem = response.headers.get('content-type') === 'application/problem+json'
    throw new Failure(isProblem ? (parse(body) as Problem) : undefined)
  }
}

function pathOf(key: Bytes): string {
  return `../v1/kv/${percentEncode(key)}`
}

/** A proxy may respond in place of the member, with a page of its own. */
function parse(body: Bytes): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(body))
  } catch (cause) {
    throw new Failure(undefined, { cause })
  }
}
