// A channel that makes its calls as a user whose name or password may be replaced. A new password
// and the cluster's record of it never change at the same moment, so this channel keeps the old
// account until the new one works, and reports a wrong password as a reason to retry.

import { CODES, status, type Status } from '../net/grpc/status.ts'
import { reasonOf } from './etcd-messages.ts'
import type { ClientDependencies } from './rpc-client.ts'
import type { Channel, Listener, Reply, SendOptions, StreamingCall } from './channel.ts'
import { type Account, withLogin } from './login.ts'
import { MEMBER_LIST } from './methods.ts'

/** A member needs much CPU time to check a password, so a wrong one is tried only this often. */
const RETRY_MS = 2000
const REFUSED = undone('the user or the password is wrong')
const REPLACED = undone('the client has logged in with new credentials')

interface Session {
  readonly account: Account
  readonly channel: Channel
  /** The password counts as wrong until this time of the monotonic clock. */
  refusedUntilMs: number
}

export class RotatingLogin implements Channel {
  readonly #channel: Channel
  readonly #dependencies: ClientDependencies
  /** Each function ends one open stream, whose owner then opens it again. */
  readonly #streams = new Set<() => void>()
  #session: Session
  #offered: Session | undefined

  constructor(channel: Channel, account: Account, dependencies: ClientDependencies) {
    this.#channel = channel
    this.#dependencies = dependencies
    this.#session = this.#newSession(account)
  }

  /** The account with which new calls are made. */
  get account(): Account {
    return this.#session.account
  }

  get isClosed(): boolean {
    return this.#channel.isClosed
  }

  get connectionId(): number | undefined {
    return this.#channel.connectionId
  }

  get isLeaderless(): boolean | undefined {
    return this.#channel.isLeaderless
  }

  /** Switches to `account` as soon as the cluster accepts it. A later offer replaces this one. */
  offer(account: Account): void {
    this.#offered = this.#newSession(account)
    void this.#try(this.#offered)
  }

  async call(path: string, request: Uint8Array, options: SendOptions): Promise<Reply> {
    const session = this.#session
    if (this.#isRefused(session)) return { status: REFUSED, isDirect: true }
    const reply = await session.channel.call(path, request, options)
    return this.#noteRefusal(session, reply.status) ? { status: REFUSED } : reply
  }

  listen(path: string, request: Uint8Array, listener: Listener): StreamingCall {
    const session = this.#session
    const end = (ending: Status): void => {
      if (this.#streams.delete(interrupt)) listener.ended(ending)
    }
    const interrupt = (): void => {
      call?.cancel()
      end(REPLACED)
    }
    this.#streams.add(interrupt)
    const call = this.#isRefused(session)
      ? undefined
      : session.channel.listen(path, request, {
          opened: listener.opened,
          isResumable: listener.isResumable,
          isLocal: listener.isLocal,
          message: (bytes) => {
            if (this.#streams.has(interrupt)) listener.message(bytes)
          },
          ended: (ending) => end(this.#noteRefusal(session, ending) ? REFUSED : ending),
        })
    if (call === undefined) queueMicrotask(() => end(REFUSED))
    return {
      flow: (isWanted) => call?.flow(isWanted),
      cancel: () => {
        this.#streams.delete(interrupt)
        call?.cancel()
      },
      maybeRenewToken: (refusal) => call?.maybeRenewToken?.(refusal) === true,
    }
  }

  close(): void {
    this.#channel.close()
  }

  #newSession(account: Account): Session {
    const channel = withLogin(this.#channel, account, this.#dependencies)
    return { account, channel, refusedUntilMs: -Infinity }
  }

  /** Never rejects. */
  async #try(offered: Session): Promise<void> {
    if (this.#offered !== offered || this.isClosed) return
    const request = MEMBER_LIST.encode({ linearizable: false })
    const reply = await offered.channel.call(MEMBER_LIST.path, request, { timeoutMs: RETRY_MS })
    if (this.#offered !== offered || this.isClosed) return
    if (reply.status.code !== CODES.ok) {
      this.#dependencies.timers.after(RETRY_MS, () => void this.#try(offered))
      return
    }
    this.#session = offered
    // A stream of the old user would fail permanently when that user is deleted.
    for (const interrupt of Array.from(this.#streams)) interrupt()
  }

  #isRefused({ refusedUntilMs }: Session): boolean {
    return !this.isClosed && this.#dependencies.clock.monotonicMs() < refusedUntilMs
  }

  #noteRefusal(session: Session, { message }: Status): boolean {
    if (reasonOf(message) !== 'wrongPassword') return false
    session.refusedUntilMs = this.#dependencies.clock.monotonicMs() + RETRY_MS
    return true
  }
}

function undone(message: string): Status {
  return { ...status('unavailable', message), isUndone: true }
}
