// A channel that makes its calls as a user. It logs in before the first call, and again when a
// member no longer accepts its token. A member checks the token before it does anything, so the
// refusal is reported as "not applied" and the RPC client retries.

import { CODES, status, type Status } from '../net/grpc/status.ts'
import { decodeAuthenticateResponse, encodeAuthenticateRequest } from '../wire/auth.gen.ts'
import { type EtcdReason, reasonOf } from './etcd-messages.ts'
import type { ClientDependencies } from './rpc-client.ts'
import type {
  CallOptions,
  Channel,
  StreamingCall,
  Listener,
  Reply,
  SendOptions,
} from './channel.ts'
import { errorOf, mayHaveHappened } from './failures.ts'
import { runningTimes, type Times } from './running-time.ts'

const AUTHENTICATE_PATH = '/etcdserverpb.Auth/Authenticate'
/** The timeout of one login attempt, which all waiting calls share. */
const LOGIN_MS = 10_000
/**
 * This token is sent while authentication is off, when tokens are ignored. Once authentication is
 * on, it is refused and the client logs in. Without any token, calls would be made as the user of
 * the client's certificate.
 */
const PLACEHOLDER_TOKEN = 'none'
/** The etcd errors that a new token resolves. */
const TOKEN_REFUSALS: ReadonlySet<EtcdReason> = new Set([
  'invalidToken',
  'oldAuthRevision',
  'userEmpty',
])
const TOKEN_REFUSED = undone('the member did not accept the token of the last login')
const LOGIN_LATE = undone('no answer to the login came in time')

export interface Account {
  readonly name: string
  readonly password: string
}

export function withLogin(
  channel: Channel,
  account: Account | undefined,
  dependencies: ClientDependencies,
): Channel {
  return account === undefined ? channel : new LoginChannel(channel, account, dependencies)
}

/** A token, or else the reply for the call that needed one. */
type Login = string | Reply

class LoginChannel implements Channel {
  readonly #channel: Channel
  readonly #account: Account
  readonly #running: Times
  #token: string | undefined
  /** The calls that wait for a login. It is undefined while no login is in progress. */
  #waiting: Set<(login: Login) => void> | undefined

  constructor(channel: Channel, account: Account, dependencies: ClientDependencies) {
    this.#channel = channel
    this.#account = account
    this.#running = runningTimes(dependencies)
  }

  get isClosed(): boolean {
    return this.#channel.isClosed
  }

  get failure(): Error | undefined {
    return this.#channel.failure
  }

  get connectionId(): number | undefined {
    return this.#channel.connectionId
  }

  get isLeaderless(): boolean | undefined {
    return this.#channel.isLeaderless
  }

  async call(path: string, request: Uint8Array, options: SendOptions): Promise<Reply> {
    const { clock } = this.#running
    const begunMs = clock.monotonicMs()
    const token = this.#token ?? (await this.#waitForLogin(options))
    if (typeof token !== 'string') return { ...token, isDirect: true }
    const { timeoutMs, signal } = options
    if (signal?.aborted === true) return { status: LOGIN_LATE, isDirect: true }
    const waitedMs = clock.monotonicMs() - begunMs
    const leftMs = timeoutMs === undefined ? undefined : Math.max(1, timeoutMs - waitedMs)
    const reply = await this.#channel.call(path, request, { ...options, timeoutMs: leftMs, token })
    return this.#maybeForget(token, reply.status.message) ? { status: TOKEN_REFUSED } : reply
  }

  listen(path: string, request: Uint8Array, listener: Listener): StreamingCall {
    const cancelled = new AbortController()
    let begun: { readonly call: StreamingCall; readonly token: string } | undefined
    const begin = (token: Login): void => {
      if (cancelled.signal.aborted) return
      if (typeof token !== 'string') return listener.ended(token.status)
      const wrapped: Listener = {
        opened: listener.opened,
        isResumable: listener.isResumable,
        isLocal: listener.isLocal,
        message: (bytes) => listener.message(bytes),
        ended: (ending) => {
          listener.ended(this.#maybeForget(token, ending.message) ? TOKEN_REFUSED : ending)
        },
      }
      begun = { call: this.#channel.listen(path, request, wrapped, token), token }
    }
    if (this.#token !== undefined) begin(this.#token)
    else void this.#waitForLogin({ signal: cancelled.signal }).then(begin)
    return {
      // No message arrives before the call has begun, so there is no earlier pause to remember.
      flow: (isWanted) => begun?.call.flow(isWanted),
      cancel: () => {
        cancelled.abort()
        begun?.call.cancel()
      },
      maybeRenewToken: (refusal) => {
        if (begun === undefined) return false
        // etcd 3.4 reports a watch call's expired token as a missing permission.
        const isOld = begun.token !== this.#token && reasonOf(refusal) === 'permissionDenied'
        return isOld || this.#maybeForget(begun.token, refusal)
      },
    }
  }

  close(): void {
    this.#channel.close()
  }

  /** Returns true if the token was refused. Calls that were refused together cause one login. */
  #maybeForget(token: string, refusal: string): boolean {
    if (!TOKEN_REFUSALS.has(reasonOf(refusal))) return false
    if (this.#token === token) this.#token = undefined
    return true
  }

  /** If this call gives up, the login continues for the other calls. */
  #waitForLogin({ timeoutMs, signal }: CallOptions): Promise<Login> {
    const waiting = this.#waiting ?? this.#beginLogin()
    return new Promise((resolve) => {
      const finish = (login: Login): void => {
        limit?.cancel()
        signal?.removeEventListener('abort', giveUp)
        waiting.delete(finish)
        resolve(login)
      }
      const giveUp = (): void => finish({ status: LOGIN_LATE })
      const { timers } = this.#running
      const limit = timeoutMs === undefined ? undefined : timers.after(timeoutMs, giveUp)
      signal?.addEventListener('abort', giveUp, { once: true })
      waiting.add(finish)
    })
  }

  #beginLogin(): Set<(login: Login) => void> {
    const waiting = new Set<(login: Login) => void>()
    this.#waiting = waiting
    void this.#logIn(waiting)
    return waiting
  }

  /** Never rejects. */
  async #logIn(waiting: ReadonlySet<(login: Login) => void>): Promise<void> {
    const request = encodeAuthenticateRequest(this.#account)
    const options = { timeoutMs: LOGIN_MS, isRepeatable: true }
    const reply = await this.#channel.call(AUTHENTICATE_PATH, request, options)
    const login = loginOf(reply)
    if (typeof login === 'string') this.#token = login
    this.#waiting = undefined
    for (const finish of waiting) finish(login)
  }
}

/** However a login failed, the call that waited for it was not sent. */
function loginOf(reply: Reply): Login {
  const { code, message } = reply.status
  if (code === CODES.ok) return tokenIn(reply.message ?? new Uint8Array(0))
  const isOff = code === CODES.unimplemented || reasonOf(message) === 'authNotEnabled'
  if (isOff) return PLACEHOLDER_TOKEN
  if (mayHaveHappened(errorOf(reply))) return { status: undone(`the login failed: ${message}`) }
  return { status: reply.status, isUnsent: reply.isUnsent === true }
}

function tokenIn(response: Uint8Array): Login {
  try {
    const { token } = decodeAuthenticateResponse(response)
    if (/^[!-~]+$/.test(token)) return token
  } catch {
    // The error below also covers a malformed response.
  }
  return { status: undone('the login response has no token') }
}

function undone(message: string): Status {
  return { ...status('unavailable', message), isUndone: true }
}
