// Hashes and checks passwords with bcrypt in one thread, which runs only while there is work (X11).
// Its queues are bounded, and new hashes go first, so that a flood of logins does not block
// password changes. A correct password is cached under a keyed digest, because REST clients send
// theirs with every request.

import { Buffer } from 'node:buffer'
import { createHmac } from 'node:crypto'
import type { Worker } from 'node:worker_threads'
import type { TimerHandle, Timers } from '../../../../lib/clock.ts'
import { RaftbaseError } from '../../../../lib/errors.ts'
import { randomId } from '../../../../lib/prng.ts'
import type { Passwords } from '../../store/node/auth-node.ts'
import { startThread } from '../start-thread.ts'
import type { PasswordJob } from './password-thread.ts'

/** The most checks that may be queued. The same number of new hashes may be queued as well. */
export const WAITING_MAX = 128
const REMEMBERED_MAX = 10_000
/**
 * The thread is terminated after this long without work, or on a single job, because a stored hash
 * may specify any cost.
 */
export const THREAD_TIMEOUT_MS = 30_000
/** bcrypt reads 72 bytes, and no character is shorter than one. */
const CHARACTERS_MAX = 128
const BCRYPT_HASH = /^\$2[aby]\$(?:0[4-9]|[12]\d|3[01])\$[./A-Za-z0-9]{53}$/

interface Waiting {
  readonly job: PasswordJob
  resolve(result: string | boolean): void
  reject(error: Error): void
}

export class BcryptPasswords implements Passwords {
  readonly #cost: number
  readonly #timers: Timers
  readonly #secret = randomId() + randomId()
  /**
   * The checks that are in progress or have succeeded, by the digest of hash and password. The
   * oldest comes first.
   */
  readonly #checks = new Map<string, Promise<boolean>>()
  readonly #queues = { hashes: new Set<Waiting>(), checks: new Set<Waiting>() }
  #running: Waiting | undefined
  #worker: Worker | undefined
  #threadTimer: TimerHandle | undefined
  #isClosed = false

  constructor({ cost, timers }: { readonly cost: number; readonly timers: Timers }) {
    this.#cost = cost
    this.#timers = timers
  }

  async hash(password: string, timeoutMs: number): Promise<Uint8Array> {
    const job = { password, cost: this.#cost }
    return Buffer.from(String(await this.#enter(this.#queues.hashes, job, timeoutMs)))
  }

  matches(typed: string, stored: Uint8Array | undefined, timeoutMs: number): Promise<boolean> {
    const password = typed.slice(0, CHARACTERS_MAX)
    const given = Buffer.from(stored ?? []).toString('latin1')
    const isHash = BCRYPT_HASH.test(given)
    const hash = isHash ? given : `$2a$${String(this.#cost).padStart(2, '0')}$${'.'.repeat(53)}`
    const key = createHmac('sha256', this.#secret).update(hash).update(password).digest('base64')
    const known = this.#checks.get(key)
    if (known !== undefined) return known
    const check = this.#check(key, { password, hash }, timeoutMs).then((is) => is && isHash)
    this.#checks.set(key, check)
    return check
  }

  /** Rejects all waiting jobs with SHUTTING_DOWN. */
  async close(): Promise<void> {
    this.#isClosed = true
    const { hashes, checks } = this.#queues
    for (const waiting of [...hashes, ...checks]) waiting.reject(stopping())
    await this.#endThread(stopping())
  }

  async #check(key: string, job: PasswordJob, timeoutMs: number): Promise<boolean> {
    let isRight = false
    try {
      isRight = (await this.#enter(this.#queues.checks, job, timeoutMs)) === true
      return isRight
    } finally {
      if (!isRight) this.#checks.delete(key)
      else if (this.#checks.size > REMEMBERED_MAX) {
        this.#checks.delete(this.#checks.keys().next().value!)
      }
    }
  }

  async #enter(
    queue: Set<Waiting>,
    job: PasswordJob,
    timeoutMs: number,
  ): Promise<string | boolean> {
    if (this.#isClosed) throw stopping()
    if (queue.size >= WAITING_MAX) {
      throw new RaftbaseError('OVERLOADED', 'too many passwords wait to be checked')
    }
    const { promise, resolve, reject } = Promise.withResolvers<string | boolean>()
    const waiting = { job, resolve, reject }
    const deadline = this.#timers.after(timeoutMs, () => reject(tooSlow()))
    queue.add(waiting)
    try {
      if (this.#running === undefined) this.#next()
      return await promise
    } finally {
      deadline.cancel()
      queue.delete(waiting)
    }
  }

  #next(): void {
    const { hashes, checks } = this.#queues
    const queue = hashes.size > 0 ? hashes : checks
    const [waiting] = queue
    this.#threadTimer?.cancel()
    if (waiting !== undefined) {
      queue.delete(waiting)
      this.#worker ??= this.#startThread()
      // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread has no origin
      this.#worker.postMessage(waiting.job)
    }
    this.#running = waiting
    if (this.#worker === undefined) return
    this.#threadTimer = this.#timers.after(THREAD_TIMEOUT_MS, () => void this.#endThread(tooSlow()))
  }

  #startThread(): Worker {
    const worker = startThread('raftbase-passwords', { name: 'raftbase passwords' })
    worker.on('message', (result: string | boolean | object) => {
      // An object comes from `node --watch`. Taking it would give each job its predecessor's
      // result.
      if (this.#worker !== worker || typeof result === 'object') return
      this.#running?.resolve(result)
      this.#next()
    })
    worker.on('error', (error: Error) => {
      if (this.#worker === worker) void this.#endThread(error)
    })
    return worker
  }

  /** Rejects the running job with `error`. The queued jobs get a new thread. */
  async #endThread(error: Error): Promise<void> {
    const worker = this.#worker
    this.#worker = undefined
    this.#threadTimer?.cancel()
    this.#running?.reject(error)
    this.#running = undefined
    if (!this.#isClosed) this.#next()
    await worker?.terminate()
  }
}

function tooSlow(): RaftbaseError {
  return new RaftbaseError('TIMEOUT', 'the password was not checked in time')
}

function stopping(): RaftbaseError {
  return new RaftbaseError('SHUTTING_DOWN', 'the member is stopping')
}
